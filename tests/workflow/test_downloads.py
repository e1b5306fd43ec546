"""RAFT's download is a local job that repeats no finished one."""

from dataclasses import replace

import pytest

pytestmark = pytest.mark.slow


def test_only_unfinished_shards_wait_for_a_download(smoke, tmp_path):
    raft = {"presets": {"smoke": {"motion": {"flow": {"source": "raft"}}}}}
    work = replace(smoke.copy(tmp_path / "work"), base=smoke.base | raft)
    frames = sorted(work.folder.glob("results/frames/smoke/demo_smoke/shard-*.h5"))
    shard = f"results/motion/flow/smoke/demo_smoke/{frames[0].name}"
    other_dataset = "results/motion/flow/smoke/demo/shard-0000-of-0001.h5"

    plan = work.snakemake(shard, "-n").stdout
    assert plan.index("localrule fetch_weights") < plan.index("rule extract_flow")

    (flow,) = dict(work.arguments_of_jobs(shard))["pipelines.flow.extract_flow"]["out"]
    (work.folder / flow).parent.mkdir(parents=True)
    (work.folder / flow).touch()
    overlay = {"datasets": {"demo": {"num_shards": 1}}}
    jobs = work.counts(shard, other_dataset, overlay=overlay)
    assert (jobs["fetch_weights"], jobs["extract_flow"]) == (1, 1)

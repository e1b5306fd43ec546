"""RAFT's download is a local job that repeats no finished one."""

from dataclasses import replace

import pytest

from pipelines.settings.sections import merged

pytestmark = pytest.mark.slow


def test_only_unfinished_shards_wait_for_a_download(smoke, tmp_path):
    config = {
        "presets": {"smoke": {"motion": {"flow": {"source": "raft"}}}},
        "datasets": {"demo": {"num_shards": 1}},
    }
    work = replace(smoke.copy(tmp_path / "work"), base=merged(smoke.base, config))
    shard = "results/motion/flow/smoke/demo_smoke/shard-0000-of-0002.h5"
    other_dataset = "results/motion/flow/smoke/demo/shard-0000-of-0001.h5"

    sheet = "results/figures/motion/smoke/demo_smoke/fall/fall_g01_c01.png"
    commands = work.arguments_of_jobs(shard, sheet)
    downloads = [(*job["name"], *job["need"]) for module, job in commands if "fetch" in module]
    assert sorted(downloads) == [("raft-things", "optional"), ("raft-things", "required")]

    (flow,) = dict(commands)["pipelines.features.flow.extract_flow"]["out"]
    (work.folder / flow).parent.mkdir(parents=True)
    (work.folder / flow).touch()
    jobs = work.counts(shard, shard.replace("0000-of", "0001-of"), other_dataset)
    assert (jobs["fetch_weights"], jobs["extract_flow"]) == (2, 2)

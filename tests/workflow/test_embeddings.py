"""The workflow embeds a dataset as `motion embed` does, and each video only once."""

import shutil
from dataclasses import replace
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

from pipelines import load_model
from pipelines.settings.sections import merged
from tests.workflow.slurm_cluster import obstacle, running_cluster
from tests.workflow.test_slurm import run

pytestmark = pytest.mark.slow

TABLE = "results/embeddings/builtin/pool.parquet"


def pool(num_shards):
    return {"pool": {"root": "pool", "labels": "none", "num_shards": num_shards}}


def assert_like_the_command(work, table, every=None):
    rows = pd.read_parquet(work.folder / table).sort_values(["video", "start"])
    videos = sorted(work.folder.glob("pool/*.avi"))
    expected = [*load_model("builtin").results(videos, every)]
    assert [Path(name).name for name in rows["video"]] == [Path(r.video).name for r in expected]
    np.testing.assert_array_equal(np.stack(rows["embedding"]), [r.embedding for r in expected])


def test_edits_of_a_dataset_embed_only_new_videos(workspace, make_video):
    work = workspace(datasets=pool(2))
    for seed in range(4):
        make_video(work.folder / f"pool/{seed}.avi", seed=seed)
    work.make(TABLE)
    assert_like_the_command(work, TABLE)
    make_video(work.folder / "pool/4.avi", seed=4)
    assert [rule for rule, _ in work.plan(TABLE)].count("embed_shard") == 1
    # Negate the cached vectors, to see which ones are computed again.
    for path in work.folder.glob("scratch/embeddings/*/pool/*.parquet"):
        cached = pd.read_parquet(path)
        cached.assign(embedding=cached["embedding"] * -1).to_parquet(path)
    rows = pd.read_parquet(work.folder / TABLE)
    rows.assign(label=rows["video_id"]).to_parquet(work.folder / TABLE)
    (work.folder / "pool/0.avi").unlink()
    (work.folder / "pool/1.avi").rename(work.folder / "pool/renamed.avi")

    shutil.rmtree(work.folder / "results/data/pool/probed")
    work = replace(work, base=merged(work.base, {"datasets": pool(3)}))
    work.make(TABLE)

    rows = pd.read_parquet(work.folder / TABLE)
    assert sorted(rows["label"].dropna()) == [f"pool/{number}.avi" for number in (1, 2, 3)]
    assert rows.set_index("video_id")["label"]["pool/renamed.avi"] == "pool/1.avi"
    vectors = load_model("builtin").embed([(work.folder / TABLE).parent / v for v in rows["video"]])
    signs = (np.stack(rows["embedding"]) * vectors).sum(axis=1).round()
    assert {Path(video).stem for video in rows["video"][signs < 0]} == {"2", "3", "renamed"}
    assert len(rows) == 4
    assert [*work.folder.glob("results/former/embeddings/**/pool.parquet")]  # with 0.avi's label
    assert not work.plan(TABLE)


def test_slurm_gives_the_commands_vectors(workspace, make_video, tmp_path_factory):
    if reason := obstacle():
        pytest.skip(reason)
    work = workspace(datasets=pool(2), features={"dense": {"every": 0.5}})
    for seed in range(4):
        make_video(work.folder / f"pool/{seed}.avi", num_frames=24, seed=seed)
    table = "results/embeddings/dense/pool.parquet"

    # The paths of Slurm's sockets must be short.
    with running_cluster(tmp_path_factory.mktemp("embed")) as cluster:
        answer = run(work, table)
        assert answer.returncode == 0, answer.stdout
        assert "embed_shard" in str(cluster.jobs())

    assert_like_the_command(work, table, 0.5)

"""Bad videos are listed with their reasons, and damaged artifacts named by whoever reads them."""

import os
import time

import pandas as pd
import pytest

from pipelines.video.datasets.manifest import shard_of
from tests.workflow.conftest import GOOD, MINE_STAGES

pytestmark = pytest.mark.slow

PROBED = {
    "mine/corrupt": "unreadable",
    "mine/empty": "empty",
    "mine/garbage": "unreadable",
    "mine/one-frame": "one-frame",
    "mine/truncated": "truncated",
}
DECODED = {"mine/undecodable": "truncated"}
FRAMES = "results/frames/smoke/mine/shard-0000-of-0002.h5"
FLOW = "results/motion/flow/smoke/mine/shard-0000-of-0002.h5"


def test_bad_videos_are_listed_with_their_reasons(mine):
    probed = pd.read_parquet(mine.folder / "results/data/mine/problems.parquet")
    decoded = pd.read_parquet(mine.folder / "results/frames/smoke/mine/skipped.parquet")

    assert dict(zip(probed["video_id"], probed["kind"], strict=True)) == PROBED
    assert dict(zip(decoded["video_id"], decoded["kind"], strict=True)) == DECODED
    assert (probed["detail"].str.len() > 0).all()
    assert "undecodable.avi: 1 of 40 frames" in decoded["detail"].item()


def test_bad_videos_are_left_out_and_not_replaced(mine):
    index = pd.read_parquet(mine.folder / "results/frames/smoke/mine/index.parquet")

    assert sorted(index["video_id"]) == [f"mine/{name}" for name in GOOD]


def test_a_run_ends_with_the_reason_of_every_job_that_failed(workspace):
    names = ("one", "two")
    stanza = {"adapter": "folder", "num_shards": 1}
    work = workspace(datasets={name: stanza | {"root": name} for name in names})
    for name in names:
        (work.folder / name).mkdir()
        (work.folder / name / "corrupt.avi").write_bytes(b"no video " * 50)

    files = [f"results/data/{name}/manifest.parquet" for name in names]
    answer = work.snakemake(*files, "--cores", "1")

    assert answer.returncode != 0
    end = answer.stdout.partition("2 jobs failed:\n")[2]
    for name in names:
        log = f"logs/data/build_manifest/{name}.log"
        reason = end.partition(f"list the videos, {name}\n")[2].partition(f"log: {log}\n")[0]
        assert "1 of 1 videos cannot be used (1 unreadable)" in reason
    assert len(answer.stdout.splitlines()) < 30


def test_a_video_repaired_to_its_old_size_is_looked_at_as_the_message_says(mine, tmp_path):
    work = mine.copy(tmp_path / "work")
    strict = {"limits": {"max_skipped_fraction": 0}}
    manifest = MINE_STAGES[0]
    (work.folder / manifest).unlink()
    answer = work.snakemake(manifest, "--cores", "1", overlay=strict)
    shard = f"shard-{shard_of('mine/garbage', 2):04d}-of-0002.parquet"
    table = f"results/data/mine/problems/{shard}"
    assert table in answer.stdout.partition("also delete ")[2]

    garbage = work.folder / "videos/garbage.mp4"
    garbage.write_bytes(garbage.read_bytes()[::-1])
    assert [rule for rule, _ in work.plan(manifest)] == ["build_manifest"]

    (work.folder / table).unlink()
    assert sorted(work.plan(manifest)) == [
        ("build_manifest", manifest),
        ("probe_videos", f"results/data/mine/probed/{shard}"),
    ]


def test_an_added_video_touches_its_own_shard_only(mine, tmp_path, make_video):
    work = mine.copy(tmp_path / "work")
    assert work.plan(*MINE_STAGES) == []

    make_video(work.folder / "videos/added.avi", num_frames=8, seed=20)

    assert shard_of("mine/added", 2) == 0
    assert sorted(work.plan(*MINE_STAGES)) == [
        ("build_manifest", "results/data/mine/manifest.parquet"),
        ("decode_frames", FRAMES.replace("smoke", "*")),
        ("extract_flow", FLOW.replace("smoke", "*")),
        ("index_frames", "results/frames/*/mine/index.parquet"),
        ("probe_videos", "results/data/mine/probed/shard-0000-of-0002.parquet"),
    ]


def test_flipped_bytes_are_named_with_the_rule_that_remakes_the_file(mine, tmp_path):
    work = mine.copy(tmp_path / "work")
    before = (work.folder / FLOW).read_bytes()
    flip_bytes(work.folder / FRAMES)
    (work.folder / FLOW).resolve().unlink()  # Otherwise it is reused, and no frame is read.

    answer = work.snakemake(FLOW, "--cores", "1")

    assert answer.returncode != 0
    damaged = (work.folder / FRAMES).resolve()
    assert f"{damaged.relative_to(work.folder)} cannot be read" in answer.stdout
    assert "rule decode_frames remakes it" in answer.stdout
    assert "Traceback" not in answer.stdout

    # The message's advice.
    damaged.unlink()
    work.make(FLOW)
    assert len((work.folder / FLOW).read_bytes()) == len(before)


def flip_bytes(path):
    """Invert 64 bytes in the middle of the largest part of a file, the data."""
    content = bytearray(path.read_bytes())
    middle = len(content) // 2
    content[middle : middle + 64] = bytes(255 - value for value in content[middle : middle + 64])
    path.write_bytes(content)


def test_a_clock_that_was_set_back_costs_no_result(mine, tmp_path):
    work = mine.copy(tmp_path / "work")
    (work.folder / FLOW).resolve().unlink()
    later = time.time() + 7200
    os.utime(work.folder / FRAMES, (later, later))

    work.make(FLOW)

    assert (work.folder / FLOW).exists()
    assert work.plan(FLOW) == []


def test_a_job_that_failed_in_the_middle_is_not_forgotten(mine, tmp_path):
    # The split fails, and the source that was made from its former output is still there.
    work = mine.copy(tmp_path / "work")
    source = "results/data/sources/mine.all.parquet"
    work.make(source)
    (work.folder / "videos/added.avi").write_bytes(b"no video")
    strict = {"limits": {"max_skipped_fraction": 0}}

    for _ in range(2):
        answer = work.snakemake(source, "--cores", "1", overlay=strict)
        assert "limits.max_skipped_fraction" in answer.stdout

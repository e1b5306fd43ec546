from dataclasses import replace
from types import SimpleNamespace

import pytest

from pipelines.io.errors import DatasetError, TooManySkippedError
from pipelines.runner.datasets import build_manifest
from pipelines.runner.datasets.build_manifest import render_report, without_untrimmed
from pipelines.video.datasets.listing import Listing
from pipelines.video.datasets.manifest import ProbedVideo, Video, read_manifest
from pipelines.video.datasets.splits import describe_untrained_classes
from pipelines.video.probed_files import (
    ProbedFile,
    Problem,
    read_problems,
    write_probed,
    write_problems,
)
from tests.commands import run_command

FACTS = (1.0, 12.0, 24, 32, 12, 9)


def video(video_id, **roles):
    return Video(video_id, f"{video_id}.avi", "jump", None, roles or {"s": "train"})


def file(video_id, checksum=None, shard=0):
    return ProbedFile(video_id, f"{video_id}.avi", shard, *FACTS, checksum or video_id)


def problem(video_id, kind="missing"):
    return Problem(video_id, "list_videos", kind, "a reason")


def unusable(video_id, kind="truncated"):
    return Problem(video_id, "probe_videos", kind, "a reason")


@pytest.fixture
def build(tmp_path, monkeypatch):
    """Run the command on a listing, and what was probed of it in one or more shards."""

    def run(videos, shards=None, problems=(), skipped=(), limit=0.5):
        shards = [[file(video.video_id) for video in videos]] if shards is None else shards
        listing = Listing(videos, problems)
        monkeypatch.setattr(build_manifest, "list_videos", lambda name, stanza: listing)
        for number, files in enumerate(shards):
            write_probed(tmp_path / f"{number}.parquet", files, {})
        write_problems(tmp_path / "skipped.parquet", skipped, {})
        write_problems(tmp_path / "none.parquet", [], {})
        monkeypatch.setenv("PIPELINE_MAX_SKIPPED_FRACTION", str(limit))
        out = tmp_path / "out"
        run_command(
            build_manifest,
            dataset="mine",
            entry={"adapter": "folder"},
            probed=[tmp_path / f"{number}.parquet" for number in range(len(shards))],
            problem_tables=[tmp_path / "none.parquet", tmp_path / "skipped.parquet"],
            out=out / "manifest.parquet",
            problems=out / "problems.parquet",
            report=out / "report.md",
        )
        return out

    return run


def test_annotations_and_files_are_joined_by_id(build):
    listed = [video("a"), video("b", s="test", t="train"), video("c")]
    out = build(listed, [[file("c", shard=0)], [], [file("b", shard=2), file("a", shard=2)]])

    found = read_manifest(out / "manifest.parquet")

    assert [item.video_id for item in found] == ["a", "b", "c"]
    assert found[1] == ProbedVideo(
        "b", "b.avi", "jump", None, {"s": "test", "t": "train"}, 2, *FACTS, "b"
    )
    assert read_problems("build_manifest", out / "problems.parquet") == []


def test_videos_without_a_usable_file_are_left_out(build):
    out = build([video("a"), video("b")], [[file("a")]], skipped=[unusable("b")])

    assert [item.video_id for item in read_manifest(out / "manifest.parquet")] == ["a"]
    assert read_problems("build_manifest", out / "problems.parquet") == [unusable("b")]


def test_videos_that_came_since_planning_are_refused(build, tmp_path):
    # That the table has two rows of it is no reason to do without its file.
    twice = [problem("b", "duplicate")]
    with pytest.raises(DatasetError, match=r"^1 videos"):
        build([video("a"), video("b")], [[file("a")]], problems=twice)
    assert not (tmp_path / "out").exists()


def test_over_the_limit_nothing_is_written(build, tmp_path):
    with pytest.raises(TooManySkippedError, match=r"1 of 2 videos cannot be used \(1 truncated\)"):
        build([video("z"), video("a")], [[file("z")]], skipped=[unusable("a")], limit=0.4)
    assert not (tmp_path / "out").exists()


def test_unlisted_videos_and_duplicates_do_not_count(build):
    problems = [problem(f"p{number}", "unlisted") for number in range(6)]

    out = build([video("a")], problems=problems, limit=0.0)

    assert len(read_problems("build_manifest", out / "problems.parquet")) == 6


def test_duplicates_are_kept_and_reported(build):
    listed = [video("a", s="train"), video("b", s="test")]
    out = build(listed, [[file("a", "1"), file("b", "1")]])

    assert len(read_manifest(out / "manifest.parquet")) == 2
    (found,) = read_problems("build_manifest", out / "problems.parquet")
    assert found.detail == "same content as a"


VIDEO = ProbedVideo(
    "a", "a.avi", "jump", "g1", {"split1": "train"}, 0, 1800.0, 12.0, 24, 32, 12, 9, "1"
)


def test_classes_without_a_training_video_are_named():
    tested = [
        replace(VIDEO, video_id=name, label=label, roles={"split1": "test", "split2": role})
        for name, label, role in (
            ("b", "jump", "test"),
            ("c", "run", "test"),
            ("d", "run", "train"),
        )
    ]
    source = replace(VIDEO, video_id="e", label=None, roles={"split1": "unlabelled"})

    *_, line = describe_untrained_classes([VIDEO, *tested, source])

    assert line.endswith(": run in split1 (2), jump in split2 (1)")
    assert f"**{line}**" in render_report([VIDEO, *tested], [])
    assert "no training video" not in "".join(
        describe_untrained_classes([VIDEO, tested[0], source])
    )


def test_whole_videos_are_skipped_but_not_cuts_at_key_frames(caplog):
    def videos(*durations):
        return [
            SimpleNamespace(video_id=f"k/{one}", path=f"{one}.mp4", duration_seconds=one)
            for one in durations
        ]

    clips, (problem,) = without_untrimmed(videos(*[10, 14, 20] * 10, 300), 10)

    assert (len(clips), problem.video_id, problem.is_harmful) == (30, "k/300", True)
    assert "Skipped 1 untrimmed videos, such as 300.mp4" in caplog.text
    with pytest.raises(TooManySkippedError, match=r"300\.mp4"):
        without_untrimmed(videos(10, 300), 10)

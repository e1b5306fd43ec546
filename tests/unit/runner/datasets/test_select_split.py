import errno
import os
from dataclasses import replace

import pytest

from pipelines.io.errors import ContractError
from pipelines.runner.datasets import select_split
from pipelines.runner.datasets.select_split import (
    ListedVideo,
    encode_list,
    shard_files,
    split_videos,
)
from pipelines.video.datasets.manifest import ProbedVideo, Video, read_manifest, shard_of
from pipelines.video.probed_files import (
    ListedFile,
    ProbedFile,
    Problem,
    read_list,
    write_probed,
    write_problems,
)
from tests.commands import run_command

FACTS = (0, 1.0, 12.0, 24, 32, 12, 9, "0" * 64)


@pytest.fixture
def select(tmp_path, monkeypatch):
    """Run the command on a list of videos; b and c cannot be used, a, d and e can."""
    for number, names in enumerate(("ad", "e")):
        files = [ProbedFile(name, f"{name}.avi", *FACTS) for name in names]
        write_probed(tmp_path / f"probed-{number}.parquet", files, {})
        problems = [Problem(name, "probe_videos", "empty", "0 bytes") for name in "bc"[number]]
        write_problems(tmp_path / f"problems-{number}.parquet", problems, {})

    def run(videos, limit=0.5):
        monkeypatch.setenv("PIPELINE_MAX_SKIPPED_FRACTION", str(limit))
        (tmp_path / "videos.json").write_text(encode_list(videos))
        run_command(
            select_split,
            videos=tmp_path / "videos.json",
            split="few",
            probed=sorted(tmp_path.glob("probed-*")),
            problem_tables=sorted(tmp_path.glob("problems-*")),
            out=tmp_path / "out/few.parquet",
        )
        return read_manifest(tmp_path / "out/few.parquet")

    return run


def test_usable_videos_of_the_split_are_listed_with_their_role_in_it(select):
    found = select(
        [
            ListedVideo("a", "jump", "g1", "train"),
            ListedVideo("b", "jump", None, "train"),
            ListedVideo("e", None, None, "unlabelled"),
        ]
    )

    assert found == [
        ProbedVideo("a", "a.avi", "jump", "g1", {"few": "train"}, *FACTS),
        ProbedVideo("e", "e.avi", None, None, {"few": "unlabelled"}, *FACTS),
    ]


NUM_SHARDS = 4


def video(name, **roles):
    return Video(f"mine/{name}", f"{name}.mp4", "jump", None, roles or {"split1": "train"})


@pytest.fixture
def videos(tmp_path):
    """30 videos of one byte."""
    names = [f"v{number:02d}" for number in range(30)]
    for name in names:
        (tmp_path / f"{name}.mp4").write_text("1")
    return [video(name) for name in names]


def changed_shards(before, after):
    return [number for number in range(NUM_SHARDS) if before[number] != after[number]]


@pytest.mark.parametrize("change", ["added", "resized", "removed"])
def test_a_changed_video_changes_its_own_shard_only(videos, tmp_path, change):
    before = shard_files(videos, str(tmp_path), NUM_SHARDS)
    after, name = [*videos], "v07"
    if change == "added":
        name = "new"
        after.append(video(name))
    elif change == "resized":
        (tmp_path / "v07.mp4").write_text("12")
    else:
        del after[7]

    found = shard_files(after, str(tmp_path), NUM_SHARDS)

    assert changed_shards(before, found) == [shard_of(f"mine/{name}", NUM_SHARDS)]


def test_labels_groups_roles_and_times_change_nothing(videos, tmp_path):
    before = shard_files(videos, str(tmp_path), NUM_SHARDS)
    others = [Video(v.video_id, v.path, None, "g1", {"few": "unlabelled"}) for v in videos]
    os.utime(tmp_path / "v07.mp4", (1, 1))

    assert shard_files(others, str(tmp_path), NUM_SHARDS) == before


def test_a_file_that_is_missing_or_out_of_reach_has_no_size(videos, tmp_path, monkeypatch):
    stat = os.stat

    def denied(path, *args, **kwargs):
        if str(path).endswith("v07.mp4"):
            raise PermissionError(errno.EACCES, "Permission denied", path)
        return stat(path, *args, **kwargs)

    (tmp_path / "v08.mp4").unlink()
    monkeypatch.setattr(os, "stat", denied)

    (files,) = shard_files(videos, str(tmp_path), 1)

    assert [file.path for file in files if file.size_bytes is None] == ["v07.mp4", "v08.mp4"]


@pytest.mark.parametrize(
    ("change", "changed"),
    [
        ({"roles": {"s": "test"}}, {"s"}),
        ({"roles": {"s": "train", "t": "test"}}, {"t"}),
        ({"roles": {}}, {"s"}),
        ({"label": "run"}, {"s"}),
        ({"group": "g2"}, {"s"}),
        ({"path": "b.mp4"}, set()),
    ],
    ids=["role", "another split", "no split", "label", "group", "file"],
)
def test_a_list_of_a_split_changes_with_its_own_videos_alone(change, changed):
    first, other = video("a", s="train"), video("b", t="train", s="test")
    before = split_videos([first, other], "st")

    after = split_videos([replace(first, **change), other], "st")

    assert {split for split in before if after[split] != before[split]} == changed


def test_lists_are_read_as_written(tmp_path):
    files = [ListedFile('mine/a "b"', "ä\n.mp4", 3), ListedFile("mine/c", "c.mp4", None)]
    listed = [
        ListedVideo("mine/a", "jump", None, "train"),
        ListedVideo("mine/b", None, "g", "test"),
    ]
    (tmp_path / "files.json").write_text(encode_list(files))
    (tmp_path / "videos.json").write_text(encode_list(listed))

    assert read_list(tmp_path / "files.json", ListedFile) == files
    assert read_list(tmp_path / "videos.json", ListedVideo) == listed


@pytest.mark.parametrize("kind", [ListedFile, ListedVideo])
@pytest.mark.parametrize("text", [None, "[", '[["a", "a.mp4"]]', '[["a", 1, 2]]', "\udcff"])
def test_other_files_are_refused(tmp_path, text, kind):
    path = tmp_path / "list.json"
    if text is not None:
        path.write_text(text, errors="surrogateescape")

    with pytest.raises(ContractError, match=r"list\.json: expected a list of .* run the same"):
        read_list(path, kind)

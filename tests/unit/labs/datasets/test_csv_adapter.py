from collections import Counter
from pathlib import Path

import pytest

from pipelines.io.errors import DatasetError
from pipelines.labs.datasets.csv_adapter import list_videos, split_names
from pipelines.settings.datasets import CsvOptions
from pipelines.video.datasets.manifest import Video

OPTIONS = CsvOptions(root=".", num_shards=1, splits=["split1", "few1"])
HEADER = "video,label,group,split1,few1\n"


@pytest.fixture(autouse=True)
def in_tmp_path(tmp_path, monkeypatch):
    """Otherwise the root of `OPTIONS` is the clone, and searching it takes minutes."""
    monkeypatch.chdir(tmp_path)


def table(root, rows, header=HEADER):
    for name in ("a", "b", "c"):
        (root / f"{name}.avi").touch()
    (root / "annotations.csv").write_text(header + rows)


def problems_of(root):
    return [(item.video_id, item.kind) for item in list_videos(root, OPTIONS).problems]


def test_reads_labels_groups_and_roles(tmp_path):
    table(tmp_path, "./a.avi,jump,g1,train,unlabelled\nb.avi,,,,unlabelled\nc.avi,run,g2,test,\n")

    listing = list_videos(tmp_path, OPTIONS)

    assert listing.problems == []
    assert listing.videos == [
        Video("a", "a.avi", "jump", "g1", {"split1": "train", "few1": "unlabelled"}),
        Video("b", "b.avi", None, None, {"few1": "unlabelled"}),
        Video("c", "c.avi", "run", "g2", {"split1": "test"}),
    ]


def test_paths_may_be_absolute_or_in_a_home_folder(tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.chdir(tmp_path)
    (tmp_path / "root").mkdir()
    rows = (
        "~/far.avi,jump,,train,",
        f"{tmp_path}/root/a.avi,run,,train,",
        "b.avi,run,,,",
        "c.avi,run,,,",
    )
    table(tmp_path / "root", "\n".join(rows))
    (tmp_path / "far.avi").touch()

    listing = list_videos(Path("root"), OPTIONS)

    assert [video.path for video in listing.videos] == ["a.avi", f"{tmp_path}/far.avi"]
    assert listing.videos[1].video_id == f"{tmp_path}/far".lstrip("/")


@pytest.mark.parametrize(
    ("rows", "problems"),
    [
        ("a.avi,,g1,train,\n", [("a", "unlisted")]),
        ("a.avi,,g1,unlabelled,test\n", [("a", "unlisted")]),
        ("a.avi,jump,g1,train,\na.avi,run,g1,train,\n", [("a", "mislabelled")]),
        ("a.avi,jump,g1,train,\na.avi,jump,g1,test,\n", [("a", "mislabelled")]),
        ("d.avi,jump,g1,train,\n", [("d", "missing"), ("a", "unlisted")]),
        ("a.avi,jump,g1,train,\na.avi,jump,g1,train,\n", [("a", "duplicate")]),
        ("a.avi,jump,g1,train,\n./a.avi,jump,g1,,test\n", []),
    ],
)
def test_problem_rows(tmp_path, rows, problems):
    table(tmp_path, f"{rows}b.avi,run,,train,\nc.avi,run,,test,\n")

    assert problems_of(tmp_path) == problems


def test_splits_are_those_of_the_stanza_or_numbered_columns(tmp_path):
    every = CsvOptions(root=str(tmp_path))
    table(tmp_path, "", header="video,label,group,split2,few1,split1,splitter\n")

    assert split_names(OPTIONS) == ("split1", "few1")
    assert split_names(every) == ("split2", "split1")
    table(tmp_path, "", header="video,label,fold\n")
    with pytest.raises(DatasetError, match="found video, label, fold"):
        split_names(every)


def test_real_clips(shared_data):
    root = shared_data / "ut_interaction"
    listing = list_videos(root, OPTIONS)

    assert (len(listing.videos), len(listing.problems)) == (120, 0)
    assert Counter(video.label for video in listing.videos) == dict.fromkeys(
        ["handshake", "hug", "kick", "point", "punch", "push"], 20
    )
    assert Counter(video.roles["split1"] for video in listing.videos) == {"train": 84, "test": 36}

import json

import pytest

from pipelines.io.errors import DatasetError
from pipelines.io.parquet import read_stamp
from pipelines.video.datasets import select_source
from pipelines.video.datasets.class_subsets import read_classes
from pipelines.video.datasets.manifest import ProbedVideo, write_manifest
from pipelines.video.datasets.select_source import read_source
from tests.commands import run_command


def manifest(path, rows):
    videos = [
        ProbedVideo(video_id, "x.avi", label, None, roles, 0, 1.0, 12.0, 24, 32, 12, 9, video_id)
        for video_id, label, roles in rows
    ]
    write_manifest(path, videos, {})
    return path


@pytest.fixture
def select(tmp_path):
    manifests = [
        manifest(
            tmp_path / "a.parquet",
            [
                ("a/1", "jump", {"split1": "train", "split2": "test"}),
                ("a/2", "run", {"split1": "test", "split2": "train"}),
                ("a/3", None, {"split1": "unlabelled"}),
                ("a/4", "run", {"split3": "test"}),
            ],
        ),
        manifest(tmp_path / "b.parquet", [("b/1", None, {"all": "unlabelled"})]),
    ]

    def run(*splits, exclude=(), percent=100, **more):
        parts = [
            {"split": split, "exclude_classes": list(exclude), "percent": percent, **more}
            for split in splits
        ]
        out = tmp_path / "out.parquet"
        run_command(select_source, manifests=manifests[: len(splits)], parts=parts, out=out)
        return out

    return run


def test_training_and_unlabelled_videos_of_all_datasets_are_joined(select):
    assert read_source(select("split1", "all")) == {"a/1": "jump", "a/3": None, "b/1": None}


def test_training_videos_may_stay_out(select):
    assert read_source(select("split1", "all", roles=["unlabelled"])) == {"a/3": None, "b/1": None}
    with pytest.raises(DatasetError, match="split split2 has no unlabelled video to use"):
        select("split2", roles=["unlabelled"])


def test_test_videos_of_a_split_never_enter(select):
    assert read_source(select("split2")) == {"a/2": "run"}


def test_listed_classes_stay_out_and_are_on_record(select):
    path = select("split1", exclude=["jump"])

    assert read_source(path) == {"a/3": None}
    assert json.loads(read_stamp(path)["config"])["parts"][0]["exclude_classes"] == ["jump"]


def test_names_stand_one_per_line_with_comments_between(tmp_path):
    path = tmp_path / "classes.txt"
    path.write_text("# common\n\n  archery \njuggling balls\n\nplaying café\n", encoding="utf-8")

    assert read_classes(path) == ["archery", "juggling balls", "playing café"]

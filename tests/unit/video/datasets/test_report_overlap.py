import pytest

from pipelines.io.parquet import read_table
from pipelines.video.datasets import report_overlap
from pipelines.video.datasets.manifest import ProbedVideo, write_manifest
from pipelines.video.datasets.report_overlap import OVERLAP_SCHEMA, TRAINING, Overlap, find_overlaps
from tests.commands import run_command


def manifest(path, rows):
    videos = [
        # Named like its class.
        ProbedVideo(video_id, "x.avi", video_id, None, roles, 0, 1.0, 12.0, 24, 32, 12, 9, checksum)
        for video_id, checksum, roles in rows
    ]
    write_manifest(path, videos, {})
    return str(path)


@pytest.fixture
def run(tmp_path):
    target = manifest(
        tmp_path / "target.parquet",
        [
            ("t", "1", {"split1": "test"}),
            ("u", "3", {"split1": "test"}),
            ("v", "3", {"split1": "train"}),
        ],
    )
    same = manifest(tmp_path / "same.parquet", [("x", "1", {"all": "unlabelled"})])
    other = manifest(tmp_path / "other.parquet", [("y", "2", {"all": "unlabelled"})])

    def call(names, excluded=((), ())):
        run_command(
            report_overlap,
            target=target,
            sources=[other, same],
            names=names,
            splits=["split1"],
            excluded_classes=excluded,
            out=tmp_path / "out.parquet",
        )
        return read_table(tmp_path / "out.parquet", OVERLAP_SCHEMA, "report_overlap")

    return call


def test_shared_test_videos_are_written_and_logged(run, caplog):
    own, *rows = run(["other", "same:all"]).to_dict("records")

    assert own == {
        "split": "split1",
        "target_video_id": "u",
        "source": TRAINING,
        "source_video_id": "v",
        "checksum": "3",
    }
    assert rows == [
        {
            "split": "split1",
            "target_video_id": "t",
            "source": "same:all",
            "source_video_id": "x",
            "checksum": "1",
        }
    ]
    assert "1 test videos (counted per split) are also training videos" in caplog.text


def test_videos_of_classes_that_a_source_leaves_out_are_not_offered(run):
    assert list(run(["other", "same:all"], excluded=[["x"], ["w"]])["source_video_id"]) == [
        "v",
        "x",
    ]
    assert list(run(["other", "same:all"], excluded=[[], ["x"]])["source_video_id"]) == ["v"]


def video(video_id, checksum, **roles):
    return ProbedVideo(
        video_id, f"{video_id}.avi", "a", None, roles, 0, 1.0, 12.0, 24, 32, 12, 9, checksum
    )


def test_a_target_as_its_own_source_uses_the_same_split():
    target = [
        video("a", "1", split1="test", split2="train"),
        video("b", "2", split1="train", split2="test"),
    ]

    assert find_overlaps(target, ["split1", "split2"], {"self": target}, {"self": ()}) == []
    assert find_overlaps(target, ["split1"], {"self:split2": target}, {"self:split2": ()}) == [
        Overlap("split1", "a", "self:split2", "a", "1")
    ]

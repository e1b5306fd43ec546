from dataclasses import replace

import pytest

from pipelines.video.datasets.manifest import (
    ProbedVideo,
    shard_of,
    video_id_of,
    with_real_paths,
    write_manifest,
)
from pipelines.video.probed_files import ProbedFile, read_probed, write_probed

STAMP = {"module": "test"}
PROBED = ProbedVideo(
    "a/ö", "a/ö.avi", None, "g01", {"all": "unlabelled"}, 3, 0.5, 24.0, 24, 32, 12, 999, "ab" * 32
)


def test_shards_are_pinned():
    # From sha256sum, first 16 digits: da7afeca8044977f, a89d1a2c48beadda, 4a99557e4033c353.
    # Another value would recompute every user's artifacts.
    assert shard_of("ApplyEyeMakeup/v_ApplyEyeMakeup_g01_c01", 52) == 0xDA7AFECA8044977F % 52 == 47
    assert shard_of("videos/set1_0_1_4", 4) == 0xA89D1A2C48BEADDA % 4 == 2
    assert shard_of("é", 1000) == 0x4A99557E4033C353 % 1000 == 51


@pytest.mark.parametrize(
    ("path", "video_id"),
    [
        ("Jump/v_Jump_g01_c01.avi", "Jump/v_Jump_g01_c01"),
        ("/absolute/a.b.mp4", "absolute/a.b"),
        ("a,b.avi", "a%2Cb"),
        ("a%2Cb.avi", "a%252Cb"),
        ("two\nlines.avi", "two%0Alines"),
    ],
)
def test_video_id(path, video_id):
    assert video_id_of(path) == video_id


def test_equal_manifests_have_equal_bytes(tmp_path):
    roles = {"split2": "test", "split1": "train"}
    write_manifest(tmp_path / "x.parquet", [replace(PROBED, roles=roles)], STAMP)
    reordered = dict(reversed(roles.items()))
    write_manifest(tmp_path / "y.parquet", [replace(PROBED, roles=reordered)], STAMP)

    assert (tmp_path / "x.parquet").read_bytes() == (tmp_path / "y.parquet").read_bytes()


def test_a_probed_shard_holds_the_file_and_nothing_of_annotations(tmp_path):
    file = ProbedFile("a/ö", "a/ö.avi", 3, 0.5, 24.0, 24, 32, 12, 999, "ab" * 32)
    write_probed(tmp_path / "x.parquet", [file], STAMP)
    write_probed(tmp_path / "y.parquet", [replace(PROBED, label="jump", roles={})], STAMP)

    assert read_probed(tmp_path / "x.parquet") == [file]
    assert (tmp_path / "x.parquet").read_bytes() == (tmp_path / "y.parquet").read_bytes()
    write_probed(tmp_path / "x.parquet", [], STAMP)
    assert read_probed(tmp_path / "x.parquet") == []


def test_messages_name_a_video_outside_its_dataset_by_a_path_that_exists():
    facts = (None, None, {}, 0, 1.0, 12.0, 24, 32, 12, 9, "checksum")
    videos = [
        ProbedVideo("clips/up/others/a", "../others/a.mp4", *facts),
        ProbedVideo("clips/up/b", "up/b.mp4", *facts),
    ]

    text = with_real_paths("clips/up/others/a and clips/up/b", videos)

    assert text == "clips/../others/a and clips/up/b"

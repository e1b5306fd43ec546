"""Extracted frames count as videos unless their originals do."""

import pytest

from pipelines.video.frame_folders import IMAGE_RECORDS, OWNER, without_extracted


@pytest.mark.parametrize(
    ("out", "source", "folders", "kept"),
    [
        ("small", "..", ["walk/1", "small/walk/1"], ["walk/1"]),
        ("small", "../walk", ["walk/1", "small/1"], ["walk/1"]),
        ("small", "..", ["walk/1", "small/jump/1"], ["walk/1", "small/jump/1"]),
        ("jump", ".", ["walk/1", "jump/1"], ["walk/1", "jump/1"]),
    ],
)
def test_only_copies_of_listed_folders_are_dropped(tmp_path, out, source, folders, kept):
    (tmp_path / out / IMAGE_RECORDS).mkdir(parents=True)
    (tmp_path / out / IMAGE_RECORDS / OWNER).write_text(f"videos_extract\n{source}")

    assert without_extracted(tmp_path, folders) == kept

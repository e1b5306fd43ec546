import os
import shutil
from functools import cache
from pathlib import Path
from unittest.mock import Mock

import pytest

from pipelines.runner.datasets import select_split
from pipelines.runner.plan.datasets import Datasets
from pipelines.settings.load import read_settings
from pipelines.video.datasets import listing_cache, ucf101
from tests.workflow.workspace import REPOSITORY, write_ucf101

ROOT = Path("ucf101")
VIDEO = ROOT / "UCF-101/Punch/v_Punch_g01_c01.avi"
FRAMES = ROOT / "UCF-101/Punch/v_Punch_g02_c01"


@pytest.fixture(autouse=True, params=["files", "frames"])
def dataset(request, tmp_path, monkeypatch):
    """Old videos of equal size, one of which may be a folder of frames."""
    monkeypatch.chdir(tmp_path)
    write_ucf101(ROOT)
    frames = []
    if request.param == "frames":
        FRAMES.with_suffix(".avi").unlink()
        FRAMES.mkdir()
        frames = [FRAMES / f"{number}.jpg" for number in range(8)]
    for number, path in enumerate([*ROOT.rglob("*.avi"), *frames]):
        path.write_text(f"{number:03d}")
    make_old(*ROOT.rglob("*"))


def make_old(*paths):
    for path in paths:
        os.utime(path, (1e9, 1e9))


@cache
def settings():
    config = {"datasets": {"ucf101": {"root": str(ROOT)}}, "limits": {"max_skipped_fraction": 0.9}}
    return read_settings(config, REPOSITORY / "workflow")


def planned(use_cache=True):
    if not use_cache:
        shutil.rmtree(listing_cache.FOLDER)
    datasets = Datasets(settings())
    return datasets.videos("ucf101"), datasets.lists("ucf101")


def test_an_unchanged_dataset_is_not_read_again(monkeypatch):
    first = planned()
    for module, name in (
        (select_split, "sampled_digest"),
        (select_split, "fingerprint"),
        (ucf101, "DatasetFiles"),
    ):
        monkeypatch.setattr(module, name, Mock(side_effect=AssertionError))

    assert planned() == first


def replace_with_same_size_and_mtime():
    before = VIDEO.stat().st_ctime_ns
    while VIDEO.stat().st_ctime_ns == before:  # until the file system's clock has ticked
        VIDEO.write_text("new")
        make_old(VIDEO)


CHANGES = {
    "content": replace_with_same_size_and_mtime,
    "removed": VIDEO.unlink,
    "moved": lambda: VIDEO.rename(ROOT / VIDEO.name),
    "added": lambda: VIDEO.with_name("other.avi").touch(),
    "annotations": lambda: (ROOT / "ucfTrainTestlist/testlist01.txt").write_text(""),
}


@pytest.mark.parametrize("change", CHANGES.values(), ids=CHANGES)
def test_a_change_is_noticed(change):
    before = planned()

    change()

    assert planned() == planned(use_cache=False) != before


@pytest.mark.parametrize("dataset", ["frames"], indirect=True)
@pytest.mark.parametrize("path", [FRAMES / "0.jpg", ROOT / "fps.txt"])
def test_a_changed_frame_or_frame_rate_is_noticed(path):
    before = planned()

    path.write_text("100")

    assert planned() == planned(use_cache=False) != before


def test_deleted_lists_are_written_again():
    _, lists = planned()
    Path(lists.files[0]).unlink()

    assert Path(planned()[1].files[0]).is_file()


def test_a_file_that_was_just_written_is_not_trusted(monkeypatch):
    monkeypatch.setattr("time.time", lambda: VIDEO.stat().st_mtime + 1)

    assert listing_cache.file_state(VIDEO.stat()) != listing_cache.file_state(VIDEO.stat())


def test_a_damaged_cache_is_ignored():
    before = planned()
    path = listing_cache.FOLDER / "ucf101/listing"
    path.write_bytes(path.read_bytes().replace(b"Punch", b"Lunch"))

    assert planned() == before


def test_only_a_long_listing_shows_progress(monkeypatch):
    monkeypatch.setattr("pipelines.io.progress.log.info", (lines := []).append)
    monkeypatch.setattr("pipelines.io.progress.REPORT_SECONDS", 1000)
    planned()
    assert not lines

    monkeypatch.setattr("pipelines.io.progress.REPORT_SECONDS", 0)
    planned(use_cache=False)
    assert "6 of 6" in lines[-1]

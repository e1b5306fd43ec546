"""What counts as a copy, and which file is the original, if all vectors are alike."""

import shutil
from pathlib import Path

import numpy as np
import pytest

from pipelines.features.inspection.copies import find_copies
from tests.footage import converted, footage, probed, trial, write, write_h264

pytestmark = pytest.mark.slow


@pytest.fixture(autouse=True)
def _in_empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def copies():
    files = sorted(map(probed, sorted(Path().glob("*.*"))), key=lambda file: -file.duration_seconds)
    return find_copies(files, np.ones((len(files), 4), np.float32))


def test_the_original_is_the_longest_and_largest_file_and_no_link():
    frames = footage(0, 5)
    write(Path("z_whole.avi"), frames)
    write(Path("small.avi"), converted(frames, 15), fps=15)
    write(Path("trimmed.avi"), frames[20:85])
    write(Path("other.avi"), footage(1, 5))
    shutil.copy("trimmed.avi", "same.avi")
    Path("link.avi").symlink_to("z_whole.avi")

    assert copies() == dict.fromkeys(["small", "trimmed", "same", "link"], "z_whole")


def test_long_recordings_are_compared_only_by_checksum(monkeypatch):
    monkeypatch.setattr("pipelines.features.inspection.copies.MAX_SECONDS", 4)
    write(Path("day1.avi"), footage(0, 5))
    write(Path("day2.avi"), footage(1, 5))
    shutil.copy("day1.avi", "day1_copy.avi")
    write(Path("clip.avi"), footage(2, 2))

    assert copies() == {"day1_copy": "day1"}
    assert not [*Path().rglob("*.npz")]

    write(Path("small.avi"), converted(footage(2, 2), 15), fps=15)

    assert copies() == {"day1_copy": "day1", "small": "clip"}


def test_videos_that_share_only_a_part_are_no_copies():
    intro, outro, recording = footage(0, 2), footage(1, 2), footage(4, 9)
    for seed in (2, 3):
        write(Path(f"episode{seed}.avi"), intro + footage(seed, 8) + outro)
    write(Path("first.avi"), recording[:120])
    write(Path("second.avi"), recording[60:])

    assert copies() == {}


@pytest.mark.parametrize(("length_px", "action"), [(0, "still"), (12, "still"), (12, "walk")])
def test_trials_in_one_arena_are_no_copies(length_px, action):
    for seed in range(3):
        write_h264(Path(f"{seed}.mp4"), trial(seed, length_px, action, noise=2))

    assert copies() == {}


def test_trials_of_resting_animals_with_one_stimulus_are_no_copies():
    for seed in range(3):
        write_h264(Path(f"{seed}.mp4"), trial(seed, 6, "turn", "screen"))

    assert copies() == {}


def test_an_empty_arena_is_no_copy_of_one_with_a_resting_animal():
    write_h264(Path("animal.mp4"), trial(0, 20, "still", noise=2))
    write_h264(Path("empty.mp4"), trial(1, 0, "still", noise=2), crf=23)

    assert copies() == {}

"""What counts as a copy or a part, and which file is the original."""

import shutil
from dataclasses import replace
from pathlib import Path

import av
import cv2
import numpy as np
import pytest

from pipelines.features.inspection.originals import choose_original
from pipelines.video.footage_search import Videos, find_footage
from pipelines.video.identical_clips import identical_clips
from pipelines.video.related_videos import find_relations
from tests.footage import converted, footage, probed, trial, write, write_h264
from tests.unit.video.test_footage_search import tethered

pytestmark = pytest.mark.slow


@pytest.fixture(autouse=True)
def _in_empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def files():
    paths = sorted(Path().glob("*.*"))
    return {path.name: replace(probed(path), video_id=path.name) for path in paths}


def relations():
    return find_relations(Videos(Path(), [*files().values()]), identical_clips(Path(), files()))


def copies():
    """Map each copy to its original; check that there is no other relation."""
    sets, parts, overlaps = relations()
    assert not parts + overlaps
    by_name = files()
    return {
        Path(name).stem: Path(original).stem
        for same in sets
        for original in [choose_original([by_name[name] for name in same]).path]
        for name in same
        if name != original
    }


def with_bars(frames):
    return np.pad(frames, [(0, 0), (0, 0), (14, 14), (0, 0)])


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
    monkeypatch.setattr("pipelines.video.related_videos.MAX_SECONDS", 4)
    write(Path("day1.avi"), footage(0, 5))
    write(Path("day2.avi"), footage(1, 5))
    shutil.copy("day1.avi", "day1_copy.avi")
    write(Path("clip.avi"), footage(2, 2))

    assert copies() == {"day1_copy": "day1"}
    assert len([*Path().rglob("*-region.npz")]) == 1

    write(Path("small.avi"), converted(footage(2, 2), 15), fps=15)

    assert copies() == {"day1_copy": "day1", "small": "clip"}


def test_bars_logos_and_mirroring_hide_no_copy():
    for seed in range(3):
        write(Path(f"{seed}.avi"), footage(seed, 3))
    write(Path("bars.avi"), with_bars(footage(0, 3)[8:]))
    logos = [cv2.rectangle(f, (3, 3), (20, 9), (255, 255, 255), -1) for f in footage(1, 3)]
    write(Path("logo.avi"), logos)
    write(Path("mirrored.avi"), [frame[:, ::-1].copy() for frame in footage(2, 3)[:-15]])

    assert relations().copies == [
        ["0.avi", "bars.avi"],
        ["1.avi", "logo.avi"],
        ["2.avi", "mirrored.avi"],
    ]


def test_a_test_clip_is_found_in_a_recording_with_bars_even_if_they_do_not_last():
    clip = footage(0, 3)
    write(Path("plain.avi"), clip)
    write(Path("barred.avi"), with_bars(clip))
    write(Path("always.avi"), with_bars(footage(1, 2) + clip))
    intro = [cv2.resize(frame, (124, 72)) for frame in footage(1, 2)]
    write(Path("later.avi"), [*intro, *with_bars(clip)])

    for video, name in ("always.avi", "plain.avi"), ("later.avi", "barred.avi"):
        videos, clips = (Videos(Path(), [files()[key]]) for key in (video, name))
        assert find_footage(videos, clips) == {video: {name}}


def test_more_pixels_frames_or_bytes_make_no_original():
    noise = np.random.default_rng(0).normal(0, 1, (96, 200))
    texture = 128 + sum(25 * px * cv2.GaussianBlur(noise, (0, 0), px) for px in (0.5, 1, 2, 4))
    frames = [texture[:, 2 * n : 2 * n + 128].clip(0, 255).astype("u1") for n in range(30)]
    with av.open(write_h264(Path("source.mp4"), frames, crf=18)) as file:
        frames = [frame.to_ndarray(format="gray") for frame in file.decode(video=0)]
    enlarged = [cv2.resize(frame, None, fx=2, fy=2) for frame in frames]
    write_h264(Path("enlarged.mp4"), enlarged, crf=26, preset="veryfast")
    write_h264(Path("halved.mp4"), frames[::3], fps=5, crf=1)
    write_h264(
        Path("repeated.mp4"),
        [f for f in frames for _ in range(2)],
        fps=30,
        crf=30,
        preset="veryfast",
    )
    write_h264(Path("longer.mp4"), [cv2.resize(f, (64, 48)) for f in frames + frames[:3]])

    assert choose_original([*files().values()]).path == "source.mp4"


def test_the_clips_of_a_compilation_are_parts_even_if_one_fills_most_of_it():
    first, second = footage(0, 4), footage(1, 2, scene=1)
    for name, frames in {"first": first, "second": second, "both": first + second}.items():
        write(Path(f"{name}.avi"), frames)

    assert relations() == ([], [("first.avi", "both.avi"), ("second.avi", "both.avi")], [])


def test_two_cuts_of_one_recording_overlap():
    recording = footage(4, 9)
    write(Path("first.avi"), recording[:130])
    write(Path("second.avi"), recording[40:])

    assert relations() == ([], [], [("first.avi", "second.avi")])


@pytest.mark.parametrize("has_grating", [False, True])
def test_trials_of_several_lengths_with_one_stimulus_are_unrelated(has_grating):
    for n in range(5):
        if has_grating:
            tethered(n, np.random.default_rng(n).uniform(0, 180, 30 + 4 * n))
        else:
            write_h264(Path(f"{n}.mp4"), trial(n, 6, "turn", "screen", num_frames=30 + 4 * n))

    assert copies() == {}


def test_a_shared_intro_relates_no_videos():
    intro, outro = footage(0, 2), footage(1, 2)
    for seed in (2, 3):
        write(Path(f"episode{seed}.avi"), intro + footage(seed, 8) + outro)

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

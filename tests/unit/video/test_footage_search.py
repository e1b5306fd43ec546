"""The search finds the copies of clips, and no other footage of the same camera."""

from pathlib import Path

import cv2
import numpy as np
import pytest

from pipelines.video.footage_search import Videos, find_footage
from tests.footage import (
    CONVERSIONS,
    footage,
    probed,
    segments,
    trial,
    write,
    write_copy,
    write_h264,
)
from tests.systems.test_own_videos import write_video

pytestmark = pytest.mark.slow


@pytest.fixture(autouse=True)
def _in_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def search(videos, clips, only_copies=False):
    videos, clips = (Videos(Path(), [*map(probed, paths)]) for paths in (videos, clips))
    return find_footage(videos, clips, only_copies)


@pytest.mark.parametrize(
    ("length_px", "action", "stimulus"),
    [(5, "still", ""), (5, "turn", "screen"), (8, "walk", "lamp"), (24, "turn", "")],
)
def test_copies_of_small_animals_are_found_and_other_trials_are_not(length_px, action, stimulus):
    trials = [write_h264(Path(f"{n}.mp4"), trial(n, length_px, action, stimulus)) for n in range(9)]
    clips, distinct = trials[:5], trials[5:]
    copies = {name: {clip.stem} for name, clip in zip(CONVERSIONS, clips, strict=True)}
    paths = [write_copy(Path(f"{n}.mp4"), clip, n) for n, clip in zip(copies, clips, strict=True)]

    assert search([*paths, *distinct], clips) == copies
    assert search([*paths, *trials], trials, only_copies=True) == copies


@pytest.mark.parametrize(
    ("action", "length_px", "num_clips"), [("walk", 0, 1), ("walk", 6, 1), ("turn", 6, 2)]
)
def test_a_stimulus_does_not_identify_even_a_few_clips(action, length_px, num_clips):
    clips = [write_h264(Path(f"{n}.mp4"), trial(n, 6, action, "screen")) for n in range(num_clips)]
    other = write_h264(Path("other.mp4"), trial(num_clips, length_px, action, "screen"))

    assert not search([other], clips)


def test_a_trial_with_the_stimulus_on_the_other_side_is_no_mirrored_copy():
    clip = write_h264(Path("left.mp4"), trial(0, 6, "turn", "screen"))
    frames = [frame[:, ::-1] for frame in trial(1, 6, "turn", "screen")]

    assert not search([write_h264(Path("right.mp4"), frames)], [clip])


@pytest.mark.parametrize(("action", "num_clips"), [("walk", 1), ("still", 4)])
def test_a_trial_without_an_animal_is_no_copy_of_the_others(action, num_clips):
    empty = write_h264(Path("empty.mp4"), trial(0, 0, "still", "screen"))
    resting = write_h264(Path("resting.mp4"), trial(9, 8, "still", "screen"))
    trials = [trial(n + 1, 8, action, "screen") for n in range(num_clips)]
    clips = [empty, *(write_h264(Path(f"{n}.mp4"), frames) for n, frames in enumerate(trials))]

    assert not search([resting], clips)
    assert not search([resting, *clips], [resting, *clips], only_copies=True)


def tethered(name, angles, phase=0):
    """Write a trial of an animal that turns in one place, below a drifting grating."""
    frames = [np.full((240, 320), 180, np.uint8) for _ in angles]
    for number, (frame, angle) in enumerate(zip(frames, angles, strict=True)):
        frame[:60] = 128 + 100 * np.sin((np.arange(320) + 6 * number + phase) / 12)
        cv2.ellipse(frame, ((160, 150), (12, 4), angle), 40, -1, cv2.LINE_AA)
    return write_h264(Path(f"{name}.mp4"), frames)


def test_tethered_animals_under_one_grating_are_told_apart():
    trials = [tethered(n, np.random.default_rng(n).uniform(0, 180, 30), n) for n in range(8)]
    copy = write_copy(Path("copy.mp4"), trials[2], "halved")

    assert search([copy, *trials[5:]], trials[:5]) == {"copy": {"2"}}


def test_a_mirrored_copy_does_not_join_the_other_trials():
    trials = [tethered(n, np.random.default_rng(n).uniform(0, 180, 30)) for n in range(5)]
    clips = [*trials, write_copy(Path("copy.mp4"), trials[2], "mirrored")]

    shown = search(clips, clips, only_copies=True)

    assert [{key, *ids} for key, ids in shown.items()] == [{"2", "copy"}]


def test_trials_that_differ_only_in_a_brief_response_are_told_apart():
    trials = [tethered(n, 90.0 * (np.arange(30) // 3 == n + 2)) for n in range(6)]
    copy = write_copy(Path("copy.mp4"), trials[1], "encoded")

    assert search([copy, *trials[4:]], trials[:4]) == {"copy": {"1"}}


@pytest.mark.parametrize(
    ("num_clips", "text", "position"),
    [(1, "a", (295, 20)), (5, "a", (295, 20)), (5, "Trial 7", (130, 170)), (5, "{}", (270, 230))],
)
def test_a_copy_with_an_overlay_is_found_despite_simple_motion_and_ties(num_clips, text, position):
    trials = [trial(n, 8, "still", "screen") for n in range(num_clips)]
    clips = [write_h264(Path(f"{n}.mp4"), frames) for n, frames in enumerate(trials)]
    for number, frame in enumerate(trials[0]):
        cv2.putText(frame, text.format(number), position, 0, 0.5, 130, 2)
    copy = write_h264(Path("copy.mp4"), trials[0])

    assert search([copy], clips) == {"copy": {"0"}}
    assert search(clips[:1], [copy, *clips[1:]]) == {"0": {"copy"}}
    assert search([copy, *clips], [copy, *clips], only_copies=True) in (
        {"copy": {"0"}},
        {"0": {"copy"}},
    )


def test_only_the_trial_of_a_clip_is_found_in_a_recording():
    trials = [trial(seed, 6, "turn", "screen", num_frames=100) for seed in range(8)]
    clips = [write_h264(Path(f"{n}.mp4"), trials[n][:30]) for n in range(5)]
    recording = probed(
        write_h264(Path("day.mp4"), [*trials[5], *trials[6][:50], *trials[3], *trials[7]])
    )
    parts = segments(recording, 6)

    shown = find_footage(Videos(Path(), parts), Videos(Path(), [*map(probed, clips)]))

    assert shown == {parts[1].video_id: {"3"}}


def test_clips_of_an_empty_arena_are_no_copies():
    clips = [write_h264(Path(f"{n}.mp4"), trial(n, 0, "still", noise=2)) for n in range(3)]

    assert not search(clips, clips, only_copies=True)


def test_a_copy_with_a_caption_is_found():
    frames = footage(1, 2)
    captioned = [cv2.putText(f.copy(), "a", (3, 10), 0, 0.3, (255, 255, 255)) for f in frames]

    shown = search([write(Path("copy.avi"), captioned)], [write(Path("clip.avi"), frames)])

    assert shown == {"copy": {"clip"}}


def test_a_copy_whose_timestamp_covers_a_texture_is_found():
    texture = cv2.resize(np.random.default_rng(0).integers(0, 255, (60, 80), "u1"), (320, 240))
    frames = [cv2.circle(texture.copy(), (40 + 8 * n, 140), 30, 255, -1) for n in range(30)]
    clip = write_h264(Path("clip.mp4"), frames)
    for frame in frames:
        for grey, thickness in (0, 3), (255, 1):
            cv2.putText(frame, "2026-03-04 11:00", (6, 17), 2, 0.35, grey, thickness, cv2.LINE_AA)

    assert search([write_h264(Path("copy.mp4"), frames)], [clip]) == {"copy": {"clip"}}


def test_a_strongly_compressed_copy_of_a_textured_arena_is_found_despite_ties():
    texture = cv2.GaussianBlur(np.random.default_rng(0).normal(150, 85, (240, 320)), (0, 0), 0.7)
    trials = [[texture.clip(0, 255).astype("u1") for _ in range(40)] for _ in range(5)]
    for index, frames in enumerate(trials):
        for number, frame in enumerate(frames):
            cv2.circle(frame, (40 + 6 * number, 120), 40, 30, -1, cv2.LINE_AA)
            cv2.circle(frame, (60 + 50 * index, 180 + number), 4, 255, -1, cv2.LINE_AA)
    *clips, distinct = (write_h264(Path(f"{n}.mp4"), frames) for n, frames in enumerate(trials))
    copy = write_h264(Path("copy.mp4"), trials[0], crf=37, preset="veryfast")

    assert search([copy, distinct], clips) == {"copy": {"0"}}


def test_one_motion_on_different_textures_is_no_copy():
    clips = [Path(f"{seed}.avi") for seed in range(4)]
    for seed, clip in enumerate(clips):
        write_video(clip, 1, seed=seed)
    copy = write_copy(Path("copy.mp4"), clips[2], "halved")

    assert search([copy, *clips], clips, only_copies=True) == {"copy": {"2"}}

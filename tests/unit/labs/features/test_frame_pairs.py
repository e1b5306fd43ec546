"""The networks' motion inputs don't depend on the frame rate or on repeated frames."""

from fractions import Fraction
from pathlib import Path
from types import SimpleNamespace

import av
import numpy as np
import pytest
import torch

from docs.examples import classify_stream
from pipelines.labs.events.novelty import sampled_frame_rates
from pipelines.labs.features.frame_pairs import (
    MAX_HOLD_SECONDS,
    REPEAT_RATIO,
    Frame,
    without_repeats,
)
from pipelines.labs.features.frame_rates import on_frame_rate, rate_range
from pipelines.labs.features.step_settings import StepSettings
from pipelines.labs.features.video_network_inputs import read_video_inputs
from pipelines.labs.inference import student_member
from pipelines.labs.inference.student_member import read_pairs
from pipelines.labs.student.network import motion_maps
from pipelines.labs.tracks.crops import TrackCrop
from pipelines.video.frame_times import frame_times

SECONDS = 3


def constant(fps, seconds=SECONDS):
    times = np.arange(round(seconds * fps)) / fps
    return times, times


def repeated(fps, stored_fps, phase=0, seconds=SECONDS):
    numbers = np.arange(seconds * stored_fps)
    return numbers / stored_fps, (numbers + phase) * fps // stored_fps / fps


def variable(seed):
    times = np.cumsum([0, *np.random.default_rng(seed).uniform(0.02, 0.16, 99)]).round(3)
    return times[times < SECONDS], times[times < SECONDS]


# For each frame, its timestamp and the time that it shows.
FORMS = {
    **{f"{fps} fps": constant(fps) for fps in (5, 10, 20, 25, 60, 120)},
    **{f"10 in 30, phase {phase}": repeated(10, 30, phase) for phase in range(3)},
    **{f"5 in 25, phase {phase}": repeated(5, 25, phase) for phase in (0, 3)},
    "12 in 30": repeated(12, 30),
    "10 in 60": repeated(10, 60, 1),
    **{f"variable {seed}": variable(seed) for seed in range(2)},
}


def write(path, timestamps, shown):
    """Write stripes that move by 8 px per second. Noise makes the repeats differ."""
    rng, rate = np.random.default_rng(0), round(1 / np.median(np.diff(timestamps)))
    with av.open(str(path), "w") as container:
        stream = container.add_stream("libx264", rate, {"preset": "ultrafast", "crf": "10"})
        stream.cctx.width, stream.cctx.height = 128, 96
        stream.cctx.time_base = time_base = Fraction(1, 3000)
        for timestamp, seconds in zip(timestamps, shown, strict=True):
            stripes = 120 + 70 * np.sin((np.arange(128) - 8 * seconds) / 4)
            image = (stripes + rng.random((96, 128))).astype(np.uint8)
            frame = av.VideoFrame.from_ndarray(image, format="gray")
            frame.pts, frame.time_base = round(timestamp / time_base), time_base
            container.mux(stream.encode(frame))
        container.mux(stream.encode())
    return path


@pytest.fixture(scope="module")
def original(tmp_path_factory):
    return write(tmp_path_factory.mktemp("video") / "a.mp4", *constant(30))


@pytest.fixture(scope="module", params=FORMS)
def copy(request, tmp_path_factory):
    return write(tmp_path_factory.mktemp("video") / "a.mp4", *FORMS[request.param])


def records(video, step_seconds=0.2, has_timed_pairs=True, **options):
    settings = StepSettings(step_seconds, has_timed_pairs=has_timed_pairs)
    return np.hstack([*read_video_inputs(video, settings, **options)])[0]


def network_speeds(video, step_seconds, is_cropped):
    crop = TrackCrop("", np.array([8, 8], np.float32), (96, 72), frame_times(video))
    roots = records(video, step_seconds, crops=[crop] * is_cropped)["maps"][..., 0] / 127
    return (roots * abs(roots)).mean(axis=(1, 2))


def student_speeds(pairs):
    return motion_maps(torch.from_numpy(pairs))[..., 0].mean(dim=(1, 2)).numpy()


def assert_alike(speeds, expected):
    # It is unknown for how long the first and the last frame were shown.
    inner = speeds[2:-2] / np.median(expected)
    assert inner.mean() == pytest.approx(1, abs=0.12)
    assert inner == pytest.approx(1, abs=0.3)


@pytest.mark.slow
@pytest.mark.parametrize("options", [(0.2, False), (0.1, True)])
def test_the_video_network_sees_the_same_speed(original, copy, options):
    assert_alike(network_speeds(copy, *options), network_speeds(original, *options))


@pytest.mark.slow
def test_the_student_and_its_example_see_the_same_speed(original, copy):
    metadata = {"num_pairs": "16", "pair_rate": "15", "timed_pairs": "true"}
    of_example = classify_stream.sample_pairs([*classify_stream.read_frames(str(copy))], metadata)

    for pairs in (read_pairs(copy, True), of_example):
        assert_alike(student_speeds(pairs), student_speeds(read_pairs(original, True)))


@pytest.mark.slow
def test_parts_give_the_inputs_of_the_whole_recording(copy):
    parts = [records(copy, stop=2), records(copy, start=2, stop=11), records(copy, start=11)]

    assert np.array_equal(np.hstack(parts), records(copy))


def test_both_kinds_of_pairs_are_equal_at_30_fps(original):
    assert np.array_equal(records(original)[:-1], records(original, has_timed_pairs=False)[:-1])
    assert np.array_equal(read_pairs(original, True), read_pairs(original, False))


def test_a_pause_has_no_motion_and_does_not_slow_what_follows(tmp_path, original):
    times, _ = constant(30)
    video = write(tmp_path / "a.mp4", times, times - np.clip(times - 1, 0, 0.4))

    speeds = network_speeds(video, 0.2, False) / network_speeds(original, 0.2, False)

    assert speeds[3:9] == pytest.approx([1, 1, 0, 0, 1, 1], abs=0.1)


@pytest.mark.parametrize("seed", range(20))
def test_repeats_are_those_of_a_literal_loop(seed):
    rng = np.random.default_rng(seed)
    times, changes = rng.uniform(0, 0.1, 60).cumsum(), np.floor(rng.lognormal(1, 2, 60))
    repeats = {
        number
        for first in range(60)
        for last in range(first + 2, 60)
        if times[last] - times[first] <= MAX_HOLD_SECONDS
        and REPEAT_RATIO * changes[first + 1 : last].max() < changes[[first, last]].min()
        for number in range(first + 1, last)
    }

    kept = without_repeats(map(Frame, times, changes, range(60), strict=False))

    assert [frame.content for frame in kept] == sorted({*range(60)} - repeats)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("form", "rate"),
    [
        (constant(30), 15),
        (constant(5), 5),
        (constant(120), 120),
        (repeated(10, 30, 1), 10),
        (repeated(10, 25), 10),
        (repeated(1, 25, seconds=5), 1),
    ],
)
def test_the_frame_rate_is_measured_without_repeats(tmp_path, form, rate):
    video = write(tmp_path / "a.mp4", *form)

    assert sampled_frame_rates(video, [records(video)], 0.2) == pytest.approx([rate])


@pytest.mark.slow
@pytest.mark.parametrize(("bout_seconds", "rate"), [(2, 5), (0, 12.5)])
def test_the_frame_rate_is_measured_where_something_moves(tmp_path, bout_seconds, rate):
    times, shown = repeated(5, 25, seconds=32)
    video = write(tmp_path / "a.mp4", times, shown.clip(15, 15 + bout_seconds))

    assert np.median(sampled_frame_rates(video, [records(video)], 0.2)) == pytest.approx(rate)


@pytest.mark.parametrize(
    ("rates", "trained", "is_robust", "warns"),
    [
        ([12.5], None, False, False),
        ([10], None, False, False),
        ([5], None, False, True),
        ([120], None, False, True),
        ([15, 15, 5], [15], False, True),
        ([15, 15, 15, 15, 15, 5], [15], False, False),
        ([15], [5], False, True),
        ([5], [5, 15], False, False),
        ([5], [5, *[15] * 30], False, True),
        ([10], [15], True, False),
        ([120], [15], True, False),
        ([2], [15], True, True),
    ],
)
def test_a_model_warns_of_rates_that_it_cannot_handle(rates, trained, is_robust, warns):
    remarks = on_frame_rate(Path("a.mp4"), rates, trained and rate_range(trained), is_robust)

    assert bool(remarks) == warns


@pytest.mark.slow
@pytest.mark.parametrize("form", ["25 fps", "10 fps", "5 fps", "10 in 60"])
def test_a_student_of_release_0_7_keeps_its_pairs(tmp_path, monkeypatch, form):
    session = SimpleNamespace(run=lambda _, inputs: (inputs["frames"], None))
    monkeypatch.setattr(student_member, "open_session", lambda *_: session)
    member = student_member.StudentMember(student_member.StudentConfig(""), {"onnx": np.zeros(1)})
    video = write(tmp_path / "a.mp4", *FORMS[form])

    assert np.array_equal(member.score_file(video).probabilities, read_pairs(video, False))

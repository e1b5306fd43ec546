from dataclasses import replace

import cv2
import numpy as np
import pytest

from pipelines.data.held_out_videos import TestClips, leaking_videos
from pipelines.data.manifest import ProbedVideo
from pipelines.video.segments import segment_ids


def video(path, checksum, num_frames=12, group=None, role="unlabelled"):
    facts = {"shard": 0, "duration_seconds": 1.0, "fps": 12.0, "height": 24, "width": 32}
    facts |= {"num_frames": num_frames, "size_bytes": 1, "checksum": checksum}
    return ProbedVideo(
        video_id=path, path=path, label=None, group=group, roles={"s": role}, **facts
    )


def test_copies_and_recordings_of_test_clips_leak(tmp_path, make_video):
    make_video(tmp_path / "clips/a/day3/x.avi", seed=1)
    make_video(tmp_path / "clips/a/day3/y.avi", seed=2)
    make_video(tmp_path / "pool/remuxed.mp4", seed=1)
    make_video(tmp_path / "pool/unrelated.avi", seed=3)
    clips = [
        video("a/day3/x.avi", "x", group="day3", role="test"),
        video("a/day3/y.avi", "y", group="day3"),
        video("a/day4/z.avi", "z", group="day4", role="train"),
    ]
    leaking = [
        *(video("copy.avi", "x"), video("of_its_group.avi", "y"), video("remuxed.mp4", "1")),
        *(video("x.webm", "2"), video("day3/cam.mp4", "3", 99), video("lab_day3_b.mp4", "4", 99)),
    ]
    others = [
        *(video("unrelated.avi", "5"), video("training.avi", "z", 99)),
        *(video("x.mov", "6", 99), video("day30.mp4", "7", 99), video("day4.mp4", "8", 99)),
    ]
    tested = TestClips(str(tmp_path / "clips"), ("s",), recording=r"day\d+")

    ids = leaking_videos([*leaking, *others], str(tmp_path / "pool"), clips, tested)

    assert ids == {leak.video_id for leak in leaking}


@pytest.mark.parametrize(
    ("clip", "candidate", "is_copy"),
    [
        ("a/1.avi", "1.mp4", False),
        ("a/0037.avi", "monday/0037.mp4", False),
        ("a/take.avi", "take.mp4", False),  # Another class has that name too.
        ("a/1.avi", "small/a/1.mp4", True),
        ("a/take.avi", "a/take.mp4", True),
        ("a/74225.avi", "74225.mp4", True),
    ],
)
def test_only_a_distinctive_name_identifies_a_copy_by_itself(clip, candidate, is_copy):
    clips = [video(clip, "x", role="test"), video("b/take.avi", "y", role="train")]

    ids = leaking_videos([video(candidate, "z")], "pool", clips, TestClips("clips", ("s",)))

    assert bool(ids) == is_copy


def film(path, seed, speed=1, prepare=lambda frame: frame):
    """Write a fixed camera's view of a disc that moves from a random place."""
    background = cv2.resize(np.random.default_rng(0).integers(0, 120, (6, 8, 3), "u1"), (128, 96))
    start, step = np.random.default_rng(seed).uniform([[40, 25], [-3, -2]], [[88, 70], [3, 2]])
    frames = [
        prepare(cv2.circle(background.copy(), centre.astype(int), 14, (255, 255, 255), -1))
        for centre in start + speed * np.outer(range(12), step)
    ]
    path.parent.mkdir(parents=True, exist_ok=True)
    writer = cv2.VideoWriter(path, cv2.VideoWriter.fourcc(*"mp4v"), 12, frames[0].shape[1::-1])
    for frame in frames:
        writer.write(frame)
    writer.release()


@pytest.mark.parametrize("speed", [0, 1])
def test_a_common_name_identifies_a_copy_that_looks_alike(tmp_path, speed):
    film(tmp_path / "clips/wave/17.mp4", 1, speed)
    film(tmp_path / "pool/17.avi", 1, speed, lambda frame: cv2.resize(frame, (48, 48)))
    film(tmp_path / "pool/square/17.mp4", 1, speed, lambda frame: frame[:, 16:112].copy())
    bars = (16, 16), (0, 0), (0, 0)
    film(tmp_path / "pool/padded/17.mp4", 1, speed, lambda frame: np.pad(frame, bars))
    film(tmp_path / "pool/monday/17.mp4", 2, speed)
    copies = {"17.avi", "square/17.mp4", "padded/17.mp4"}
    pool = [video(path, path) for path in (*copies, "monday/17.mp4")]
    clips, tested = [video("wave/17.mp4", "x", role="test")], str(tmp_path / "clips")

    ids = leaking_videos(pool, str(tmp_path / "pool"), clips, TestClips(tested, ("s",)))

    assert ids == copies


def test_the_segments_and_pieces_of_a_test_recording_leak():
    clips = [video("a/day3/1.avi", "x", group="day3", role="test")]
    clips.append(video("a/long.avi", "y", num_frames=24, role="test"))
    segments = [
        replace(video(f"{name}.mp4", name), video_id=segment_id)
        for name in ("day3", "long", "day4")
        for segment_id in segment_ids(name, 200, 10, 10)
    ]
    pieces = [video("day3_0001.mp4", "1"), video("day4_0003.mp4", "2")]

    ids = leaking_videos([*segments, *pieces], "pool", clips, TestClips("clips", ("s",)))

    assert ids == {leak.video_id for leak in (*segments[:4], pieces[0])}


def test_the_same_motion_in_another_scene_is_no_copy(tmp_path, make_video):
    make_video(tmp_path / "clips/wave/1.avi", seed=1)
    make_video(tmp_path / "pool/1.avi", seed=2)
    clips, tested = [video("wave/1.avi", "x", role="test")], str(tmp_path / "clips")

    pool = [video("1.avi", "y")]

    assert not leaking_videos(pool, str(tmp_path / "pool"), clips, TestClips(tested, ("s",)))

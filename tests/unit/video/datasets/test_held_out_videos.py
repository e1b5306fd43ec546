"""Test footage stays out of a source, and other footage of the same camera stays in."""

from dataclasses import replace
from pathlib import Path

import cv2
import numpy as np
import pytest

from pipelines.io.errors import DatasetError
from pipelines.settings.clips import FramesConfig
from pipelines.video import decode_frames
from pipelines.video.datasets import extract_test_thumbnails, extract_thumbnails, select_source
from pipelines.video.datasets.held_out_videos import TestClips, leaking_videos
from pipelines.video.datasets.manifest import EXCLUDED, WITHHELD, ProbedVideo, write_manifest
from pipelines.video.footage_search import Videos
from pipelines.video.probe_videos import part_of
from pipelines.video.probed_files import write_probed
from pipelines.video.segments import segment_id, segment_ids
from tests.footage import FPS, converted, footage, probed, segments, write

SPARSE = FramesConfig(size=(56, 75), target_fps=6.25)


@pytest.fixture(autouse=True)
def _in_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def video(path, checksum, num_frames=12, group=None, role="unlabelled"):
    facts = {
        "shard": 0,
        "duration_seconds": num_frames / 12,
        "fps": 12.0,
        "height": 24,
        "width": 32,
    }
    facts |= {"num_frames": num_frames, "size_bytes": 1, "checksum": checksum}
    return ProbedVideo(
        video_id=path, path=path, label=None, group=group, roles={"s": role}, **facts
    )


def cropped(clip):
    return replace(clip, width=clip.width - 8)


def leaking_by_name(videos, clips, recording=""):
    """Return the ids of the leaking videos, without decoding any."""
    searched, labelled = (Videos(Path(), files, lambda _: None) for files in (videos, clips))
    return leaking_videos(searched, labelled, clips, TestClips(".", "s", recording))


def test_the_official_group_of_a_test_clip_leaks_whatever_its_scene():
    clips = [video("a/v_a_g01_c01.avi", "x", group="inferred_scene_1", role="test")]
    videos = [video("v_a_g01_c02.avi", "1", 99), video("v_a_g02_c01.avi", "2", 99)]

    assert leaking_by_name(videos, clips) == {"v_a_g01_c02.avi"}


def test_exact_copies_and_named_recordings_leak():
    clips = [
        video("a/day3/x.avi", "x", group="day3", role="test"),
        video("a/day3/y.avi", "y", group="day3"),
        video("a/day4/z.avi", "z", group="day4", role="train"),
    ]
    leaking = [
        *(video("copy.avi", "x"), video("of_its_group.avi", "y")),
        *(video("day3/cam.mp4", "2", 99), video("lab_day3_b.mp4", "3", 99)),
        video("day3_0001.mp4", "4", 99),
        *(
            replace(video("day3.mp4", "5"), video_id=key)
            for key in segment_ids("day3", 200, 10, 10)
        ),
    ]
    others = [
        *(video("x.avi", "6", 99), video("training.avi", "z", 99)),
        *(video("day30.mp4", "7", 99), video("day4.mp4", "8", 99)),
    ]

    ids = leaking_by_name([*leaking, *others], clips, r"day\d+")

    assert ids == {leak.video_id for leak in leaking}


@pytest.mark.parametrize(
    ("path", "group", "leaks"),
    [
        *((path, "1", False) for path in ("1.mp4", "a/1.mp4", "1_0002.mp4")),
        ("007.mp4", "007", False),
        ("1/cam.mp4", "1", True),
        ("a/1.mp4", "a/1", True),
        ("20240105.mp4", "20240105", True),
    ],
)
def test_a_numbered_file_is_not_a_recording_of_the_group_with_that_number(path, group, leaks):
    clips = [video("x.avi", "x", group=group, role="test")]

    assert bool(leaking_by_name([video(path, "y", 99)], clips)) == leaks


@pytest.mark.parametrize(
    ("name", "num_frames", "trained", "leaks"),
    [
        *((name, 12, "other", True) for name in ("fi001", "mouse3_groom", "20260105")),
        *((name, 12, "other", False) for name in ("7", "clip_07", "Trial 3", "IMG_0001", "video")),
        ("fi001", 24, "other", False),
        ("fi001", 12, "fi001", False),
    ],
)
def test_the_original_of_a_cropped_clip_leaks_by_its_name(name, num_frames, trained, leaks):
    clips = [video(f"a/{name}.mp4", "x", role="test"), video(f"b/{trained}.mp4", "y", role="train")]

    assert bool(leaking_by_name([video(f"raw/{name}.avi", "z", num_frames)], clips)) == leaks


@pytest.mark.parametrize(
    ("name", "checksums", "leaks"),
    [
        ("fly1", "wyz", False),
        ("fly1", "yyy", True),
        ("fly1", "xyz", True),  # the cropped clip itself, its original and a conversion of that
        ("mouse3_groom", "wyz", True),
    ],
)
def test_a_numbered_name_that_recurs_among_the_videos_is_a_counter(name, checksums, leaks):
    videos = [video(f"day{n}/{name}.avi", checksum) for n, checksum in enumerate(checksums)]

    leaking = leaking_by_name(videos, [cropped(video(f"a/{name}.mp4", "x", role="test"))])

    assert len(leaking) == (len(videos) if leaks else 0)


@pytest.mark.parametrize("name", ["fly1", "Fly_01"])
def test_another_days_trial_of_the_same_name_and_frame_size_is_kept(name):
    clips = [video(f"a/{name}.mp4", "x", role="test")]

    assert not leaking_by_name([video(f"day2/{name}.mp4", "y")], clips)


def test_all_segments_of_a_cropped_clips_original_leak():
    original = segments(video("raw/mouse3.avi", "z", 300), 10)
    clip = cropped(video("mouse3.mp4", "x", 300, role="test"))

    assert len(leaking_by_name(original, [clip])) == 2


def filmed(name, frames, fps=FPS, **annotations):
    return probed(write(Path(f"{name}.avi"), frames, fps), **annotations)


def is_kept(videos, clips, config=SPARSE, codec="jpeg", with_clips=False):
    """Run the commands of the rules, and return for each video whether it is in the source."""
    files, source, tested, frames, pixels, test_pixels, out = map(Path, "abcdefg")
    write_probed(files, videos, {})
    write_manifest(source, videos, {})
    write_manifest(tested, clips, {})
    shard = {"root": Path(), "videos": files, "out": frames, "skipped": Path("skipped")}
    decode_frames.main(decode_frames.DecodeFrames(config, codec, **shard))
    extract_thumbnails.main(extract_thumbnails.ExtractThumbnails(Path(), files, frames, pixels))
    extract_test_thumbnails.main(
        extract_test_thumbnails.ExtractTestThumbnails(Path(), tested, "s", test_pixels)
    )
    part = select_source.PartConfig("s", tested=(TestClips(".", "s"),), root=".")
    parts = {source: part} | ({tested: select_source.PartConfig("s")} if with_clips else {})
    selection = (*parts,), (*parts.values(),), out, (tested,), (test_pixels,), (pixels,)
    select_source.main(select_source.SelectSource(*selection))
    return [video.video_id in select_source.read_source(out) for video in videos]


@pytest.mark.slow
@pytest.mark.parametrize("seconds", [0.7, 3])
def test_converted_copies_stay_out_and_other_footage_stays_in(seconds):
    frames = footage(1, seconds)
    copies = [
        filmed("small", converted(frames, FPS, (48, 48))),
        filmed("fewer_frames", converted(frames, 15), 15),
        filmed("more_frames", converted(frames, 30)[:-1], 30),
        filmed("mirrored", [frame[:, ::-1].copy() for frame in frames]),
        filmed("slow_motion", frames, FPS // 2),
        filmed("square", [frame[:, 12:84].copy() for frame in frames]),
        filmed("padded", [np.pad(frame, [(12, 12), (0, 0), (0, 0)]) for frame in frames]),
    ]
    others = [
        *(filmed(f"day{seed}/clip", footage(seed, seconds)) for seed in range(2, 8)),
        filmed("same_motion_elsewhere", footage(1, seconds, scene=1)),
        filmed("still", frames[:1] * len(frames)),
    ]

    kept = is_kept([*copies, *others], [filmed("clip", frames, role="test")])

    assert kept == [False] * len(copies) + [True] * len(others)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("config", "codec"),
    [
        (SPARSE, "jpeg"),
        (FramesConfig(size=64), "h264"),
        (FramesConfig(size=64, max_frames=20), "jpeg"),
        (FramesConfig(size=64, target_fps=1), "jpeg"),
    ],
)
def test_only_the_segments_that_show_a_clip_stay_out(config, codec):
    frames = footage(1, 30)
    cuts = {"inside": (6.1, 8), "across": (19.3, 20.8), "trained": (26, 29)}
    clips = [
        filmed(name, converted(frames[round(start * FPS) : round(end * FPS)], 25), 25, role=role)
        for (name, (start, end)), role in zip(cuts.items(), ["test", "test", "train"], strict=True)
    ]

    kept = is_kept(segments(filmed("uncut", frames), 5), clips, config, codec)

    assert kept == [True, False, True, False, False, True]


@pytest.mark.slow
def test_a_piece_of_a_clip_stays_out():
    frames = footage(1, 12)
    pieces = [filmed(f"piece{n}", frames[40 * n : 40 * n + 40]) for n in range(6)]

    kept = is_kept(pieces, [filmed("clip", frames[: 8 * FPS], role="test")])

    assert kept == [False] * 4 + [True] * 2


@pytest.mark.slow
@pytest.mark.parametrize(
    ("third", "expected"),
    [
        (None, [False] * 4),
        ("train", [False, False, True, True]),  # The split divides this recording.
        ("test", [False, False, True, True]),  # The group is more than this recording.
    ],
)
def test_the_recording_of_a_test_group_stays_out_whole(third, expected):
    frames = footage(1, 20)
    clips = [filmed(n, frames[n : n + 40], role="test", group="a") for n in (20, 120)]
    if third == "train":
        clips.append(filmed("third", frames[320:360], role=third, group="b"))
    elif third == "test":
        clips.append(filmed("third", footage(2, 2), role=third, group="a"))
    videos = [*segments(filmed("uncut", frames), 5), filmed("other", footage(3, 2))]

    assert is_kept(videos, clips) == [*expected, True]


@pytest.mark.slow
@pytest.mark.parametrize("events", [[(20, 60), (120, 160)], [(20, 60)], [(20, 60), (120, 130)]])
def test_a_copy_of_one_annotated_recording_of_a_test_group_stays_out_whole(events):
    frames = footage(1, 20)
    days = [filmed(n, f, role="test", group="a") for n, f in enumerate([frames, footage(2, 8)])]
    clips = [part_of(day, segment_id(day.video_id, *event)) for day in days for event in events]
    copy = segments(filmed("converted", converted(frames, FPS)), 5)

    assert is_kept([*copy, filmed("other", footage(3, 2))], clips) == [False] * 4 + [True]


@pytest.mark.slow
def test_a_copy_of_a_test_recording_with_a_still_event_stays_out_whole():
    frames = footage(1, 20)
    frames[230:290] = [frames[230]] * 60
    day = filmed("day", frames, role="test", group="a")
    clips = [part_of(day, segment_id(day.video_id, *event)) for event in ((20, 60), (240, 280))]
    copy = segments(filmed("converted", converted(frames, FPS)), 5)

    assert is_kept([*copy, filmed("other", footage(3, 2))], clips) == [False] * 4 + [True]


@pytest.mark.slow
@pytest.mark.parametrize("has_clock", [False, True])
def test_still_footage_stays_in_beside_a_still_clip(has_clock):
    frames = [frame.copy() for frame in footage(1, 1)[:1] * (20 * FPS)]
    for index, frame in enumerate(frames if has_clock else []):
        cv2.putText(frame, f"{index // FPS:02d}", (2, 11), cv2.FONT_HERSHEY_PLAIN, 0.8, (255,) * 3)
    clip = filmed("clip", converted(frames[:80], FPS), role="test")

    assert all(is_kept(segments(filmed("uncut", frames[10 * FPS :]), 5), [clip]))


@pytest.mark.parametrize("role", [WITHHELD, EXCLUDED])
def test_footage_of_a_withheld_clip_stays_out(role):
    frames = footage(1, 1)
    clips = [filmed("test", footage(2, 1), role="test"), filmed("same_mouse", frames, role=role)]
    videos = [filmed("copy", converted(frames, FPS)), filmed("other", footage(3, 1))]

    assert is_kept(videos, clips) == [False, True]


def test_an_unlabelled_copy_in_the_tested_dataset_stays_out():
    roles = {"test": 1, "unlabelled": 1, "train": 2}
    clips = [filmed(role, footage(seed, 1), role=role) for role, seed in roles.items()]

    assert is_kept(clips, clips) == [False, False, True]


@pytest.mark.slow
def test_a_still_clip_is_found_as_a_whole_video():
    (frame,), (other_pose,) = footage(1, 1)[:1], footage(2, 1)[:1]
    insect = [cv2.circle(frame.copy(), (9 + n, 36), 2, (255,) * 3, -1) for n in range(40)]
    videos = [
        filmed("copy", converted([frame] * 40, 15), 15),
        filmed("other_pose", [other_pose] * 40),
        filmed("longer", [frame] * 60),
        filmed("insect", insect),
    ]

    assert is_kept(videos, [filmed("clip", [frame] * 40, role="test")]) == [False, *[True] * 3]


@pytest.mark.slow
@pytest.mark.parametrize(("seconds", "speed"), [(0.8, 1), (1, 1), (1.2, 1), (2, 3.5)])
def test_short_and_fast_clips_are_found_in_a_recording(seconds, speed, caplog):
    frames = footage(1, 80, speed=speed)[: 20 * FPS]
    clips = [filmed(n, frames[n : n + round(seconds * FPS)], role="test") for n in (125, 243)]

    assert is_kept(segments(filmed("uncut", frames), 5), clips) == [True, False, False, True]
    assert "too short" not in caplog.text


@pytest.mark.slow
@pytest.mark.parametrize(("seconds", "is_reported"), [(2, False), (6, True)])
def test_clips_that_are_too_short_for_recordings_are_counted(seconds, is_reported, caplog):
    clips = [filmed(n, footage(n, length), role="test") for n, length in enumerate((0.5, 2))]

    assert is_kept([filmed("other", footage(3, seconds))], clips) == [True]
    assert ("1 of 2" in caplog.text) == is_reported


def test_a_part_of_a_source_may_be_left_out_whole():
    frames = footage(1, 1)
    clips = [filmed("clip", frames, role="test"), filmed("trained", footage(2, 1), role="train")]

    assert is_kept([filmed("copy", converted(frames, FPS))], clips, with_clips=True) == [False]


def test_a_source_of_only_test_footage_is_refused():
    frames = footage(1, 1)

    with pytest.raises(DatasetError, match="only the test clips"):
        is_kept([filmed("copy", converted(frames, FPS))], [filmed("clip", frames, role="test")])


def with_fade(number, frame):
    return frame * min(1, number / 12)


def with_stimulus(number, frame):
    frame[:, :24] = 255 * (np.sin((np.arange(72) + 2 * number) / 6) > 0)[:, None, None]
    return frame


@pytest.mark.parametrize("cue", [with_fade, with_stimulus])
def test_trials_with_one_cue_are_told_apart_by_their_animals(cue):
    def trial(number):
        background = cv2.resize(
            np.random.default_rng(0).integers(0, 2, (6, 8), "u1") * 200, (96, 72)
        )
        centres = [(32 + 10 * number, 20 + step // 8) for step in range(40)]
        frames = [
            cv2.circle(np.dstack([background] * 3), xy, 4, (100, 100, 100), -1) for xy in centres
        ]
        return [cue(*numbered).astype("u1") for numbered in enumerate(frames)]

    clips = [filmed(f"test{number}", trial(number), role="test") for number in (0, 1)]
    others = [filmed(f"other{number}", trial(number)) for number in (2, 3)]

    assert is_kept([filmed("copy", converted(trial(0), 10), 10), *others], clips) == [0, 1, 1]

"""Groups from the content of clips whose names tell nothing."""

import csv
import shutil
from pathlib import Path

import av
import cv2
import numpy as np
import pytest

from pipelines.io.errors import DatasetError
from pipelines.labs.datasets.random_splits import update_annotations
from pipelines.labs.datasets.scene_groups import scene_of
from pipelines.labs.web_pages.findings import scope
from pipelines.runner.datasets.catalog import list_videos
from pipelines.video.scenes import describe_scene, find_scenes
from tests.films import write_film

STANZA = {"adapter": "csv", "root": "clips"}
TABLE = Path("clips/annotations.csv")


@pytest.fixture(autouse=True)
def in_project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def film(label, scene, take, is_grey=False, pan_px=30):
    """Write a clip of a scene of random boxes; each take pans further. Return its table name."""
    rng = np.random.default_rng(scene)
    palette = rng.integers(0, 256, (12, 1 if is_grey else 3)) * np.ones(3, int)
    backdrop = np.zeros((120, 400, 3), np.uint8)
    for left, top, width, height in rng.integers((0, 0, 4, 4), (400, 120, 30, 30), (600, 4)):
        backdrop[top : top + height, left : left + width] = rng.choice(palette)
    name = f"{label}/{np.random.default_rng([scene, take]).integers(10**9)}.avi"
    Path("clips", label).mkdir(parents=True, exist_ok=True)
    with av.open(f"clips/{name}", "w") as file:
        stream = file.add_stream("mpeg4", rate=6, width=160, height=120, bit_rate=10**6)
        for step in range(6):
            image = backdrop[:, take * pan_px :][:, :160].copy()
            cv2.circle(image, (20 + 20 * step, 10 + 9 * take), 8, (255, 255, 255), -1)
            file.mux(stream.encode(av.VideoFrame.from_ndarray(image)))
        file.mux(stream.encode())
    return name


def recordings(is_grey=False):
    """Three takes of each of six scenes; return the scene of each clip."""
    return {
        film("ab"[scene % 2], scene, take, is_grey): scene
        for scene in range(6)
        for take in range(3)
    }


def updated():
    """Update the table; return its rows by clip, and what the report says about its accuracy."""
    update_annotations("mine", STANZA)
    rows = {row["video"]: row for row in csv.DictReader(TABLE.read_text("utf-8-sig").splitlines())}
    splits = [name for name in next(iter(rows.values())) if name.startswith("split")]
    return rows, scope(list_videos("mine", STANZA).videos, splits).sentence


def assert_follow(rows, scenes):
    """Groups and scenes correspond, and all clips of a scene have the same roles."""
    kinds = {
        (scenes[clip], *(row[name] for name in row if name.startswith(("group", "split"))))
        for clip, row in rows.items()
    }
    assert len(kinds) == len({*scenes.values()}) == len({row["group"] for row in rows.values()})


@pytest.mark.slow
@pytest.mark.parametrize("has_two_runs", [False, True])
def test_an_official_group_stays_with_the_renamed_clips_of_its_scenes(has_two_runs):
    groups = {film("ab"[group % 2], group, 1): group for group in range(6)}
    if has_two_runs:
        updated()
    for scene in range(12):
        label, group = "ab"[scene % 2], scene % 6
        name = f"{label}/v_{label}_g0{group}_c0{1 + scene // 6}.avi"
        Path("clips", film(label, scene, 0)).rename(f"clips/{name}")
        groups[name] = group

    rows, _ = updated()

    roles = {
        (groups[clip], *(role for name, role in row.items() if name.startswith("split")))
        for clip, row in rows.items()
    }
    assert len(roles) == 6


@pytest.mark.slow
@pytest.mark.parametrize(("scene", "expected"), [(2, "a_g02"), (0, "")])
def test_an_added_clip_joins_the_only_official_group_of_its_scene(scene, expected):
    for group in range(7):  # The first and the last share a scene.
        label = "ab"[group % 2]
        clip = Path("clips", film(label, group % 6, 2 * (group // 6)))
        clip.rename(f"clips/{label}/v_{label}_g0{group}_c01.avi")
    before, _ = updated()
    added = film("a", scene, 1)

    rows, _ = updated()

    assert before.items() < rows.items()
    assert rows[added]["group"] == expected


@pytest.mark.slow
@pytest.mark.parametrize("is_grey", [False, True])
@pytest.mark.parametrize("has_table", [False, True])
def test_clips_of_one_scene_stay_on_one_side(is_grey, has_table):
    scenes = recordings(is_grey)
    if has_table:
        TABLE.write_text("video,label\n" + "".join(f"{clip},{clip[0]}\n" for clip in scenes))

    rows, sentence = updated()

    assert_follow(rows, scenes)
    assert "6 recordings" in sentence


@pytest.mark.slow
def test_added_clips_join_their_scene_and_move_no_other():
    scenes = recordings()
    before, _ = updated()
    first = next(iter(scenes))
    shutil.copy(f"clips/{first}", "clips/a/0_copy.avi")
    scenes |= {"a/0_copy.avi": 0, film("b", 1, 3): 1, film("a", 9, 0): 9, film("a", 9, 1): 9}

    rows, _ = updated()

    assert_follow(rows, scenes)
    assert all(rows[clip] == row for clip, row in before.items())


@pytest.mark.slow
def test_one_fixed_camera_is_tested_with_a_caveat():
    for take in range(10):
        film("ab"[take % 2], 0, take, pan_px=0)

    rows, sentence = updated()

    assert {scene_of(row["group"]) for row in rows.values()} == {1}
    assert all([*row.values()].count("test") == 1 for row in rows.values())
    assert "only to that scene" in sentence


@pytest.mark.slow
def test_a_scene_in_both_the_train_and_the_test_folder_is_not_trained_on():
    for scene in range(4):
        film(f"train/{'ab'[scene % 2]}", scene, 0)
    film("test/a", 0, 1)
    film("test/b", 5, 0)

    updated()

    videos = list_videos("mine", STANZA).videos
    assert [video.label for video in videos if video.roles["split1"] == "withheld"] == ["a"]


def test_named_recordings_are_left_alone():
    for take in range(4):
        film(f"{'ab'[take % 2]}/day{take}", 0, take)

    rows, sentence = updated()

    assert ({row["group"] for row in rows.values()}, sentence) == (
        {f"day{n}" for n in range(4)},
        "",
    )


def remux(clip, copy):
    """Copy a clip's frames to a file with other bytes."""
    with av.open(f"clips/{clip}") as source, av.open(f"clips/{copy}", "w") as target:
        target.metadata["title"] = copy
        stream = target.add_stream_from_template(source.streams.video[0])
        for packet in (packet for packet in source.demux() if packet.size):
            packet.stream = stream
            target.mux(packet)


@pytest.mark.slow
@pytest.mark.parametrize("layout", ["one scene", "named groups", "own table"])
@pytest.mark.parametrize("is_later", [False, True])
def test_identical_clips_share_their_fold(layout, is_later):
    folders = ["ab"[n % 2] + f"/day{n}" * (layout == "named groups") for n in range(12)]
    clips = [film(folder, 0, take, pan_px=0) for take, folder in enumerate(folders)]
    if layout == "own table":
        TABLE.write_text("video,label\n" + "".join(f"{clip},{clip[0]}\n" for clip in clips))
    before = updated()[0] if is_later else {}
    copies = {f"{folders[2]}/{n}.avi": clips[0] for n in range(3)}
    for copy, clip in copies.items():
        shutil.copy(f"clips/{clip}", f"clips/{copy}")
    for copy, clip in {f"{folders[3]}/0.mp4": clips[1], f"{folders[7]}/z.avi": clips[5]}.items():
        remux(clip, copy)
        copies[copy] = clip
    if layout == "own table":
        TABLE.write_text(TABLE.read_text() + "".join(f"{clip},{clip[0]}\n" for clip in copies))

    rows, _ = updated()

    folds = {clip: [*row.values()].index("test") for clip, row in rows.items()}
    assert all(folds[copy] == folds[clip] for copy, clip in copies.items())
    assert all(rows[clip] == row for clip, row in before.items())


@pytest.mark.slow
@pytest.mark.parametrize(
    ("bars", "grey"),
    [
        *[([(0, 0), (109, 109)], grey) for grey in (0, 16, 255)],
        ([(40, 40), (0, 0)], 0),
        ([(20, 20), (50, 50)], 0),
        ([(0, 0), (0, 90)], 0),
    ],
)
def test_bars_do_not_make_scenes_alike(bars, grey):
    descriptors = []
    for scene in range(4):
        colours = np.random.default_rng(scene).integers(70, 190, (5, 3, 3), np.uint8)
        wall = cv2.resize(colours // 4 + 30 * scene + 50, (102, 180), interpolation=cv2.INTER_CUBIC)
        for image in (np.pad(wall, [*bars, (0, 0)], constant_values=grey), wall):
            write_film(Path("clip.mp4"), np.stack([image] * 4), fps=3)
            descriptors.append(describe_scene(Path("clip.mp4")))

    assert find_scenes(descriptors)[0] == [[0, 1], [2, 3], [4, 5], [6, 7]]


def test_copies_alone_make_no_test_set():
    for scene, label in enumerate("ab"):
        remux(film(label, scene, 0), f"{label}/copy.avi")

    with pytest.raises(DatasetError, match=r"a/copy\.avi"):
        update_annotations("mine", STANZA)

    assert not TABLE.exists()

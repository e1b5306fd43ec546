import json

import numpy as np
import pytest
from PIL import Image

from pipelines.io.command import filled
from pipelines.papers.figures import draw_motion
from pipelines.video.probed_files import ProbedFile, write_probed
from tests.commands import run_command

CONFIG = {
    "motion": {
        "rows": ["frames", "difference", "flow", "edges", "trajectories", "people"],
        "num_pictures": 2,
        "picture_px": 64,
        "max_frames": 30,
    },
    "frames": {"size": [48, 64]},
    "flow": {
        "tvl1": {"num_warps": 1, "outer_iterations": 1, "inner_iterations": 2, "num_scales": 2}
    },
    "raft": {},
    "edges": {"kind": "edges", "flow": "tvl1", "frame_gap": 2, "size": None},
    "max_height_px": None,
    "people": {"detector": "none"},
    "tracks": {"max_scales": 1},
}


def probed(name):
    size = (12.0, 96, 128, 24, 1, "0" * 64)
    return ProbedFile(name, f"{name}.avi", 0, 2.0, *size)


@pytest.fixture
def draw(tmp_path, make_video, monkeypatch):
    make_video(tmp_path / "set" / "good.avi", 24, (96, 128))
    make_video(tmp_path / "set" / "short.avi", 9, (96, 128))
    (tmp_path / "set" / "bad.avi").write_bytes(b"garbage" * 99)
    videos = [probed(f"set/{name}") for name in ("good", "short", "bad")]
    write_probed(tmp_path / "probed.parquet", videos, {})
    labels = []

    def spy(rows, columns, title, side):
        labels.extend([title, *(row.heading.replace("\n", " ") for row in rows)])
        return draw_grid(rows, columns, title, side)

    draw_grid = draw_motion.plotting.draw_grid
    monkeypatch.setattr(draw_motion.plotting, "draw_grid", spy)

    def command(video_id, motion=None, **changes):
        config = CONFIG | changes | {"motion": CONFIG["motion"] | (motion or {})}
        labels.clear()
        run_command(
            draw_motion,
            **config,
            root=tmp_path,
            videos=tmp_path / "probed.parquet",
            video_id=video_id,
            title=video_id,
            png=tmp_path / "out" / f"{video_id}.png",
            svg=tmp_path / "out" / f"{video_id}.svg",
        )
        sheet = Image.open(tmp_path / "out" / f"{video_id}.png")
        return sheet.width, sheet.text, labels

    return command


@pytest.fixture
def sheet(tmp_path, make_video):
    make_video(tmp_path / "set" / "a.avi", 40, (96, 128))

    def build(frames=None, num_pictures=2, max_frames=None, gap=5, **changes):
        video = ProbedFile("set/a", "set/a.avi", 0, 1.0, 12.0, 96, 128, 44, 1, "0" * 64)
        motion = CONFIG["motion"] | {"num_pictures": num_pictures, "max_frames": max_frames}
        config = CONFIG | {"motion": motion, "frames": CONFIG["frames"] | (frames or {})} | changes
        config["edges"] = CONFIG["edges"] | {"frame_gap": gap}
        files = {"root": tmp_path, "videos": "", "png": "", "svg": ""}
        told = {**config, **files, "title": "", "video_id": "set/a"}
        return draw_motion.Sheet(video, filled(draw_motion.DrawMotion, told))

    return build


def test_moments_count_what_the_file_holds(sheet):
    assert sheet(num_pictures=3).frame_indices == [5, 22, 38]
    assert sheet(num_pictures=3, max_frames=20).frame_indices == [5, 12, 18]
    assert sheet({"max_frames": 10}, max_frames=20).frame_indices == [5, 8]


def test_thinned_frames_are_those_of_the_file(sheet):
    thinned = sheet({"target_fps": 4.0}, num_pictures=1, gap=2)

    assert thinned.frame_indices == [2]
    stored = thinned.stored_frames((96, 128), {2})
    file_frame = sheet().stored_frames((96, 128), {6})[6]
    assert (stored[2] == file_frame).all()
    # Frames at their own size are converted with another filter.
    assert np.abs(thinned.frames[2].astype(int) - file_frame).mean() < 5


def test_high_videos_are_shrunk(sheet):
    assert sheet(max_height_px=48).frames[5].shape == (48, 64, 3)


def test_people_are_looked_for_until_the_tracks_end(sheet, monkeypatch):
    looks = []

    def build(people):
        def look(frame):
            looks.append(frame.shape)
            return np.array([[4, 2, 12, 40, 0.9]], np.float32)

        return look

    monkeypatch.setattr(draw_motion, "build_detector", build)
    found = sheet(max_frames=9, people={"detector": "hog", "every_frames": 1})

    assert found.frame_indices == [5, 7]
    assert len(found.boxes.boxes_of("set/a")) == 7 + 15 + 1
    assert len(looks) == 7 + 15 + 2


@pytest.mark.slow
def test_every_row_is_drawn(draw):
    width, texts, labels = draw("set/good")

    assert width > 2 * 64
    assert labels[0].startswith("set/good: 128x96 px, 24 frames")
    starts = ("Frames", "Motion maps, frame-difference, from 2 frames before", "Flow to")
    starts += ("Motion maps, edges of tvl1 flow", "Trajectories", "People")
    for label, start in zip(labels[1:], starts, strict=True):
        assert label.startswith(start)
        assert "missing" not in label
    assert json.loads(texts["frames"]) == [2, 22]
    assert texts["weights"] == ""
    assert json.loads(texts["people"])["detector"] == "none"
    assert json.loads(texts["stamp"])["module"] == "pipelines.papers.figures.draw_motion"


@pytest.mark.slow
def test_rows_that_need_absent_weights_say_so_and_nothing_takes_their_place(draw, tmp_path):
    weights = str(tmp_path / "absent.pth")
    edges = CONFIG["edges"] | {"flow": "raft"}

    rows, flow = {"rows": ["flow", "raft", "edges"]}, {"source": "raft"}
    _, texts, labels = draw("set/good", rows, flow=flow, raft={"weights": weights}, edges=edges)

    assert len(labels) == 4
    for label in labels[1:]:
        assert "missing" in label
        # Lines may end within the path.
        assert "absent.pthisnotafile" in label.replace(" ", "")
    assert texts["weights"] == ""

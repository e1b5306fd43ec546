import os
from pathlib import Path
from typing import Any

import numpy as np
import pytest

from pipelines.settings.datasets import DemoConfig, Difficulty
from pipelines.video.datasets import generate_demo
from pipelines.video.datasets.demo import ACTIONS, PlannedVideo, plan_videos, true_motions
from pipelines.video.datasets.generate_demo import render_video
from tests.commands import run_command

TINY = {
    "num_train_per_class": 1,
    "num_test_per_class": 0,
    "num_unlabelled": 2,
    "num_frames": 3,
    "height": 32,
    "width": 48,
    "seed": 4,
}


def generate(folder: Path, threads: int = 1, **changes: Any) -> Path:
    videos, annotations = folder / "videos", folder / "annotations.csv"
    values = {"demo": TINY | changes, "annotations": annotations, "threads": threads}
    run_command(generate_demo, videos=videos, **values)
    return videos


def contents(out: Path) -> dict[str, bytes]:
    return {str(p.relative_to(out)): p.read_bytes() for p in sorted(out.rglob("*.avi"))}


@pytest.mark.slow
def test_same_bytes_from_one_process_or_two(tmp_path):
    alone = contents(generate(tmp_path / "a"))

    assert alone == contents(generate(tmp_path / "b", threads=2))


@pytest.mark.slow
def test_finished_videos_are_kept_and_lost_ones_made_again(tmp_path):
    before = contents(generate(tmp_path))
    kept = tmp_path / "videos/unlabelled/u00001.avi"
    os.utime(kept, (1, 1))
    (tmp_path / "videos/unlabelled/u00002.avi").unlink()
    (tmp_path / "videos/rise/rise_g01_c01.avi").write_bytes(b"no video")
    generate(tmp_path)

    assert contents(tmp_path / "videos") == before
    assert kept.stat().st_mtime == 1


CLEAN = Difficulty(
    sprite_radius_px=(10.0, 10.0),
    active_fraction=(1.0, 1.0),
    num_distractors=(0, 0),
    pan_px_per_second=0.0,
    shake_px=0.0,
    zoom_per_second=0.0,
    background_contrast=0.0,
    noise_levels=0.0,
    blur_px=0.0,
)


def video(label: str, index: int = 0) -> PlannedVideo:
    return PlannedVideo(label, label, "g01", "train", (7, index), (7, 99))


def render(video, num_frames, height, width, difficulty):
    size = {"num_frames": num_frames, "height": height, "width": width}
    return render_video(video, DemoConfig(**size, difficulty=difficulty))


def sprite_centres(frames: np.ndarray) -> np.ndarray:
    """Centroid (x, y) of what differs from the plain background, per frame."""
    corner = frames[:, :1, :1].astype(int)
    inside = np.abs(frames.astype(int) - corner).sum(axis=3) > 30
    ys, xs = np.indices(inside.shape[1:])
    area = inside.sum(axis=(1, 2))
    return np.stack([(inside * xs).sum((1, 2)) / area, (inside * ys).sum((1, 2)) / area], 1)


@pytest.mark.parametrize(("label", "axis", "sign"), [("rise", 1, -1), ("fall", 1, 1)])
def test_rendered_sprite_moves_as_its_class_says(label, axis, sign):
    frames = render(video(label), 12, 120, 160, CLEAN)
    speed = np.diff(sprite_centres(frames), axis=0) * 25

    assert 30 < sign * speed[:, axis].mean() < 62
    assert abs(speed[:, 1 - axis]).mean() < 4


def test_same_video_same_pixels_and_other_seed_other_pixels():
    first = render(video("spin"), 3, 32, 48, Difficulty())

    assert first.shape == (3, 32, 48, 3)
    assert first.dtype == np.uint8
    np.testing.assert_array_equal(first, render(video("spin"), 3, 32, 48, Difficulty()))
    other = render(video("spin", index=1), 3, 32, 48, Difficulty())
    assert np.abs(first.astype(int) - other).mean() > 3


@pytest.mark.slow
@pytest.mark.parametrize("share", [0.0, 0.6, 1.0])
def test_a_share_of_the_sprites_has_the_looks_of_its_class(monkeypatch, share):
    families, sprite = [], generate_demo.draw_sprite(0, np.random.default_rng(0))
    monkeypatch.setattr(
        generate_demo, "draw_sprite", lambda family, rng: families.append(family) or sprite
    )
    config = DemoConfig(num_frames=2, height=16, width=16, difficulty=CLEAN, typical_looks=share)
    classes = np.arange(300) % len(ACTIONS)

    for number, index in enumerate(classes):
        render_video(PlannedVideo("v", ACTIONS[index], "", "train", (number,), (0,)), config)

    # A tenth of the other sprites looks typical by chance.
    assert np.mean(families == classes) == pytest.approx(share + (1 - share) / 10, abs=0.07)


def test_the_true_motions_are_those_that_are_rendered(monkeypatch):
    config = DemoConfig(
        num_train_per_class=1, num_test_per_class=1, num_unlabelled=20, num_frames=2
    )
    rendered = []
    monkeypatch.setattr(
        generate_demo, "_draw_sprites", lambda name, *_: rendered.append(name) or []
    )

    for video in plan_videos(config):
        render_video(video, config)

    assert rendered == [*true_motions(config).values()]
    assert set(rendered) > set(ACTIONS)

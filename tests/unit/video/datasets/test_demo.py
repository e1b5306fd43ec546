from pathlib import Path

import numpy as np
import pytest

from pipelines.labs.datasets import csv_adapter as annotations_adapter
from pipelines.settings.datasets import CsvOptions, DemoConfig, DemoOptions
from pipelines.video.datasets import generate_demo
from pipelines.video.datasets.demo import (
    ACTIONS,
    MOTIONS,
    NUM_TRAIN_GROUPS,
    SPEED_PX_PER_SECOND,
    Trajectory,
    draw_trajectory,
    list_videos,
    plan_videos,
)
from tests.commands import run_command


def plan(num_train, num_test, num_unlabelled, seed=0):
    counts = {"num_train_per_class": num_train, "num_test_per_class": num_test}
    return plan_videos(DemoConfig(**counts, num_unlabelled=num_unlabelled, seed=seed))


def test_what_is_planned_is_what_is_made(tmp_path):
    counts = {"num_train_per_class": 1, "num_test_per_class": 1, "num_unlabelled": 2}
    made = counts | {"num_frames": 2, "height": 16, "width": 16}
    options = DemoOptions(root=".", num_shards=1, demo_videos=DemoConfig(**made))
    annotations = tmp_path / "annotations.csv"
    run_command(generate_demo, demo=made, videos=tmp_path / "videos", annotations=annotations)

    planned = list_videos(Path(), options)

    table = CsvOptions(root=str(tmp_path / "videos"), annotations="../annotations.csv")
    listing = annotations_adapter.list_videos(tmp_path / "videos", table)
    assert (listing.videos, listing.problems) == (planned.videos, planned.problems)


def test_groups_hold_all_classes_one_scene_and_one_role():
    planned = [v for v in plan(8, 25, 3) if v.group]
    groups = {v.group for v in planned}

    assert len({v.group for v in planned if v.role == "train"}) == NUM_TRAIN_GROUPS
    for group in groups:
        members = [v for v in planned if v.group == group]
        assert {v.label for v in members} == set(ACTIONS)
        assert len({v.scene for v in members}) == 1
        assert len({v.role for v in members}) == 1
    assert len({v.scene for v in planned}) == len(groups)


def test_larger_plan_contains_the_smaller_one():
    assert set(plan(2, 3, 4, seed=5)) < set(plan(4, 5, 6, seed=5))


FPS = 25.0


def draw(name: str, seed: int = 0, active_fraction: float = 1.0) -> Trajectory:
    rng = np.random.default_rng(seed)
    return draw_trajectory(name, 40.0, 50, FPS, active_fraction, rng)


@pytest.mark.parametrize(
    ("name", "axis", "sign"), [("rise", "y", -1), ("fall", "y", 1), ("slide_h", "x", None)]
)
def test_translations_run_at_constant_speed_along_one_axis(name, axis, sign):
    path = draw(name)
    velocity = np.diff(getattr(path, axis)) * FPS

    np.testing.assert_allclose(velocity, velocity[0])
    assert SPEED_PX_PER_SECOND[0] <= abs(velocity[0]) <= SPEED_PX_PER_SECOND[1]
    assert sign is None or np.sign(velocity[0]) == sign
    np.testing.assert_array_equal(getattr(path, "y" if axis == "x" else "x"), 0)


@pytest.mark.parametrize("name", MOTIONS)
def test_sprite_rests_outside_the_active_window(name):
    path = draw(name, seed=3, active_fraction=0.4)
    pose = np.stack([path.x, path.y, path.rotation, path.radius])
    moving = np.abs(np.diff(pose)).sum(axis=0) > 1e-12

    assert moving.sum() <= 0.4 * 50 + 1
    assert moving.any() == (name != "static")

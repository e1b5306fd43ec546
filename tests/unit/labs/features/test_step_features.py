"""Two blocks on a still ground: one goes up and down, the other left and right."""

import av
import numpy as np
import pytest

from pipelines.io.errors import DatasetError
from pipelines.labs.features.step_features import absent_steps, read_step_features
from pipelines.labs.features.step_settings import StepSettings
from pipelines.labs.tracks.crops import Box, read_crops, required_tracks

FPS, NUM_FRAMES = 10, 60


def corners(frame):
    swing = abs(frame % 10 - 5)
    return {"hopper": (20, 40 + swing), "walker": (110 + swing, 60)}


@pytest.fixture(scope="module")
def video(tmp_path_factory):
    path = tmp_path_factory.mktemp("day") / "day.avi"
    rng = np.random.default_rng(0)
    ground = rng.integers(0, 60, (120, 160, 3), np.uint8)
    block = rng.integers(130, 255, (4, 4, 1), np.uint8).repeat(3, 0).repeat(3, 1)
    with av.open(str(path), "w") as container:
        stream = container.add_stream("ffv1", rate=FPS)
        stream.cctx.height, stream.cctx.width, stream.cctx.pix_fmt = 120, 160, "yuv420p"
        for number in range(NUM_FRAMES):
            frame = ground.copy()
            for left, top in corners(number).values():
                frame[top : top + 12, left : left + 12] = block
            container.mux(stream.encode(av.VideoFrame.from_ndarray(frame, format="rgb24")))
        container.mux(stream.encode())
    return path


def tracks(folder, lost=(), scale=1):
    rows = [
        f"{frame},{name},{scale * x},{scale * y},{scale * (x + 12)},{scale * (y + 12)}"
        for frame in range(NUM_FRAMES)
        for name, (x, y) in corners(frame).items()
        if name == "walker" or frame not in lost
    ]
    (folder / "tracks.csv").write_text("\n".join(["frame,subject,left,top,right,bottom", *rows]))
    return folder / "tracks.csv"


def summary(video, *args, **options):
    return np.concatenate([*read_step_features(video, StepSettings(), *args, **options)], axis=1)


@pytest.mark.slow
def test_each_cut_shows_the_motion_of_its_animal(video, tmp_path):
    cuts = read_crops(tracks(tmp_path), video, "each")
    hopper, walker = summary(video, cuts)["motion"][..., :8].sum(axis=1)
    assert [cut.subject for cut in cuts] == ["hopper", "walker"]
    # Down and up, then right and left. The cuts move along, and the motion is seen all the same.
    assert hopper[[2, 6]].sum() > 3 * hopper[[0, 4]].sum()
    assert walker[[0, 4]].sum() > 3 * walker[[2, 6]].sum()


def test_short_gaps_in_tracks_are_bridged_and_long_ones_are_known(video, tmp_path):
    cuts = read_crops(tracks(tmp_path, lost={5, 6, 7, *range(30, 50)}), video, "each")
    hopper, walker = map(absent_steps, summary(video, cuts))
    assert np.flatnonzero(hopper).tolist() == [*range(15, 25)]
    assert not walker.any()


def test_one_cut_can_show_all_animals_or_one_cage(video, tmp_path):
    (cut,) = read_crops(tracks(tmp_path), video, "together")
    left, _, width, _ = cut.box(0)
    assert (cut.subject, left <= 20, left + width >= 127) == ("", True, True)

    (tmp_path / "boxes.csv").write_text("subject,left,top,right,bottom\nright cage,80,10,170,100\n")
    (cage,) = read_crops(tmp_path / "boxes.csv", video, "each")
    assert cage.box(10**6) == cage.covering(1, 2) == Box(80, 10, 80, 90)


@pytest.mark.parametrize("scale", [4, 1 / 160])
def test_tracks_of_another_picture_are_refused(video, tmp_path, scale):
    with pytest.raises(DatasetError, match="160 x 120"):
        read_crops(tracks(tmp_path, scale=scale), video, "each")


def test_a_model_of_tracked_animals_asks_for_tracks(video):
    assert required_tracks([video], "whole") == ({}, {})
    assert "day_boxes.csv" in required_tracks([video], "each")[1][video]


@pytest.mark.slow
def test_looks_are_seen_once_a_second_and_threads_change_nothing(video, monkeypatch):
    # The video repeats itself every second.
    monkeypatch.setattr("pipelines.labs.features.step_features.REUSE_INTERVALS", 1)
    seen = []

    def encoder(pictures):
        seen.append(len(pictures))
        return pictures[:, ::14, ::14].astype(np.float32)

    (alone,) = summary(video, encoder=encoder)
    # One blank picture tells the number of features.
    assert sum(seen) == 1 + NUM_FRAMES // FPS
    np.testing.assert_array_equal(summary(video, encoder=encoder, num_threads=3)[0], alone)
    np.testing.assert_array_equal(summary(video)["motion"][0], alone["motion"])
    # What changes is brighter than the whole picture, and the top row of places is still.
    whole, changing = alone["looks"].mean(axis=0).reshape(2, 3)
    assert (changing > whole).all()
    assert not alone["places"][:, :8].any()

"""What decides a vector of `builtin`, its halves, and its versions."""

import json
from fractions import Fraction

import av
import cv2
import numpy as np
import pandas as pd
import pyarrow as pa
import pytest

from pipelines import evaluate, load_model
from pipelines.features.descriptors.appearance import AppearanceEncoder, ImageEncoder
from pipelines.features.descriptors.fetch_encoder import download_weights, read_weights
from pipelines.features.descriptors.motion_grid import in_parts
from pipelines.features.descriptors.motion_volume import read_motion
from pipelines.features.encoders.builtin import DINOV2
from pipelines.io.arrays import unit
from pipelines.io.errors import ConfigError
from pipelines.io.file_identity import digest_of
from pipelines.io.parquet import write_table
from pipelines.labs.classifiers.linear_probe import pool_features
from pipelines.video import bars
from tests.searches import motion as run

pytestmark = pytest.mark.slow
FPS = 15


@pytest.fixture(scope="module")
def builtin():
    return load_model("builtin")


def texture(seed, height, width):
    coarse = np.random.default_rng(seed).integers(40, 255, (height // 8, width // 8, 3), np.uint8)
    return cv2.resize(coarse, (width, height), interpolation=cv2.INTER_CUBIC)


def scene(seed=0, step=(0, 2), start=(40, 50), num_frames=FPS):
    """Frames of a textured square that moves by `step` px a frame."""
    frames = np.repeat(texture(seed, 120, 160)[None], num_frames, axis=0)
    for index, frame in enumerate(frames):
        top, left = np.add(start, np.multiply(step, index))
        frame[top : top + 32, left : left + 32] = texture(99, 32, 32)
    return frames


def with_bars(frames, rows, columns, level=0):
    return np.pad(frames, ((0, 0), (rows, rows), (columns, columns), (0, 0)), constant_values=level)


def write(path, frames, ticks=None, end=None):
    """Write H.264 with frames at `ticks` of 1 / FPS s. The last one lasts until the tick `end`."""
    ticks = ticks or range(len(frames))
    path.parent.mkdir(parents=True, exist_ok=True)
    with av.open(str(path), "w") as video:
        stream = video.add_stream("libx264", FPS, options={"preset": "ultrafast", "crf": "15"})
        stream.cctx.height, stream.cctx.width = frames[0].shape[:2]
        packets = []
        for pixels, tick in zip(frames, ticks, strict=True):
            frame = av.VideoFrame.from_ndarray(pixels)
            frame.pts, frame.time_base = tick, Fraction(1, FPS)
            packets += stream.encode(frame)
        packets += stream.encode()
        packets[-1].duration = end - ticks[-1] if end else 1
        video.mux(packets)
    return path


def motion_of(builtin, frames):
    return builtin.description.half_of(builtin.embed(frames, fps=FPS), "motion")


def test_motion_tells_the_direction_wherever_it_is(builtin):
    rightward = motion_of(builtin, scene())

    elsewhere = motion_of(builtin, scene(seed=1, start=(75, 90)))
    for opposite in (scene()[::-1], scene()[:, :, ::-1]):
        assert rightward @ motion_of(builtin, opposite) < rightward @ elsewhere - 0.3


@pytest.mark.parametrize(("rows", "columns", "level"), [(0, 120, 0), (40, 0, 0), (30, 50, 255)])
def test_bars_are_cropped_in_clips_and_windows(builtin, tmp_path, rows, columns, level):
    plain = write(tmp_path / "plain.mp4", scene())
    barred = write(tmp_path / "barred.mp4", with_bars(scene(), rows, columns, level))
    other = write(tmp_path / "other.mp4", with_bars(scene(1, (2, 0)), rows, columns, level))

    for embed in (builtin.embed, lambda path: builtin.timeline(path, 1)[0].embedding):
        assert embed(barred) @ embed(plain) > max(0.85, embed(barred) @ embed(other))


@pytest.mark.parametrize("max_decoded_seconds", [60, 0])
def test_only_bars_that_last_are_cropped(tmp_path, monkeypatch, max_decoded_seconds):
    monkeypatch.setattr(bars, "MAX_DECODED_SECONDS", max_decoded_seconds)
    barred = with_bars(scene(), 0, 80)
    fade_in = write(tmp_path / "fade_in.mp4", [*0 * barred[:5], *barred])
    title = write(tmp_path / "title.mp4", [*barred, *[texture(0, 120, 320)] * 5])

    np.testing.assert_allclose(bars.content_region(fade_in), [[0, 1], [0.25, 0.75]], atol=0.015)
    np.testing.assert_array_equal(bars.content_region(title), [[0, 1], [0, 1]])


@pytest.mark.parametrize("level", [0, 235])
def test_plain_margins_that_an_animal_enters_are_kept(tmp_path, level):
    frames = with_bars(scene(step=(0, 0)), 0, 80, level)
    for index, frame in enumerate(frames):
        frame[50:60, 10 + 3 * index : 22 + 3 * index] = 100

    region = bars.content_region(write(tmp_path / "a.mp4", frames))

    np.testing.assert_array_equal(region, [[0, 1], [0, 1]])


def test_a_dark_compartment_is_kept(tmp_path):
    video = write(tmp_path / "a.mp4", with_bars(scene(), 0, 120)[:, :, 120:])

    np.testing.assert_array_equal(bars.content_region(video), [[0, 1], [0, 1]])


def test_a_faint_animal_in_a_dark_video_moves(builtin):
    frames = np.full((FPS, 480, 640, 3), 20, np.uint8)
    frames += np.repeat(texture(0, 480, 640)[None, ..., :1] // 100, 3, axis=3)
    for index, frame in enumerate(frames):
        cv2.ellipse(frame, (250 + 5 * index, 240), (40, 25), 0, 0, 360, (28, 28, 28), -1)

    vector = builtin.embed(frames, fps=FPS)

    assert np.linalg.norm(vector[slice(*builtin.description.halves["motion"])]) > 0.6


def test_a_slow_animal_has_a_direction_in_clips_and_windows(builtin, tmp_path):
    frames = np.repeat(160 + texture(0, 480, 640)[None] // 20, 17, axis=0)
    for index, frame in enumerate(frames):
        cv2.ellipse(frame, (300 + index, 240), (40, 25), 0, 0, 360, (40, 40, 40), -1)

    rightward = motion_of(builtin, frames)
    (row,) = builtin.timeline(write(tmp_path / "a.mp4", frames), 2)

    assert rightward @ builtin.description.half_of(row.embedding, "motion") > 0.9
    assert rightward @ motion_of(builtin, frames[::-1]) < 0.5


@pytest.mark.parametrize("frames", [np.zeros((4, 48, 64, 3), np.uint8), scene(step=(0, 0))])
def test_a_still_video_has_a_unit_vector_without_motion(builtin, frames):
    assert np.linalg.norm(builtin.embed(frames, fps=FPS)) == pytest.approx(1)
    assert not motion_of(builtin, frames).any()


def test_two_noisy_takes_of_a_still_scene_agree(builtin, tmp_path):
    still = scene(step=(0, 0))
    still[:, :50] = 128  # Noise causes flow where there is no texture.
    takes = (still + np.random.default_rng(0).normal(0, 2, (2, *still.shape))).clip(0, 255)

    vectors = builtin.embed([write(tmp_path / f"{n}.mp4", takes[n].astype("u1")) for n in (0, 1)])

    assert vectors[0] @ vectors[1] > 0.95


@pytest.mark.parametrize("later_ticks", [[], [30, 45]])
def test_rows_reach_the_end_of_a_final_still(builtin, tmp_path, later_ticks):
    frames = [*scene(), *[scene()[-1]] * len(later_ticks)]
    video = write(tmp_path / "a.mp4", frames, [*range(FPS), *later_ticks], end=4 * FPS)

    rows = builtin.timeline(video, 0.2)

    assert (len(rows), rows[-1].end) == (20, pytest.approx(4))
    first, last = (builtin.description.half_of(rows[n].embedding, "motion") for n in (0, -1))
    assert (first.any(), last.any()) == (True, False)


def test_a_window_has_the_motion_of_the_same_clip(builtin, tmp_path):
    clips = scene(), scene(step=(2, 0), start=(10, 110))
    rows = builtin.timeline(write(tmp_path / "a.mp4", np.concatenate(clips)), 1, 1)

    for row, clip in zip(rows, clips, strict=True):
        assert (
            builtin.description.half_of(row.embedding, "motion") @ motion_of(builtin, clip) > 0.95
        )


@pytest.fixture
def collection(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    write(tmp_path / "query.mp4", scene())
    write(tmp_path / "videos/same_motion.mp4", scene(seed=1) // 2)
    write(tmp_path / "videos/same_scene.mp4", scene(step=(0, -2), start=(40, 78)))
    write(tmp_path / "videos/still.mp4", scene(seed=2, step=(0, 0)) // 2)
    return sorted((tmp_path / "videos").iterdir())


def hits(options, query="query.mp4"):
    run(f"search {query} -o hits.csv {options}")
    return pd.read_csv("hits.csv").set_index("video")["similarity"]


def test_search_uses_one_half(collection):
    run("embed videos -o new.parquet")

    by_motion = hits("--in new.parquet --by motion")

    assert by_motion.index[0] == "videos/same_motion.mp4"
    assert by_motion["videos/still.mp4"] == 0
    assert hits("--in new.parquet --by appearance").index[0] == "videos/same_scene.mp4"
    assert hits("--in new.parquet --by motion", "videos/still.mp4").empty


def test_outputs_record_the_version_and_the_halves(collection, tmp_path):
    run("embed videos -o new.parquet")
    run("embed query.mp4 --every 1s -o arrays")

    record = json.loads((tmp_path / "arrays/features.json").read_text())
    cell = json.loads(pd.read_parquet("new.parquet")["_motion_model"][0])
    width = np.load("arrays/query.npy").shape[1]
    assert record["halves"] == {"motion": [0, 1376], "appearance": [1376, width]}
    assert record["settings"] == {"version": 2}
    assert all(cell[key] == record[key] for key in ("halves", "settings"))


def first_version(video):
    encoder = ImageEncoder("", "", 2, read_weights(download_weights(DINOV2), "int8"))
    statistics = pool_features(AppearanceEncoder(encoder).encode_file(video)[None], 4)[0]
    flow = in_parts(read_motion(video)[None])[..., :8].reshape(4, 2, 4, 3, 4, 4, 8)
    halves = np.sqrt(flow.sum(axis=(1, 3, 5))).ravel(), np.hstack([*map(unit, statistics)])
    return unit(np.hstack([*map(unit, halves)]))


def test_a_table_of_the_first_version_is_searched_but_never_mixed(collection, tmp_path):
    vectors, query = (
        np.stack([*map(first_version, collection)]),
        first_version(tmp_path / "query.mp4"),
    )
    names = [f"videos/{path.name}" for path in collection]
    rows = pd.DataFrame({"video_id": names, "video": names, "embedding": vectors.tolist()})
    rows = rows.assign(start=np.nan, end=np.nan, predicted="", probabilities=[[1.0]] * 3)
    stamp = {"model": digest_of(b"builtin"), "classes": '[""]', "folder": tmp_path.as_posix()}
    write_table(tmp_path / "old.parquet", rows, pa.Schema.from_pandas(rows), stamp)
    run("embed videos -o new.parquet")

    np.testing.assert_allclose(hits("--in old.parquet")[names], vectors @ query, atol=1e-5)
    by_motion = [unit(vector[:512]) @ unit(query[:512]) for vector in vectors]
    np.testing.assert_allclose(hits("--in old.parquet --by motion")[names], by_motion, atol=1e-5)
    for command in (
        "search query.mp4 --in old.parquet --in new.parquet",
        "search query.mp4 --in new.parquet --in old.parquet",
        "embed query.mp4 -o old.parquet",
    ):
        with pytest.raises(ConfigError, match=r"old\.parquet.*version"):
            run(command)


def test_evaluate_scores_a_half_beside_the_whole(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for seed in range(4):
        for label, step in (("left", -2), ("right", 2)):
            frames = scene(seed + 4 * (step > 0), (0, step), (10 + 20 * seed, 60), 8)
            write(tmp_path / f"clips/{label}/group{seed}/{label}{seed}.mp4", frames)
    run("embed clips -o new.parquet")

    of_model, of_table = (evaluate(x, "clips", by="motion") for x in ("builtin", "new.parquet"))

    assert [*of_model.scores.index] == ["builtin:motion", "builtin"]
    assert [*of_table.scores.index] == ["new.parquet:motion", "new.parquet"]
    by_appearance = evaluate("builtin", "clips", by="appearance")
    assert of_model.accuracy == of_table.accuracy > by_appearance.accuracy
    (tmp_path / "clips/left/group0/left0.mp4").rename("clips/left/group0/renamed.mp4")
    pd.concat([pd.read_parquet("new.parquet")] * 2).to_parquet("new.parquet")
    assert evaluate("new.parquet", "clips", by="motion").accuracy == of_table.accuracy


def test_only_builtin_has_halves(collection, folder):
    for command in (f"search {folder} query.mp4 --in new.parquet", f"evaluate {folder} videos"):
        run(f"embed {folder} videos -o new.parquet")
        with pytest.raises(ConfigError, match=r"--by.*halves"):
            run(f"{command} --by motion")

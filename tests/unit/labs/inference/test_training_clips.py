"""Which clips `evaluate` takes for a model's training clips."""

from pathlib import Path
from types import SimpleNamespace

import pytest
from msgspec.structs import replace

from pipelines import evaluate
from pipelines.labs.inference.model_folder import write_model
from pipelines.labs.inference.training_clips import clip_digests, with_frame_digests
from pipelines.video.decoding import VideoReader
from tests.films import copy_packets, greys, write_film, write_moving_square
from tests.unit.labs.datasets.test_withheld_clips import write_take
from tests.unit.labs.inference.conftest import build_model, build_parts

TRAINED = [Path("train/moving.mp4"), Path("train/still.mp4")]


@pytest.fixture(autouse=True)
def checksums(tmp_path, monkeypatch):
    """Write training clips, their remuxed copies, and new clips of the same camera."""
    monkeypatch.chdir(tmp_path)
    write_moving_square(TRAINED[0], range(12), range(12))
    write_film(TRAINED[1], greys(12, step=0))
    write_moving_square(Path("clips/kick/later.mp4"), range(12), range(1, 13))
    write_film(Path("clips/kick/still_too.mp4"), greys(14, step=0))
    for path in TRAINED:
        copy_packets(path, Path(f"clips/kick/{path.stem}.mov"), 0)
    return tuple(sorted(digests[0] for digests in clip_digests(TRAINED)))


def left_out(model, clips="clips"):
    table = evaluate(model, clips).predictions
    return {Path(video).stem for video in table["video"][table["trained_on"]]}


@pytest.mark.slow
def test_an_export_records_the_frames_of_unchanged_clips(checksums):
    model = build_model()
    config = replace(model.config, training_digests=checksums)
    run = SimpleNamespace(root=Path(), fitted_on=[SimpleNamespace(path=path) for path in TRAINED])

    model.config = with_frame_digests(config, [run])
    assert left_out(model) == {"moving", "still"}

    TRAINED[1].unlink()
    TRAINED[0].write_bytes(Path("clips/kick/later.mp4").read_bytes())
    assert with_frame_digests(config, [run]) == config


@pytest.mark.slow
def test_converted_copies_are_found_in_the_project_of_a_model(checksums, monkeypatch):
    write_take("kick/repeated.avi", 0, drift_px=7)
    for name, seed in (("take", 0), ("added", 1)):  # The second was added after the training.
        with VideoReader(write_take(f"../train/{name}.avi", seed), 48, 20) as frames:
            write_film(Path(f"clips/kick/{name}.mp4"), [*frames], "libx264", 20)
    config, arrays = build_parts()
    digests = (*checksums, clip_digests([Path("train/take.avi")])[0][0])
    write_model(Path("results/train_model"), replace(config, training_digests=digests), arrays, "")
    Path("train.yaml").write_text("datasets: {train: {root: train}}")

    # The clip `later` has all frames of `moving` but the first.
    assert left_out("results/train_model") == {"moving", "later", "still", "take"}

    monkeypatch.chdir("clips")
    files = {*Path().rglob("*")}
    assert left_out("../results/train_model", ".") == {"moving", "later", "still", "take"}
    assert {*Path().rglob("*")} == files

    Path("../train").rename("../gone")
    assert not left_out("../results/train_model", ".")

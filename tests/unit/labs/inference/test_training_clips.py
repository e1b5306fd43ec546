"""Which clips `evaluate` takes for a model's training clips."""

from pathlib import Path
from types import SimpleNamespace

import numpy as np
import pytest
from msgspec.structs import replace

from pipelines import Model, evaluate
from pipelines.labs.classifiers.feature_classifier import TrainingVideos
from pipelines.labs.classifiers.methods import fit
from pipelines.labs.features.motion_volume import motion_volume, open_motion, usual_fps
from pipelines.labs.inference.members import MotionConfig
from pipelines.labs.inference.model import ModelConfig
from pipelines.labs.inference.training_clips import clip_digests, with_frame_digests
from tests.films import copy_packets, greys, write_film, write_moving_square
from tests.unit.labs.inference.conftest import build_model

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


def left_out(model):
    table = evaluate(model, "clips").predictions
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
def test_a_motion_classifier_needs_no_digests_of_frames(checksums):
    member, volumes = MotionConfig("motion_similarity"), []
    for path in TRAINED:
        with open_motion(path, member.frame_size, None) as reader:
            volumes.append(motion_volume(reader, usual_fps(reader.fps)))
    videos = TrainingVideos(np.stack(volumes), np.arange(2), ["a", "b"], 2, 0)
    arrays = {f"0.{name}": array for name, array in fit(member.method, videos).arrays().items()}
    config = ModelConfig(("kick", "rest"), 1.0, (member,), training_digests=checksums)

    assert left_out(Model(config, arrays)) == {"moving"}

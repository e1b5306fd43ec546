import numpy as np
import pytest

from pipelines.labs.annotations.timed_events import NOTHING, Event
from pipelines.labs.events.fit_detector import learn
from pipelines.labs.events.novelty import flicker
from pipelines.labs.events.training_recordings import AnnotatedRecording
from pipelines.labs.features.step_features import read_step_features
from pipelines.labs.features.step_settings import StepSettings
from pipelines.labs.inference.event_member import VALIDATION, EventsConfig
from pipelines.labs.inference.model import ModelConfig
from pipelines.labs.inference.model_folder import write_model
from tests.systems.test_own_videos import write_video


@pytest.fixture(scope="session")
def models(tmp_path_factory):
    """A folder with a detector of the class jump for each crop mode."""
    folder, recordings = tmp_path_factory.mktemp("models"), []
    for start in (2, 5):
        write_video(video := folder / f"{start}.avi", 12, (start, start + 4))
        (features,) = np.concatenate([*read_step_features(video, StepSettings())], axis=1)
        events = [Event(start, start + 4, "jump")]
        recordings.append(AnnotatedRecording(features, str(start), events, [(0, 12)]))
    detector = learn(recordings)
    detector.min_side_px, detector.max_flicker = 60, flicker([features])
    arrays = {f"0.{name}": array for name, array in detector.arrays().items()}
    arrays[f"0.{VALIDATION}"] = np.frombuffer(b"{}", np.uint8)
    for mode in ("whole", "each"):
        config = ModelConfig(("jump", NOTHING), 4, (EventsConfig(cutting=mode),))
        write_model(folder / mode, config, arrays, "")
    return folder


@pytest.fixture
def model(models, tmp_path, monkeypatch):
    """The detector, in a folder where new/a.avi has an event from 2 to 6 s and new/b.avi none."""
    monkeypatch.chdir(tmp_path)
    write_video(tmp_path / "new/a.avi", 8, (2, 6))
    write_video(tmp_path / "new/b.avi", 4, (0, 0))
    return models / "whole"

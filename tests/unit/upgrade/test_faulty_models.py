"""Only a detector whose re-scorer missed the beginning of events, and votes, is faulty."""

import msgspec
import numpy as np
import pytest

from pipelines.labs.annotations.timed_events import Event
from pipelines.labs.observations.compare_observers import Pair
from pipelines.labs.observations.validation import Validation
from pipelines.upgrade.faulty_models import find_fault, read_fault


def validation(**num_events):
    """The array for one recording of each extension."""
    pairs = [
        Pair([Event(1, 2, "jump")] * count, [], [(0, 9)], video=f"day.{extension}")
        for extension, count in num_events.items()
    ]
    return np.frombuffer(msgspec.json.encode(Validation(pairs)), np.uint8)


FAULTY = {
    "0.names.sharpness": np.ones(1),
    "0.tier": np.array([0, 1, 1]),
    "0.shares": np.ones(2),
    "0.validation": validation(mp4=1, MTS=1),
}


def test_the_reason_names_a_stream():
    assert "day.MTS" in find_fault(FAULTY)


@pytest.mark.parametrize(
    "changes",
    [
        {"0.exact_seeks": np.array([True])},
        {"0.validation": validation(mp4=1)},
        {"0.validation": validation(mp4=1, MTS=0)},
        {"0.validation": np.frombuffer(b"{}", np.uint8)},
        {"0.validation": None},
        {"0.names.sharpness": None},
        {"0.tier": np.array([0, 1, 2])},
        {"0.shares": np.array([1.0, 0.0])},
    ],
)
def test_other_detectors_are_sound(changes):
    arrays = {name: array for name, array in (FAULTY | changes).items() if array is not None}
    assert not find_fault(arrays)


def test_a_missing_or_damaged_model_has_no_known_fault(tmp_path):
    assert not read_fault(tmp_path / "missing")
    (tmp_path / "config.json").write_text("{")
    (tmp_path / "model.safetensors").write_text("damaged")
    assert not read_fault(tmp_path)

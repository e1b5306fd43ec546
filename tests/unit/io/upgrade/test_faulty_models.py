"""Only a detector whose re-scorer missed the beginning of events, and votes, is faulty."""

import msgspec
import numpy as np
import pytest
import safetensors.numpy

from pipelines.io.upgrade.faulty_models import find_fault
from pipelines.io.upgrade.wrong_results import FinishedJob, explain_wrong_result
from pipelines.labs.annotations.timed_events import Event
from pipelines.labs.events import tested_recordings
from pipelines.labs.events.tested_store import read_validation, write_tested

RESCORED = {"names.sharpness": np.ones(1), "tier": np.array([0, 1, 1]), "shares": np.ones(2)}
MIXED = {"a.mp4": 1, "b.MTS": 1}


@pytest.mark.parametrize(
    ("num_events", "changes", "is_faulty"),
    [
        (MIXED, {}, True),
        ({"a.mp4": 1}, {}, False),
        ({"a.mp4": 1, "b.MTS": 0}, {}, False),
        (MIXED, {"exact_seeks": np.array([True])}, False),
        (MIXED, {"names.sharpness": None}, False),
        (MIXED, {"tier": np.array([0, 1, 2])}, False),
        (MIXED, {"shares": np.array([1.0, 0.0])}, False),
    ],
)
def test_a_refused_model_has_an_outdated_training(tmp_path, num_events, changes, is_faulty):
    arrays = {name: array for name, array in (RESCORED | changes).items() if array is not None}
    tested, weights = tmp_path / "tested.parquet", tmp_path / "model.safetensors"
    recordings = [
        tested_recordings.Tested(video, 9, video, [Event(1, 2, "jump")] * count, [(0, 9)], [])
        for video, count in num_events.items()
    ]
    write_tested(tested, recordings, {"num_answers": "0"})
    safetensors.numpy.save_file(arrays, weights)
    arrays["validation"] = np.frombuffer(msgspec.json.encode(read_validation(tested)), np.uint8)

    fault = find_fault({f"0.{name}": array for name, array in arrays.items()})

    assert bool(fault) == is_faulty
    assert explain_wrong_result("learn_events", FinishedJob([tested, weights], dict)) == fault

"""Time that was not labelled for a class is neither a negative example nor a false positive."""

import numpy as np
import pytest

from pipelines.labs.datasets.recordings import Recording
from pipelines.labs.events import learn_events, smoothing, tested_recordings, tested_store
from pipelines.labs.events.calibration import fit_calibration
from pipelines.labs.events.decoding import DetectedEvent
from pipelines.labs.events.fit_detector import learn
from pipelines.labs.events.targets import exclusive_tiers, per_step_targets
from pipelines.labs.features.step_settings import STEP_SECONDS
from pipelines.labs.observations.metrics import agreement
from pipelines.labs.web_pages.build_recording_page import budgets
from tests.unit.labs.events.test_fit_detector import FEED, NUM_STEPS, OTHER, recording, steps_of

CLASSES, WHOLE = ["feed", "other"], [(0.0, NUM_STEPS * STEP_SECONDS)]
DETECTED = [DetectedEvent(*event[:3], 0.9) for event in (FEED, OTHER)]


def day(seed, *events):
    """Both behaviours occur, but only those of `events` are labelled."""
    unobserved = {event.label: WHOLE for event in (FEED, OTHER) if event not in events}
    columns = [*range(100, 200)], [*range(200, 300)]
    return recording(seed, *columns, events)._replace(unobserved=unobserved)


def test_the_targets_of_an_unobserved_class_are_unknown():
    targets = per_step_targets(day(0, FEED), CLASSES, np.zeros(2))
    assert np.isnan(targets[:, 1]).all()
    assert (targets[steps_of(OTHER), 0] == 0).all()


@pytest.mark.slow
@pytest.mark.parametrize("last", [(FEED, OTHER), (OTHER,)])
def test_a_class_that_one_recording_labels_is_detected(last):
    detector = learn([*(day(seed, FEED) for seed in range(5)), day(5, *last)])
    assert [event.label for event in detector.find(day(9).features)] == CLASSES


def test_classes_that_were_never_labelled_together_may_overlap():
    assert exclusive_tiers([day(0, FEED), day(1, OTHER)], CLASSES) == [[0], [1]]
    assert exclusive_tiers([day(0, FEED), day(1, FEED, OTHER)], CLASSES) == [[0, 1]]


@pytest.mark.parametrize("gap", [0, 3])
def test_decoding_is_tuned_without_detections_of_an_unobserved_class(gap):
    scores = np.zeros((NUM_STEPS, 2), np.float32)
    scores[steps_of(OTHER), 1] = 1

    def num_detected(unobserved):
        truth = smoothing.Truth([], WHOLE, STEP_SECONDS, unobserved)
        return smoothing.count_agreement(scores, CLASSES, gap, truth, False)[:, 4].max()

    assert (num_detected({"feed": WHOLE}), num_detected({"other": WHOLE})) == (1, 0)


def test_calibration_ignores_detections_of_an_unobserved_class():
    days = [day(0, FEED)]
    assert fit_calibration(days, [DETECTED]) == fit_calibration(days, [DETECTED[:1]])


def test_the_report_counts_each_class_in_its_own_time(tmp_path):
    days = [day(0, FEED), day(1, FEED, OTHER)]
    read = [(Recording(one.group, "", (), ()), {"": one}) for one in days]
    path = tmp_path / "tested.parquet"
    tested_store.write_tested(path, learn_events._tested(read, iter([DETECTED] * 2)), {})
    tested = tested_store.read_tested(path)

    assert agreement(tested_recordings.tallies_of(tested)).precision.value == 100
    assert [row["detected"]["percent"] for row in budgets(tested, CLASSES)] == [20, 20]

import pytest

from pipelines.labs.datasets.recordings import Recording
from pipelines.plan.legacy_recordings import earlier_forms

TABLE = Recording("a.mp4", "a", (), ((0, 80),), True, observed=(("", 0, 80),))
FERAL = Recording("a.mp4", "a", (), ((0.0, None),), True)


@pytest.mark.parametrize(("num_frames", "forms"), [(80, [TABLE, FERAL]), (100, [TABLE]), (60, [])])
def test_a_detector_stays_finished_only_if_its_labels_were_read_correctly(num_frames, forms):
    today = Recording("a.mp4", "a", (), TABLE.marked, True, observed=TABLE.observed, num_labels=80)
    assert [*earlier_forms([today], [num_frames])] == [[form] for form in forms]

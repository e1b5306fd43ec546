import msgspec
import numpy as np
import pytest

from pipelines.labs.annotations.timed_events import Event
from pipelines.labs.observations.metrics import agreement, by_group, matches, tally

TRUE = [Event(0, 2, "hop"), Event(4, 6, "run")]


def counted(found):
    return tally(TRUE, found, ["hop", "run"], [(0, 10)])


def test_events_are_right_by_class_and_time():
    found = agreement([counted([Event(0, 2, "hop"), Event(4, 6, "hop"), Event(8, 9, "run")])])

    assert found.recall.value == 50
    assert found.event_f1.value == pytest.approx(100 * 2 * 1 / (2 + 3))
    assert found.time_f1.value == pytest.approx(100 * 2 * 2 / (4 + 5))
    assert found.false_positive_rate.value == pytest.approx(100 / 6)
    # Of others one recording says nothing.
    assert found.recall[1:] == (0, 100)


def test_few_recordings_say_little_about_others():
    """Half of the events in one, all in the other: as Student's t interval of the two shares."""
    both = [counted([Event(0, 2, "hop")]), counted(TRUE)]

    few, many = (agreement(both * times).recall for times in (1, 50))

    assert few.value == many.value == 75
    assert few.low < 5
    assert few.high > 99
    spread = 1.984 * np.std([50, 100] * 50, ddof=1) / 10
    assert many[1:] == pytest.approx((75 - spread, 75 + spread), abs=2)


@pytest.mark.parametrize(("time", "num"), [(5.0, 1), (5.4, 1), (5.6, 0)])
def test_point_events_match_within_half_a_second(time, num):
    assert len(matches([Event(5, 5, "hop")], [Event(time, time, "hop")])) == num


def test_recordings_of_one_animal_are_not_independent():
    parts = [counted(TRUE), counted(TRUE), counted([])] * 4
    one, two = (agreement(by_group(parts, names)).recall for names in ("a" * 12, "a" * 6 + "b" * 6))
    assert one == pytest.approx((200 / 3, 0, 100))
    assert two.high - two.low > 90


def test_recordings_that_agree_by_chance_prove_nothing():
    """Three recordings with one of two events found each."""
    measured = agreement([counted([Event(0, 2, "hop"), Event(8, 9, "run")])] * 3)

    assert measured.recall.value == measured.precision.value == 50
    assert measured.recall.low < 15
    assert measured.recall.high > 85


def test_scores_can_be_stored_with_fewer_detections_than_events():
    measured = agreement([counted([Event(0, 2, "hop")])] * 3)

    assert msgspec.json.decode(msgspec.json.encode(measured), type=type(measured)) == measured

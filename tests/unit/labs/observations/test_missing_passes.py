"""A missing tier or file of a behaviour is not its absence, and doubtful labels get a warning."""

from pathlib import Path

import pytest

from tests.films import greys, write_film
from tests.unit.labs.observations.test_observed_time import budget, kappas

pytestmark = pytest.mark.usefixtures("usual_answers", "two_days")

TIMES = {"groom": "1,3", "rear": "4,6"}


@pytest.fixture
def two_days(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(
        "pipelines.labs.web_pages.recording_timelines.still_within", lambda *_: None
    )
    Path("lab").mkdir()
    for day in ("day1", "day2"):
        write_film(Path(f"lab/{day}.avi"), greys(100), fps=10)


def write(name, text):
    path = Path("lab", name)
    path.parent.mkdir(exist_ok=True)
    path.write_text(text)


def tier(name, text=None, participant=""):
    """A tier with an annotation from 1 to 3 s, or without any if there is no text."""
    annotation = (
        f'<ANNOTATION><ALIGNABLE_ANNOTATION ANNOTATION_ID="{name}" TIME_SLOT_REF1="a" '
        f'TIME_SLOT_REF2="b"><ANNOTATION_VALUE>{text}</ANNOTATION_VALUE></ALIGNABLE_ANNOTATION>'
        "</ANNOTATION>"
    )
    about = f'TIER_ID="{name}" PARTICIPANT="{participant}" LINGUISTIC_TYPE_REF="default-lt"'
    return f"<TIER {about}>{'' if text is None else annotation}</TIER>"


def eaf(name, *tiers):
    slots = '<TIME_SLOT TIME_SLOT_ID="a" TIME_VALUE="1000"/>'
    slots += '<TIME_SLOT TIME_SLOT_ID="b" TIME_VALUE="3000"/>'
    body = f"<TIME_ORDER>{slots}</TIME_ORDER>{tier('default')}{''.join(tiers)}"
    write(f"{name}.eaf", f"<ANNOTATION_DOCUMENT>{body}</ANNOTATION_DOCUMENT>")


def counts():
    return {row: events for row, (events,) in budget("lab", columns=["events"]).items()}


@pytest.mark.slow
@pytest.mark.parametrize("name", ["{label}/{day}.csv", "{label}/{day}_events.txt"])
def test_a_recording_without_the_file_of_a_pass_is_not_labelled_for_it(name):
    for day, label in (("day1", "groom"), ("day1", "rear"), ("day2", "groom")):
        write(name.format(day=day, label=label), f"start,end,label\n{TIMES[label]},{label}\n")

    assert counts() == {"day1 groom": 1, "day1 rear": 1, "day2 groom": 1}


def test_a_file_outside_the_passes_gives_no_zero_either():
    for name, label in (("groom/day1", "groom"), ("rear/day1", "rear"), ("late/day2", "groom")):
        write(f"{name}.csv", f"start,end,label\n{TIMES[label]},{label}\n")

    assert "day2 rear" not in counts()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("tiers", "barks"),
    [
        ([tier("posture", "sit")], None),
        ([tier("posture", "sit"), tier("calls")], 0),
        ([tier("behaviour", "sit")], 0),  # another template, which may have all classes in one tier
    ],
)
def test_only_a_missing_tier_is_not_labelled(tiers, barks):
    eaf("day1", tier("posture", "sit"), tier("calls", "bark"))
    eaf("day2", *tiers)

    assert counts().get("day2 bark") == barks


def test_a_participant_may_be_part_of_the_name_of_a_missing_tier(caplog):
    postures = [tier(f"posture@{name}", "sit", name) for name in ("Rex", "Luna")]
    eaf("day1", *postures, tier("calls@Rex", "bark", "Rex"))
    eaf("day2", *postures)

    assert {row for row in counts() if "day2" in row} == {"day2 Rex sit", "day2 Luna sit"}
    assert "one class" not in caplog.text


def test_an_observer_without_a_tier_does_not_disagree():
    eaf("anna/day1", tier("posture", "sit"), tier("calls", "bark"))
    eaf("ben/day1", tier("posture", "sit"))

    assert {*kappas("lab/anna", "lab/ben", "--videos", "lab/day1.avi").values()} == {1}


def test_a_participant_is_labelled_only_for_its_own_class_tiers():
    rex = tier("groom (Rex)", "", "Rex"), tier("rear (Rex)", "", "Rex")
    eaf("day1", *rex, tier("groom (Luna)", None, "Luna"))

    assert counts() == {"day1 Rex groom": 1, "day1 Rex rear": 1, "day1 Luna groom": 0}


def test_tiers_that_may_be_animals_stay_apart_with_a_warning(caplog):
    eaf("day1", tier("Mother", "groom"), tier("Infant", "groom"))

    assert counts() == {"day1 Infant groom": 1, "day1 Mother groom": 1}
    assert "participants" in caplog.text


@pytest.mark.slow
@pytest.mark.parametrize(
    ("first", "background", "warning"),
    [(0, "", ""), (0, "NA", "NA in label is background"), (1, "", "frames count from 0")],
)
def test_labels_by_frame_that_may_mean_something_else(caplog, first, background, warning):
    rows = [f"{first + n},{'groom' if 10 <= n < 30 else background}" for n in range(100)]
    write("day1_labels.csv", "\n".join(["frame,label", *rows]))

    assert counts() == {"day1 groom": 1}
    assert warning in caplog.text if warning else "day1_labels" not in caplog.text

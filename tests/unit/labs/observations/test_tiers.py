"""ELAN's tiers give the same classes in budgets, agreement and training."""

from collections import Counter
from pathlib import Path

import pytest

from pipelines.cli.main import build_parser, main
from pipelines.cli.train import read_dataset_options, write_settings
from pipelines.io.errors import ConfigError, DatasetError
from pipelines.labs.datasets.csv_adapter import annotated_recordings
from pipelines.labs.events.decoding import DetectedEvent
from pipelines.labs.events.detections import Detections, Searched
from pipelines.labs.events.event_exports import write_events
from pipelines.labs.labelling.playlist import open_annotations
from pipelines.settings.datasets import CsvOptions
from tests.annotation_files import write_eaf
from tests.unit.labs.observations.test_missing_passes import two_days  # noqa: F401
from tests.unit.labs.observations.test_observed_time import budget, kappas

pytestmark = pytest.mark.usefixtures("usual_answers", "two_days")

EARLY, LATE = [(0, 5, "moving")], [(5, 10, "moving")]
DAY1 = [("lab/day1.avi", 0)]


def bouts(*texts):
    return [(2 * number + 1, 2 * number + 2, text) for number, text in enumerate(texts)]


def counts(*tiers):
    """Return a budget's counts, after checking that training has the same events."""
    rows = budget("lab", *(["--tiers", *tiers] if tiers else []), columns=["events"])
    counted = {row: events for row, (events,) in rows.items()}
    assert Counter(counted) == Counter(
        " ".join(filter(None, [one.video_id, event.subject, event.label]))
        for one in annotated_recordings(CsvOptions(root="lab", tiers=tiers))
        for event in one.events
    )
    return counted


def test_only_ambiguous_texts_keep_their_tier_and_in_all_files():
    write_eaf("lab/day1.eaf", {"hand": bouts("1", "wave"), "foot": []})
    write_eaf("lab/day2.eaf", {"foot": bouts("1")})

    assert counts() == {"day1 hand 1": 1, "day1 wave": 1, "day1 foot 1": 0, "day2 foot 1": 1}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("names", "expected"),
    [
        (["child@A", "mother@B"], {"A moving": 1, "B moving": 1}),
        (["Arm@A", "Leg@A"], {"A Arm moving": 1, "A Leg moving": 1}),
        (["@A", "Leg@A"], {"A moving": 1, "A Leg moving": 1}),
        (["behaviour 1", "behaviour 2"], {"moving": 2}),
        (["hand:", "foot:"], {"hand moving": 1, "foot moving": 1}),
        (["hand", "comments"], {"moving": 1, "comments moving": 1}),
    ],
)
def test_two_tiers_with_one_text(names, expected):
    write_eaf("lab/day1.eaf", {names[0]: EARLY, names[1]: LATE})
    assert counts() == {f"day1 {name}": count for name, count in expected.items()}


@pytest.mark.slow
@pytest.mark.parametrize("name", ["{}_{}", "{1}_{0}", "{}{}", "{1}{0}", "{} ({})"])
@pytest.mark.parametrize("participants", ["AB", "12", ["MA", "CHI"]])
def test_a_participant_is_removed_from_a_tiers_name_once(name, participants):
    tiers = {
        f"{name.format(part, participant)}|{participant}": EARLY
        for participant in participants
        for part in ("HAND", "AREA")
    }
    write_eaf("lab/day1.eaf", tiers)

    assert counts() == {
        f"day1 {who} {part} moving": 1 for who in participants for part in ("HAND", "AREA")
    }
    assert counts("HAND") == {f"day1 {who} moving": 1 for who in participants}


def test_dependent_tiers_have_the_participant_of_their_ancestor():
    tiers = {"speed": bouts("fast"), "gait": bouts("trot"), "male|male": bouts("move")}
    write_eaf("lab/day1.eaf", tiers, parents={"speed": "gait", "gait": "male"})

    assert counts() == {"day1 male move": 1, "day1 male trot": 1, "day1 male fast": 1}


@pytest.mark.slow
@pytest.mark.parametrize(("other", "kappa"), [(LATE, -1), ([], 0)])
def test_observers_who_swap_hand_and_foot_disagree(other, kappa):
    write_eaf("a.eaf", {"hand": EARLY, "foot": other, "head": LATE}, DAY1)
    write_eaf("b.eaf", {"hand": other, "foot": EARLY, "head": LATE}, DAY1)

    assert kappas("a.eaf", "b.eaf")["hand moving"] == kappa
    assert kappas("a.eaf", "b.eaf", "--tiers", "hand")["moving"] == kappa


def test_one_file_may_have_the_tiers_of_two_observers():
    write_eaf(
        "a.eaf", {"hand_R1": EARLY, "foot_R1": LATE, "hand_R2": EARLY, "foot_R2": EARLY}, DAY1
    )

    scores = kappas("a.eaf", "--first-tiers", "*_R1", "--second-tiers", "*_R2")
    assert (scores["hand moving"], scores["foot moving"]) == (1, -1)
    with pytest.raises(ConfigError, match="--first-tiers"):
        kappas("a.eaf")


@pytest.mark.parametrize("name", ["found.csv", "found.eaf"])
def test_a_selected_tier_is_compared_with_a_model_of_all_tiers(name):
    write_eaf("a.eaf", {"hand": EARLY, "foot": LATE}, DAY1)
    events = [DetectedEvent(0, 5, "hand moving", 0.9), DetectedEvent(5, 9, "foot moving", 0.9)]
    (path,) = write_events(Path(name), Detections([Searched("lab/day1.avi", 10, 10, events)]))

    assert kappas("a.eaf", path, "--tiers", "hand") == {"hand moving": 1, "all classes": 1}


@pytest.mark.slow
@pytest.mark.parametrize("texts", [("", "unsure"), ("unsure", "half hidden", "unsure")])
def test_a_note_does_not_replace_the_class_of_its_tier(caplog, texts):
    write_eaf("lab/day1.eaf", {"groom": bouts("", "")})
    write_eaf("lab/day2.eaf", {"groom": bouts(*texts)})

    assert counts() == {"day1 groom": 2, "day2 groom": len(texts)}
    assert "day2.eaf" in caplog.text


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "vocabulary", "texts"),
    [("behaviour", "", ["sit"]), ("posture", "postures", ["sit"]), ("posture", "", ["sit", "lie"])],
)
def test_a_forgotten_text_does_not_turn_classes_into_notes(caplog, name, vocabulary, texts):
    write_eaf("lab/day1.eaf", {name: bouts(*texts, "")}, vocabulary=vocabulary)

    assert counts() == {f"day1 {text}": 1 for text in texts}
    assert name in caplog.text


def test_texts_that_may_all_be_notes_get_a_warning(caplog):
    write_eaf("lab/day1.eaf", {"groom": bouts("unsure"), "rear": bouts("")})

    assert counts() == {"day1 unsure": 1, "day1 rear": 1}
    assert "groom" in caplog.text


def test_a_file_without_the_selected_tier_is_not_labelled(caplog):
    write_eaf("lab/day1.eaf", {"hand@A": EARLY, "speech@B": bouts("hello")})
    write_eaf("lab/day2.eaf", {"speech@B": bouts("bye")})

    assert counts("hand") == counts("h*") == {"day1 A moving": 1}
    assert "day2.eaf" in caplog.text
    assert open_annotations(Path("lab/day2.avi"), CsvOptions(root="lab", tiers=("hand",))).items
    with pytest.raises(ConfigError, match="hand@A"):
        counts("hands")


def test_a_table_beside_the_files_adds_a_recording_without_events():
    write_eaf("lab/day1.eaf", {"groom": bouts("")})
    Path("lab/empty.csv").write_text("video,start,end,label\nday2.avi,0,10,nothing\n")

    assert counts() == {"day1 groom": 1, "day2 groom": 0}


def test_training_saves_only_valid_tiers_and_later_commands_use_them(monkeypatch):
    monkeypatch.setattr("pipelines.runner.offline.check_encoder", lambda *_: None)
    write_eaf("lab/day1.eaf", {"hand": EARLY, "foot": LATE})
    write_settings(Path("lab"), None, None, tiers=["hand"])
    with pytest.raises(ConfigError, match="foot, hand"):
        main(build_parser().parse_args(["train", "lab", "--tiers", "head"]))
    write_settings(Path("lab"), None, None)

    assert read_dataset_options(Path("lab")).tiers == ("hand",)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("first", "day", "start"), [("side.avi", "day2", 4), ("day1.avi", "day1", 2)]
)
def test_the_first_linked_video_that_is_found_is_used_with_its_offset(first, day, start):
    write_eaf("lab/a.eaf", {"groom": bouts("")}, [(first, 1), ("day2.avi", 3)])

    assert counts() == {f"{day} groom": 1}
    recordings = annotated_recordings(CsvOptions(root="lab"))
    assert [event.start for one in recordings for event in one.events] == [start]


def test_a_selection_does_not_turn_a_missing_tier_into_zeros():
    write_eaf("lab/day1.eaf", {"trial": bouts("test"), "posture": bouts("sit")})
    write_eaf("lab/day2.eaf", {"trial": bouts("test"), "call": bouts("bark")})

    assert counts("posture", "call") == {"day1 sit": 1, "day2 bark": 1}


def test_observers_tiers_in_two_files_are_compared_in_all_classes():
    write_eaf("a.eaf", {"trial": EARLY, "anna": bouts("sit")}, DAY1)
    write_eaf("b.eaf", {"trial": EARLY, "ben": bouts("sit", "lie")}, DAY1)

    scores = kappas("a.eaf", "b.eaf", "--first-tiers", "anna", "--second-tiers", "ben")
    assert (scores["sit"], scores["lie"]) == (1, 0)


def test_observers_tiers_that_are_named_in_full_get_advice():
    write_eaf("a.eaf", dict.fromkeys(["hand_a", "foot_a", "hand_b", "foot_b"], EARLY), DAY1)

    with pytest.raises(DatasetError, match="_anna"):
        kappas("a.eaf", "--first-tiers", "hand_a", "foot_a", "--second-tiers", "hand_b", "foot_b")


@pytest.mark.parametrize("links", [[("day1.avi", 4)], [("side.avi", 1), ("day1.avi", 4)]])
def test_the_video_before_its_offset_is_not_observed(links):
    write_eaf("lab/a.eaf", {"groom": bouts("")}, links)

    assert budget("lab", columns=["observed", "latency"]) == {"day1 groom": (6, 1)}
    recordings = annotated_recordings(CsvOptions(root="lab", fully_marked=True))
    assert [span[0] for one in recordings for span in one.marked] == [4]


def test_observers_may_link_their_cameras_in_any_order():
    links = [("lab/day1.avi", 3), ("lab/day2.avi", 0)]
    write_eaf("a.eaf", {"groom": bouts("", "")}, links)
    write_eaf("b.eaf", {"groom": bouts("", "")}, links[::-1])

    assert kappas("a.eaf", "b.eaf")["groom"] == 1

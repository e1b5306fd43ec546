"""Training and budgets see the same events and observed time, in any formats and files."""

import csv
import json
import shutil
from pathlib import Path

import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

import pipelines
from pipelines.labs.annotations import intervals
from pipelines.labs.annotations.event_files import FORMATS, format_of
from pipelines.labs.annotations.sheets import EventFile
from pipelines.labs.datasets.csv_adapter import annotated
from pipelines.labs.datasets.recording_summary import annotations_beside_clips
from pipelines.labs.datasets.recordings import in_seconds
from pipelines.labs.events.annotated_recordings import _training_data
from pipelines.labs.events.decoding import DetectedEvent
from pipelines.labs.events.detections import Detections, Searched
from pipelines.labs.events.event_exports import write_events
from pipelines.labs.events.targets import per_step_targets
from pipelines.labs.events.training_recordings import with_annotated_intervals
from pipelines.labs.features.step_settings import STEP_SECONDS, StepSettings
from pipelines.labs.observations.reading import read_observations
from pipelines.labs.studies.study import StudySource
from pipelines.settings.datasets import CsvOptions
from tests.answers import answered
from tests.films import greys, write_film
from tests.unit.labs.annotations.test_labels_by_frame import bouts
from tests.unit.labs.observations.test_observed_time import observation, project

pytestmark = pytest.mark.usefixtures("usual_answers")

# The writers take a text for each behaviour, with a sign for each second.
FPS, SECONDS, FLAGS = 10, 8, {"#": 1, ".": 0, "?": -1}
GROOM, REAR = {"groom": ".##....."}, {"rear": "....###."}


def spans(text, signs="#"):
    return [run[:2] for run in bouts([sign in signs for sign in text])]


def events(labels):
    return [(*span, label) for label, text in labels.items() for span in spans(text)]


def frames(labels):
    return [[FLAGS[text[n // FPS]] for text in labels.values()] for n in range(SECONDS * FPS)]


def blocks(text):
    return [(FPS * start, FPS * end, FLAGS[sign]) for start, end, sign in bouts(text)]


def save(path, content):
    """Write JSON or rows."""
    path.parent.mkdir(exist_ok=True)
    with path.open("w", newline="") as file:
        if path.suffix == ".json":
            json.dump(content, file)
        else:
            csv.writer(file).writerows(content)
    return path


def table(folder, labels, videos=("day1",), subject=""):
    rows = [[video, *event, subject] for video in videos for event in events(labels)]
    return save(folder / "events.csv", [["video", "start", "end", "label", "subject"], *rows])


def audacity(folder, labels):
    return save(folder / "day1.txt", events(labels))


def deepethogram(folder, labels, name="day1_labels.csv"):
    return save(
        folder / name, [["", *labels], *([n, *row] for n, row in enumerate(frames(labels)))]
    )


def ethovision(folder, labels, arena="Arena 1", more=()):
    head = [["Arena name", arena], ["Video file", "D:\\day1.avi"], *more]
    rows = ([n / FPS, n / FPS, *row] for n, row in enumerate(frames(labels)))
    return save(folder / "raw.txt", [*head, ["Trial time", "Recording time", *labels], *rows])


def jabs(folder, labels, animal="0"):
    of_animal = {
        label: [{"start": a, "end": b - 1, "present": x == 1} for a, b, x in blocks(text) if x >= 0]
        for label, text in labels.items()
    }
    content = {"file": "day1.avi", "num_frames": SECONDS * FPS, "labels": {animal: of_animal}}
    return save(folder / "day1.json", content)


def jabs_bouts(folder, labels, identity=0):
    header = ["animal_idx", "longterm_idx", "video_name", "start", "duration", "is_behavior"]
    for label, text in labels.items():
        rows = [[0, identity, "day1", a, b - a, x if x < 0 else x == 1] for a, b, x in blocks(text)]
        path = save(folder / f"{label}_bouts.csv", [["Behavior", "Gap"], [label, 5], header, *rows])
    return path


def feral(folder, labels):
    content = {"class_names": dict(enumerate(labels)), "is_multilabel": True, "splits": {}}
    return save(folder / "feral.json", content | {"labels": {"day1.avi": frames(labels)}})


def label_studio(folder, labels):
    regions = [
        {"start": start, "end": end, "labels": [label]} for start, end, label in events(labels)
    ]
    return save(folder / "tasks.json", [{"video": "day1.avi", "annotation_id": 1, "l": regions}])


def observer(folder, labels, duration="Duration_sf"):
    rows = [["Time_Relative_sf", duration, "Observation", "Behavior", "Event_Type"]]
    for start, end, label in events(labels):
        rows += [
            [start, end - start, "day1", label, "State start"],
            [end, 0, "day1", label, "State stop"],
        ]
    return save(folder / "log.txt", rows)


def log(folder, labels):
    return observer(folder, labels, "Comment")


def boris(folder, labels, **more):
    folder.mkdir()
    coded = [("", label, start, end) for start, end, label in events(labels)]
    return project(
        folder / "a.boris", [*labels], a=observation(*coded, videos=["day1.avi"], **more)
    )


def boris_export(folder, labels):
    header = ["Observation id", "Source", "Subject", "Start (s)", "Stop (s)", "Behavior"]
    return save(folder / "a.csv", [header, *(["a", "day1.avi", "", *e] for e in events(labels))])


def elan(folder, labels, name="day1.eaf"):
    detected = [DetectedEvent(*event, 0.9) for event in events(labels)]
    searched = Searched(str(folder.parent / "day1.avi"), SECONDS, FPS, detected)
    return write_events(folder / name, Detections([searched]))[0]


WITH_UNLABELLED = [deepethogram, ethovision, jabs, jabs_bouts]
WRITERS = [
    *WITH_UNLABELLED,
    table,
    audacity,
    feral,
    label_studio,
    observer,
    log,
    boris,
    boris_export,
    elan,
]


@pytest.fixture(scope="module")
def new_root(tmp_path_factory):
    video = write_film(tmp_path_factory.mktemp("film") / "day1.avi", greys(SECONDS * FPS), fps=FPS)
    return lambda: Path(shutil.copy(video, tmp_path_factory.mktemp("root"))).parent


@pytest.fixture
def root(new_root):
    root = new_root()
    shutil.copy(root / "day1.avi", root / "day2.avi")
    return root


def as_text(events, label, observed):
    text = np.full(SECONDS, "?")
    for sign, parts in ((".", observed), ("#", [e[:2] for e in events if e.label == label])):
        for start, end in parts:
            assert (start, end) == pytest.approx((round(start), round(end)))
            assert "#" not in text[round(start) : round(end)]
            text[round(start) : round(end)] = sign
    return "".join(text)


def read(root, day=1):
    """Return what training sees in a recording, after checking that a budget sees the same."""
    recordings = annotated(CsvOptions(root=str(root))).recordings
    classes = {event.label for one in recordings for event in one.events}
    recording = in_seconds(recordings[day - 1], SECONDS, root / recordings[day - 1].path)
    features = np.zeros(round(SECONDS / STEP_SECONDS))
    one = _training_data(recording, "", features, StepSettings())
    observed = with_annotated_intervals([one])[0].annotated
    trained = {
        label: as_text(
            one.events, label, intervals.without(observed, one.unobserved.get(label, ()))
        )
        for label in classes
    }
    budget = read_observations(StudySource(root, frame_rate=FPS))[0][day - 1]
    assert trained == {
        name: as_text(budget.events, name, budget.observed.time(label=name)) for name in classes
    }
    return trained


def texts(write):
    signs = "#.?" if write in WITH_UNLABELLED else "#."
    return st.text(signs, min_size=SECONDS, max_size=SECONDS).filter(lambda text: "#" in text)


def test_every_format_has_a_writer(root):
    formats = [format_of(EventFile(write(root / write.__name__, GROOM))) for write in WRITERS]
    assert all(one in formats for one in FORMATS)


@pytest.mark.slow
@pytest.mark.parametrize("write", WRITERS)
@settings(max_examples=10)
@given(st.data())
def test_one_file_and_then_another_with_a_further_behaviour(new_root, write, data):
    root, labels = new_root(), {name: data.draw(texts(write)) for name in ("groom", "rear")}
    write(root / "a", labels)
    assert answered(lambda: read(root), "add") == labels  # Bouts may coincide by chance.

    other = data.draw(st.sampled_from(WRITERS))
    further = {"walk": data.draw(texts(other))}
    other(root / "b", further)
    assert answered(lambda: read(root), "add") == labels | further


@pytest.mark.parametrize("write", WRITERS)
def test_a_copy_in_another_format_counts_once(root, write):
    write(root / "a", GROOM | REAR)
    table(root / "b", GROOM | REAR)
    assert read(root) == GROOM | REAR


@pytest.mark.parametrize("write", WITH_UNLABELLED)
def test_files_that_agree_add_up_their_labelled_frames(root, write):
    write(root / "a", {"groom": "#....???", **REAR})
    write(root / "b", {"groom": "??....#?"})
    assert read(root) == {"groom": "#.....#?", **REAR}


@pytest.mark.slow
@pytest.mark.parametrize("write", [*WITH_UNLABELLED, feral, boris, elan])
def test_a_behaviour_that_a_file_does_not_declare_is_not_absent(root, write):
    write(root / "a", GROOM)
    deepethogram(root / "b", GROOM | REAR, "day2_labels.csv")
    assert read(root) == GROOM | {"rear": "????????"}
    assert pipelines.time_budget(root)["label"].tolist() == ["groom", "groom", "rear"]


def test_a_table_for_each_behaviour_covers_only_its_recordings(root):
    table(root / "a", GROOM, ["day1", "day2"])
    table(root / "b", REAR)
    assert (read(root), read(root, 2)) == (GROOM | REAR, GROOM | {"rear": "????????"})


def test_a_row_of_nothing_is_about_the_behaviours_of_its_table(root):
    path = table(root / "a", GROOM)
    path.write_text(f"{path.read_text()}day2,,,nothing,\n")
    table(root / "b", REAR, ["day1", "day2"])
    assert read(root, 2) == REAR | {"groom": "........"}


def test_a_table_for_each_animal_covers_only_its_recordings(root):
    table(root / "a", GROOM, ["day1", "day2"], "male")
    table(root / "b", {"groom": "....##.."}, subject="female")
    assert pipelines.time_budget(root, zeros="none")["subject"].tolist() == [
        "female",
        "male",
        "male",
    ]


def test_each_arena_may_have_a_file(root):
    ethovision(root / "a", GROOM)
    ethovision(root / "b", {"groom": "....????"}, "Arena 2")
    budget = pipelines.time_budget(root)[["subject", "observed", "total"]]
    assert budget.values.tolist() == [["Arena 1", 8, 2], ["Arena 2", 4, 0]]


@pytest.mark.parametrize("line", ["Arena settings", "Mouse ID", "MouseID"])
def test_trials_of_one_video_may_show_different_animals(root, line):
    for name, text in {"a": ".##.....", "b": "..###..."}.items():
        path = ethovision(root / name, {"groom": text}, more=[["Trial name", name], [line, name]])

    assert pipelines.time_budget(root)[["subject", "total"]].values.tolist() == [["a", 2], ["b", 3]]
    assert len(annotated(CsvOptions(root=str(root))).recordings[0].events) == 2
    root.with_suffix(".alone").mkdir()
    alone = shutil.copy(path, root.with_suffix(".alone"))
    assert pipelines.agreement(alone, root, videos=root)["kappa"].tolist() == [1, 1]


def test_an_animal_keeps_its_name_in_a_video_of_its_own(root):
    for name, animal, video in (("a", "m1", "v.mp4"), ("b", "m2", "v.mp4"), ("c", "m1", "w.mp4")):
        more = [["Trial name", name], ["Mouse ID", animal], ["Video file", video]]
        ethovision(root / name, {"groom": ".##....." if animal == "m1" else "....##.."}, more=more)

    totals = pipelines.time_budget(root).groupby("subject")["total"].sum()
    assert totals.to_dict() == {"m1": 4, "m2": 2}


def test_an_animals_id_outranks_the_arena_settings(root, caplog):
    def trial(folder, animal):
        more = [["Trial name", folder.name], ["Arena settings", folder.name], ["Mouse ID", animal]]
        return ethovision(folder, {"groom": ".##....."}, more=more)

    first, _ = trial(root / "a", "m1"), trial(root / "b", "m1")

    assert pipelines.time_budget(root)["total"].tolist() == [2]
    pipelines.agreement(first, trial(root / "c", "m2"), videos=root)
    assert "m1 and m2" in caplog.text


@pytest.mark.parametrize(("setting", "text", "total"), [("a", ".##.#...", 3), ("b", "????#...", 3)])
def test_a_repeated_trial_or_a_later_phase_has_the_same_animal(root, caplog, setting, text, total):
    ethovision(root / "a", {"groom": ".##.????"}, more=[["Trial name", 1], ["Arena settings", "a"]])
    ethovision(root / "b", {"groom": text}, more=[["Trial name", 2], ["Arena settings", setting]])

    assert pipelines.time_budget(root)[["subject", "total"]].values.tolist() == [["", total]]
    assert "Subject name" in caplog.text


def test_an_export_does_not_extend_the_interval_of_its_project(root):
    boris_export(root / "a", {"groom": ".#....#."})
    boris(root / "b", {"groom": ".#....#."}, interval=(0, 4))
    assert answered(lambda: read(root), "b/a.boris") == {"groom": ".#..????"}


@pytest.mark.parametrize("corrected", [{"groom": ".......#"}, {"wash": ".##.###."}])
def test_corrected_detections_do_not_return(root, corrected):
    elan(root / "a", GROOM | REAR, "found.csv")
    table(root / "b", corrected)
    assert answered(lambda: read(root), "b/events.csv") == corrected


def test_observers_agree_on_the_frames_that_both_labelled(root):
    first = jabs(root / "a", {"groom": "#.??????", "rear": "??#.#.??"})
    second = jabs(root / "b", {"groom": "#.##????", "rear": "#?#.??.."})
    agreement = pipelines.agreement(first, second, videos=root)
    assert (agreement["kappa"].tolist(), agreement.attrs["seconds"]) == ([1, 1, 1], 4)


def add_tracks(root):
    (root / "boxes.csv").write_text("subject,left,top,right,bottom\n0,0,0,8,8\n1,8,0,16,8\n")


def targets(root, subject, label):
    """Return the training target in the middle of each second of day1."""
    recording = annotated(CsvOptions(root=str(root))).recordings[0]
    recording = in_seconds(recording, SECONDS, root / recording.path)
    one = _training_data(
        recording, subject, np.zeros(round(SECONDS / STEP_SECONDS)), StepSettings()
    )
    classes = ["groom", "rear"]
    values = per_step_targets(one, classes, np.ones(2))[:, classes.index(label)]
    middles = ((np.arange(SECONDS) + 0.5) / STEP_SECONDS).astype(int)
    return "".join({0: ".", 1: "#"}.get(value, "?") for value in values[middles])


def test_jabs_identities_apply_to_all_files_of_a_video(root):
    linked = jabs_bouts(root / "a", GROOM, identity=1)
    jabs(root / "b", REAR)
    assert pipelines.time_budget(root)["subject"].tolist() == ["1", "1"]
    trained = annotated(CsvOptions(root=str(root))).recordings[0].events
    assert [event.subject for event in trained] == ["1", "1"]

    add_tracks(root)
    jabs_bouts(root / "a", GROOM, identity=1)
    assert {label: targets(root, "0", label) for label in ("groom", "rear")} == GROOM | REAR

    linked.write_text(f"{linked.read_text()}1,0,day1,0,80,0\n")
    by_track = table(root / "c", GROOM, subject="0")
    assert pipelines.agreement(linked, by_track, videos=root)["kappa"].tolist() == [1, 1]


@pytest.mark.parametrize("first", [".#..????", "....????"])
def test_a_tracked_animal_without_events_is_background_where_it_is_labelled(root, first):
    jabs(root / "a", {"groom": first})
    jabs(root / "b", {"groom": "????...."}, "1")
    table(root / "c", GROOM, ["day2"], "1")
    add_tracks(root)
    assert annotated(CsvOptions(root=str(root))).recordings[0].tracks.subjects == ("0", "1")
    assert [targets(root, animal, "groom") for animal in "01"] == [first, "????...."]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("second", "is_doubtful"),
    [({"groom": "????.#.."}, True), (REAR, True), ({"groom": "??......"}, False)],
)
def test_unlabelled_animals_in_the_whole_frame_get_a_warning(root, caplog, second, is_doubtful):
    jabs(root / "a", {"groom": ".#..????"})
    jabs(root / "b", second, "1")
    remarks = annotated(CsvOptions(root=str(root))).remarks
    assert any("groom in day1.avi" in remark for remark in remarks) == is_doubtful
    pipelines.agreement(root, table(root.with_suffix(".other"), GROOM), videos=root)
    assert ("pooled" in caplog.text) == is_doubtful


def test_an_event_is_no_negative_example_where_another_animal_is_unlabelled(root):
    jabs(root / "a", GROOM | REAR)
    jabs(root / "b", {"groom": "????....", "rear": "????...."}, "1")
    assert [targets(root, "", label) for label in ("groom", "rear")] == ["?##?....", "????###."]


def solomon(path, **categories):
    cells = [["sit" if flag else "" for flag in row] for row in frames(categories)]
    return save(path, [["Time", *categories], *([n / FPS, *row] for n, row in enumerate(cells))])


def test_a_sheet_that_lacks_a_category_has_the_classes_of_the_others(root):
    alone = solomon(root / "day1.csv", Dog=".##.....")
    both = solomon(root / "day2.csv", Dog=".##.....", Owner="....#...")
    assert pipelines.time_budget(alone)["label"].tolist() == ["sit"]
    assert read(root) == {"Dog sit": ".##.....", "Owner sit": "????????"}
    assert pipelines.agreement(alone, both)["kappa"].tolist() == [1, 1]


def test_one_entry_in_the_categories_of_different_sheets_gets_a_warning(root, caplog):
    solomon(root / "day1.csv", Rex=".##.....", Anna="........")
    solomon(root / "day2.csv", Rex="........", Anna="....#...")
    assert read(root) == {"sit": ".##....."}
    assert "anna, rex" in caplog.text


def test_a_single_arena_has_a_name_only_next_to_others(root):
    ethovision(root / "both", GROOM).rename(root / "both/first.txt")
    ethovision(root / "both", {"groom": "....#..."}, "Arena 2")
    for arena, text in {"Arena 1": ".##.....", "Arena 2": "....#..."}.items():
        alone = ethovision(root / "alone", {"groom": text}, arena)
        assert pipelines.time_budget(alone)["subject"].tolist() == [""]
        assert pipelines.agreement(alone, root / "both", videos=root)["kappa"].tolist() == [1, 1]


@pytest.mark.parametrize(
    ("name", "rows"),
    [
        (
            "log.txt",
            [
                ["Video file", "day1.avi"],
                ["Trial time", "Recording time", "Behavior", "Event"],
                ["s", "s"],
            ],
        ),
        ("day2_labels.csv", [["", "groom", "speed"], *([n, 0, n / 7] for n in range(80))]),
    ],
)
def test_a_file_without_readable_labels_can_be_ignored(root, name, rows):
    ethovision(root, GROOM)
    save(root / name, rows)
    assert answered(lambda: read(root), "ignore", "skip_unreadable") == GROOM


def test_a_technical_column_does_not_hide_the_behaviours(root):
    deepethogram(root, {"valid_reach": ".##.....", "valid": "####.###"})
    assert read(root) == {"valid_reach": ".##....."}


def test_an_unlabelled_animal_is_no_background(root):
    jabs(root / "a", {"groom": "....????"})
    table(root / "b", GROOM, ["day2"], "1")
    add_tracks(root)
    recordings = annotated(CsvOptions(root=str(root))).recordings
    assert [one.tracks.subjects for one in recordings] == [("0",), ("1",)]


@pytest.mark.parametrize("name", ["day2_predictions.csv", "day2_annotated_iteration-0.csv"])
def test_predictions_have_a_budget_but_are_not_trained_on(root, name):
    path = deepethogram(root, GROOM, name)
    assert [pipelines.time_budget(asked)["total"].item() for asked in (path, root)] == [2, 2]
    deepethogram(root, GROOM)
    dataset = annotated(CsvOptions(root=str(root)))
    assert ([*dataset.sources], [*dataset.unread]) == (["day1.avi"], [path])


@pytest.mark.parametrize(("write", "text"), [(deepethogram, "....#.??"), (feral, "....#...")])
def test_labels_at_the_nominal_rate_of_a_video_with_dropped_frames(tmp_path, write, text):
    times = [100 * n for n in range(SECONDS * FPS) if not 10 <= n < 30]
    write_film(tmp_path / "day1.mp4", greys(len(times)), milliseconds=times)
    write(tmp_path / "a", {"groom": text})
    assert read(tmp_path) == {"groom": text}


@pytest.mark.slow
@pytest.mark.parametrize(("name", "added"), [("stimuli.csv", {}), ("more_labels.csv", REAR)])
def test_a_table_without_a_label_column_adds_only_if_named_so(root, name, added):
    table(root / "a", GROOM)
    save(root / name, [["video", "start", "end", "sound"], ["day1", 4, 7, "rear"]])
    assert answered(lambda: read(root), "ignore", "skip_unreadable") == GROOM | added


@pytest.mark.parametrize("cell", [-1, "Unlabeled"])
def test_a_column_of_classes_may_have_unlabelled_frames(root, cell):
    cells = ["groom"] * 10 + [""] * 20 + [cell] * 50
    save(root / "day1.csv", [["frame", "label"], *enumerate(cells)])
    assert read(root) == {"groom": "#..?????"}


@pytest.mark.parametrize("text", ["", "groom"])
def test_elan_tiers_that_name_their_class_are_the_labelled_behaviours(root, text):
    path = elan(root / "a", GROOM)
    path.write_text(
        path.read_text().replace('"event"', '"default"').replace(">groom<", f">{text}<")
    )
    table(root / "b", REAR, ["day2"])
    assert read(root) == GROOM | {"rear": "????????"}


def test_labels_that_fit_no_recording_are_named_even_if_there_are_no_others(root):
    deepethogram(root, GROOM, "day1_groom.csv")
    (hint,) = annotations_beside_clips(root, CsvOptions(root=str(root)), root / "annotations.csv")
    assert "day1_groom.csv" in hint

"""A review in a real study: several people and rounds, changed inputs, and blinding."""

import json
import re
import shutil
from pathlib import Path

import pandas as pd
import pytest

from pipelines import PipelineError, time_budget
from pipelines.cli.main import build_parser
from pipelines.io.written_files import write_files
from pipelines.labs.datasets.csv_adapter import annotated_recordings
from pipelines.labs.labelling.blinding import record_blinding
from pipelines.labs.labelling.review import open_review
from pipelines.labs.studies.event_labels import Entry
from pipelines.settings.datasets import CsvOptions
from tests.searches import motion, searched, write_search
from tests.unit.labs.labelling.conftest import write_clip

pytestmark = pytest.mark.usefixtures("usual_answers")

EVENTS, REVIEW, VIDEO = Path("events.csv"), Path("events_reviewed.csv"), "new/a.avi"
DETECTED = (1, 4, "groom", 0.9), (6, 7, "rear", 0.4), (10, 12, "rear", 0.7), (14, 15, "rear", 0.7)
CORRECTED = [(0, 8, "nothing"), (1, 3, "groom"), (4, 5, "rear"), (6, 7, "rear")]


@pytest.fixture(autouse=True)
def study(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    write_clip(Path("train/old.avi"), "right", 5)
    Path("train/annotations.csv").write_text("video,start,end,label\nold,1,2,groom\nold,3,4,rear\n")
    write_search(EVENTS, searched(VIDEO, *DETECTED))


def edit(path, removed=(), added=()):
    item = open_review(Path(path)).items[0]
    entries = [Entry(*row, cells={"review_status": status}) for *row, status in added]
    item.table.edit(item.path, [Entry(*row) for row in removed], entries)


def correct(path=EVENTS):
    added = (0, 8, "nothing", "reviewed"), (1, 3, "groom", "corrected"), (4, 5, "rear", "added")
    edit(path, [(1, 4, "groom"), (10, 12, "rear")], added)


def saved(path=REVIEW):
    return sorted(pd.read_csv(path)[["start", "end", "label"]].itertuples(index=False, name=None))


def search_again(out="round2.csv", model="retrained"):
    events = (1, 5, "groom"), (7, 9, "groom"), (10, 12.5, "rear"), (17, 18, "rear")
    return write_search(out, searched(VIDEO, *((*event, 0.8) for event in events)), model=model)


def trained_on():
    recordings = annotated_recordings(CsvOptions(root="train"))
    (recording,) = (part for part in recordings if part.path.endswith("a.avi"))
    return recording.observed_spans("", 20), [event[:3] for event in recording.events]


def count_decisions(path):
    """Return the numbers detected, accepted, changed, deleted, unchecked and added."""
    return [*map(int, re.findall(r"\d+", time_budget(path).attrs["methods"])[-6:])]


def as_release_09():
    for path in Path().glob("*.observed.json"):
        sidecar = json.loads(path.read_text())
        del sidecar["format"]
        for recording in sidecar["recordings"].values():
            for key in ("digest", "proposed", "search_digest"):
                recording.pop(key, None)
        path.write_text(json.dumps(sidecar))


@pytest.mark.slow
@pytest.mark.parametrize("table", ["ben.csv", "ben/ben.csv"])
def test_a_second_person_has_their_own_review(table):
    correct()
    first = REVIEW.read_bytes()

    motion(f"label events.csv --table {table}")
    assert saved(table) == saved(EVENTS)
    edit(table, [(6, 7, "rear")], [(0, 9, "nothing", "reviewed")])
    motion(f"label events.csv --table {table} --into train")
    motion(f"label {search_again()} --table {table}")

    assert REVIEW.read_bytes() == first
    assert trained_on() == ([(0, 9)], [(1, 4, "groom")])
    assert [row[:2] for row in saved(table)] == [(0, 9), (1, 4), (10, 12.5), (17, 18)]


@pytest.mark.slow
@pytest.mark.parametrize("table", ["events.csv", "train/annotations.csv", "train", "ben.xlsx"])
def test_no_other_file_becomes_a_review(table):
    with pytest.raises(PipelineError):
        motion(f"label events.csv --table {table}")


def test_reviews_of_other_people_are_not_continued():
    motion("label events.csv --table ben_reviewed.csv")
    correct("ben_reviewed.csv")
    open_review(search_again())
    correct()
    for ending in ("csv", "csv.observed.json"):
        shutil.copy(f"events.{ending}", f"copy.{ending}")
    open_review(Path("copy.csv"))

    assert saved("round2_reviewed.csv") == saved("round2.csv")
    assert saved("copy_reviewed.csv") == saved(EVENTS)


@pytest.mark.slow
@pytest.mark.parametrize("is_legacy", [False, True])
@pytest.mark.parametrize("name", ["round2", "week2/round2"])
def test_a_later_round_keeps_corrections_and_replaces_them_in_training(name, is_legacy):
    correct()
    motion("label events.csv --into train")
    if is_legacy:
        as_release_09()

    open_review(search_again(f"{name}.csv"))
    assert saved(f"{name}_reviewed.csv") == [*CORRECTED, (8, 9, "groom"), (17, 18, "rear")]
    assert count_decisions(f"{name}_reviewed.csv") == [5, 1, 1, 1, 2, 1]
    edit(f"{name}.csv", [(4, 5, "rear")], [(8, 11, "nothing", "reviewed")])
    motion(f"label {name}.csv --into train")
    events = [(1, 3, "groom"), (6, 7, "rear"), (8, 9, "groom")]
    assert trained_on() == ([(0, 11)], events)

    edit(EVENTS, added=[(8, 20, "nothing", "reviewed")])
    motion("label events.csv --into train")
    assert trained_on() == ([(0, 20)], [*events, (14, 15, "rear")])


def test_a_training_table_without_class_lists_gets_them_when_a_class_is_replaced():
    correct()
    motion("label events.csv --into train")
    table = Path("train/from_events_reviewed.csv")
    content = pd.read_csv(table).drop(columns="reviewed_classes").to_csv(index=False)
    write_files({table: content.encode()})
    motion("label events.csv --table ben.csv")
    item = open_review(Path("ben.csv")).items[0]
    cells = {"review_status": "reviewed", "reviewed_classes": '["groom"]'}
    item.table.edit(item.path, [], [Entry(0, 20, "nothing", cells=cells)])

    motion("label ben.csv --into train")

    assert pd.read_csv(table)["reviewed_classes"].dropna().tolist() == ['["rear"]']


def test_an_edited_training_table_is_not_replaced():
    correct()
    motion("label events.csv --into train")
    table = Path("train/from_events_reviewed.csv")
    table.write_text(edited := table.read_text().replace("groom", "rear"))
    open_review(search_again())

    with pytest.raises(PipelineError, match=table.name):
        motion("label round2.csv --into train")
    assert table.read_text() == edited


def test_a_new_class_is_not_reviewed_in_the_earlier_time():
    correct()
    recording = searched(VIDEO, (2, 3, "jump", 0.9))
    open_review(write_search("round2.csv", recording, model="retrained"))

    budget = time_budget("round2_reviewed.csv").set_index("label")
    assert budget["events"].to_dict() == {"groom": 1, "jump": 1, "rear": 2}
    assert budget["reviewed"].to_dict() == {"groom": 8, "jump": 0, "rear": 8}


@pytest.mark.parametrize(("subjects", "num_events"), [(("", "pup"), 4), (("dam", "pup"), 1)])
def test_a_new_animal_is_not_reviewed_in_the_earlier_time(subjects, num_events):
    correct()
    recording = searched(VIDEO, (2, 3, "rear", 0.9, "pup"), subjects=subjects)
    open_review(write_search("round2.csv", recording, model="retrained"))

    budget = time_budget("round2_reviewed.csv")
    assert budget["events"].sum() == num_events
    assert not budget["reviewed"].any()


def test_spreadsheet_edits_of_the_search_reach_the_review():
    correct()
    table = pd.read_csv(EVENTS).assign(end=[5, 7, 12, 16.5], group=["mouse1", "", "", ""])
    table.to_csv(EVENTS, index=False, sep=";", decimal=",")
    assert str(EVENTS) in str(time_budget(REVIEW).attrs["assumptions"])

    open_review(EVENTS)

    assert saved() == [*CORRECTED, (14, 16.5, "rear")]
    assert {*pd.read_csv(REVIEW)["group"]} == {"mouse1"}
    assert not time_budget(REVIEW).attrs["assumptions"]


@pytest.mark.slow
@pytest.mark.parametrize("is_legacy", [False, True])
def test_a_recording_that_has_grown_gets_its_new_detections(is_legacy):
    correct()
    write_clip(Path(VIDEO), "down", 30)
    Path("study.yaml").write_text(f"unusable_videos:\n  {VIDEO}: same_video\n")
    assert VIDEO in str(time_budget(REVIEW).attrs["assumptions"])
    write_search(EVENTS, searched(VIDEO, *DETECTED, (22, 28, "groom", 0.9), seconds=30))
    if is_legacy:
        as_release_09()

    open_review(EVENTS)

    assert saved() == [*CORRECTED, (14, 15, "rear"), (22, 28, "groom")]
    assert not time_budget(REVIEW).attrs["assumptions"]


def test_corrections_of_a_replaced_recording_are_neither_deleted_nor_carried_over(caplog):
    correct()
    before = saved()
    write_clip(Path(VIDEO), "right", 20)

    open_review(search_again(EVENTS, model=""))
    assert saved() == before
    assert VIDEO in caplog.text
    open_review(search_again())
    assert saved("round2_reviewed.csv") == saved("round2.csv")

    pd.read_csv(REVIEW)[:0].to_csv(REVIEW, index=False)
    open_review(EVENTS)
    assert saved() == saved(EVENTS)


@pytest.mark.slow
@pytest.mark.parametrize("is_legacy", [False, True])
def test_the_methods_count_what_the_reviewer_did(is_legacy, caplog):
    correct()
    before = REVIEW.read_bytes()
    if is_legacy:
        as_release_09()

    open_review(REVIEW)
    assert not caplog.text
    assert count_decisions(REVIEW) == [4, 1, 1, 1, 1, 1]
    open_review(EVENTS)
    EVENTS.unlink()

    assert REVIEW.read_bytes() == before
    assert count_decisions(REVIEW) == [4, 1, 1, 1, 1, 1]
    methods = time_budget(REVIEW, "budget.csv").attrs["methods"]
    assert "40 %" in methods
    assert methods in Path("budget.html").read_text()


def test_a_search_in_a_subfolder_needs_no_assumption():
    open_review(search_again("week2/events.csv"))

    assert not time_budget("week2/events_reviewed.csv").attrs["assumptions"]


@pytest.mark.slow
@pytest.mark.parametrize("path", ["ketamine.csv", "ketamine"])
def test_blinding_hides_names_and_order(path, caplog):
    caplog.set_level("INFO", "pipelines")  # restores the level afterwards
    Path("ketamine").mkdir()
    videos = [shutil.copy(VIDEO, f"ketamine/ketamine{number}.avi") for number in range(8)]
    write_search("ketamine.csv", *map(searched, videos))

    handlers = motion(f"label {path} --blind")
    for index in range(8):
        edit = {"removed": [], "added": [{"start": index, "end": 9, "label": "rear"}]}
        handlers["POST edit/<int:index>"](index=index, sent=json.dumps(edit).encode())

    table = pd.read_csv(
        "ketamine/annotations.csv" if path == "ketamine" else "ketamine_reviewed.csv"
    )
    assert not table.sort_values("start")["video"].is_monotonic_increasing
    listing = handlers["GET recordings"]()
    assert b"ketamine" not in listing.data + handlers["GET "]().data
    assert motion(f"label {path} --blind")["GET recordings"]().json[3]["entries"][0]["start"] == 3
    for video in videos:
        Path(video).write_text("damaged")
    with pytest.raises(PipelineError) as error:
        handlers["GET media/<int:index>"](index=0)
    assert "ketamine" not in str(error.value)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("command", "option"),
    [
        ("label events.csv", "--new"),
        ("label events.csv", "--as clips"),
        ("label events.csv", "--tiers hand"),
        ("label events.csv", "--videos train"),
        ("label events.csv --into train", "--blind"),
        ("label events.csv --into train", "--new"),
        ("label events.csv --into train", "--as recordings"),
        ("label events.csv --into train", "--unlabelled new"),
        ("label train", "--videos new"),
        ("label train --as recordings", "--unlabelled new"),
        ("budget events.csv -o figure.svg", "--bin 5min"),
        ("budget events.csv", "--modifiers"),
        ("budget events.csv", "--frame-rate 30"),
    ],
)
def test_an_option_without_effect_is_named(caplog, command, option):
    correct()
    motion(command)
    assert option.split()[0] not in caplog.text
    motion(f"{command} {option}")
    assert option.split()[0] in caplog.text


def test_a_repeated_list_option_has_all_its_values():
    args = build_parser().parse_args(["budget", "a.csv", "--recordings", "a", "--recordings", "b"])

    assert args.recordings == ["a", "b"]


def rename(path, old, new):
    path.write_text(path.read_text().replace(old, new))


@pytest.mark.slow
@pytest.mark.parametrize("name", ["groom", "hen"])
def test_a_name_that_was_replaced_in_the_search_gets_no_zeros_in_its_review(name):
    write_search(EVENTS, searched(VIDEO, (1, 4, "groom", 0.9, "hen"), subjects=("cock", "hen")))
    rename(EVENTS, name, "renamed")
    open_review(EVENTS)

    columns = ["subject", "label", "events"]
    assert time_budget(REVIEW)[columns].equals(time_budget(EVENTS)[columns])


def test_a_class_that_is_renamed_during_a_review_is_not_counted_twice():
    correct()
    rename(EVENTS, "groom", "wash")
    with pytest.raises(PipelineError, match="groom"):
        open_review(EVENTS)
    rename(REVIEW, "groom", "wash")
    open_review(EVENTS)

    assert time_budget(REVIEW).set_index("label")["events"].to_dict() == {"rear": 3, "wash": 1}


def test_a_variable_that_the_search_replaces_is_named(caplog):
    correct()
    for path, treatment in (REVIEW, "saline"), (EVENTS, "drug"):
        pd.read_csv(path).assign(treatment=treatment).to_csv(path, index=False)
    open_review(EVENTS)

    assert "treatment" in caplog.text


def test_a_review_of_release_09_counts_an_added_class_outside_its_marks():
    edit(EVENTS, added=[(0, 8, "nothing", "reviewed"), (16, 18, "jump", "added")])
    as_release_09()

    assert time_budget(REVIEW).set_index("label").loc["jump", "total"] == 2


def test_blinding_a_review_of_release_09_keeps_its_decisions():
    correct()
    as_release_09()
    sidecar = Path("events_reviewed.csv.observed.json")
    rename(sidecar, '"with_events": []', '"with_events": [], "is_blind": true')

    record_blinding(open_review(REVIEW).items[0])
    EVENTS.unlink()

    assert "is_blind" not in sidecar.read_text()
    assert count_decisions(REVIEW) == [4, 1, 1, 1, 1, 1]


def test_a_review_with_the_sidecar_of_its_search_keeps_its_deletions():
    correct()
    before = saved()
    shutil.copy("events.csv.observed.json", "events_reviewed.csv.observed.json")

    open_review(EVENTS)

    assert saved() == before


def test_corrections_in_a_folders_own_table_of_release_08_stay_in_training():
    table = write_search("train/annotations.csv", searched("train/a.avi", *DETECTED))
    rename(table, "train/a.avi,10,12", "train/a.avi,10,11")
    sidecar = Path(f"{table}.observed.json")
    content = json.loads(sidecar.read_text())
    del content["format"], content["search"]
    sidecar.write_text(json.dumps(content))
    before = trained_on()

    motion("label train")

    assert (10, 11, "rear") in before[1]
    assert trained_on() == before


@pytest.mark.slow
@pytest.mark.parametrize("name", ["rear", "hen"])
def test_renaming_in_both_tables_keeps_the_decisions(name):
    events = [(*event, "hen") for event in DETECTED]
    write_search(EVENTS, searched(VIDEO, *events, subjects=("cock", "hen")))
    edit(EVENTS, [(10, 12, "rear", "hen")], [(0, 8, "nothing", "reviewed")])
    for path in EVENTS, REVIEW:
        rename(path, name, "renamed")
    open_review(EVENTS)

    assert time_budget(REVIEW)["events"].sum() == 3
    assert count_decisions(REVIEW) == [4, 2, 0, 1, 1, 0]


def test_a_renamed_class_must_be_renamed_in_the_marks_too():
    edit(EVENTS, added=[(0, 8, "nothing", "reviewed")])
    for path in EVENTS, REVIEW:
        rename(path, "groom", "wash")
    table = pd.read_csv(REVIEW)
    table.loc[table["label"] == "nothing", "reviewed_classes"] = '["groom","rear"]'
    table.to_csv(REVIEW, index=False)
    with pytest.raises(PipelineError, match="reviewed_classes"):
        open_review(EVENTS)
    rename(REVIEW, "groom", "wash")
    open_review(EVENTS)

    assert time_budget(REVIEW).set_index("label")["reviewed"].to_dict() == {"rear": 8, "wash": 8}


def test_a_renamed_animal_keeps_its_treatment_where_its_detections_were_deleted():
    write_search(EVENTS, searched(VIDEO, (1, 4, "groom", 0.9, "hen"), subjects=("hen",)))
    pd.read_csv(EVENTS).assign(treatment="drug").to_csv(EVENTS, index=False)
    edit(EVENTS, added=[(0, 8, "nothing", "reviewed")])
    table = pd.read_csv(REVIEW)
    table.loc[table["label"] == "groom", ["start", "end", "label"]] = 0, 0, "nothing"
    table.to_csv(REVIEW, index=False)
    for path in EVENTS, REVIEW:
        rename(path, "hen", "Berta")
    open_review(EVENTS)

    rows = time_budget(REVIEW)[["subject", "events", "reviewed", "treatment"]]
    assert rows.to_numpy().tolist() == [["Berta", 0, 8, "drug"]] * 2


@pytest.mark.slow
@pytest.mark.parametrize("classes", [("groom", "rear"), ("groom", "rear", "sniff")])
def test_a_mark_of_release_09_gives_no_silent_zeros_for_a_later_class(classes):
    edit(EVENTS, added=[(0, 8, "nothing", "reviewed")])
    edit(EVENTS, added=[(12, 20, "nothing", "reviewed"), (16, 17, "sniff", "added")])
    as_release_09()
    detected = searched(VIDEO, *DETECTED)
    motion(f"label {write_search('round2.csv', detected, classes=classes, model='retrained')}")

    budget = time_budget("round2_reviewed.csv").set_index("label")

    assert budget["reviewed"].to_dict() == {"groom": 16, "rear": 16, "sniff": 8}


def test_a_mark_of_release_09_follows_a_renamed_class_into_a_later_round():
    removed = [row[:3] for row in DETECTED if row[2] == "rear"]
    edit(EVENTS, removed, [(8, 13, "nothing", "reviewed"), (14, 16, "rear", "corrected")])
    as_release_09()
    for path in EVENTS, REVIEW:
        rename(path, "rear", "stand")
    detected = searched(VIDEO, (10, 12, "stand", 0.7))
    open_review(write_search("round2.csv", detected, classes=("groom", "stand"), model="retrained"))

    budget = time_budget("round2_reviewed.csv").set_index("label")

    assert budget["events"].to_dict() == {"groom": 0, "stand": 1}
    assert budget["reviewed"].to_dict() == {"groom": 5, "stand": 5}


@pytest.mark.slow
def test_a_renamed_class_that_nobody_has_checked_stays_unreviewed():
    correct()
    classes = "groom", "rear", "sniff"
    detected = searched(VIDEO, (2, 3, "sniff", 0.6))
    open_review(write_search("round2.csv", detected, classes=classes, model="second"))
    for name in "round2.csv", "round2_reviewed.csv":
        rename(Path(name), "sniff", "explore")
    detected = searched(VIDEO, (5, 6, "explore", 0.9))
    open_review(write_search("round3.csv", detected, model="third"))

    budget = time_budget("round3_reviewed.csv").set_index("label")

    assert [row for row in saved("round3_reviewed.csv") if "explore" in row] == [(5, 6, "explore")]
    assert budget["reviewed"].to_dict() == {"explore": 0, "groom": 8, "rear": 8}


def test_a_later_round_refuses_a_class_that_was_renamed_in_the_earlier_search_alone():
    correct()
    rename(EVENTS, "groom", "wash")

    with pytest.raises(PipelineError, match="groom"):
        open_review(search_again())


@pytest.mark.slow
def test_a_class_that_the_next_model_lacks_is_observed_only_where_it_was_reviewed():
    edit(EVENTS, added=[(0, 8, "nothing", "reviewed")])
    recordings = (searched(video, (6, 7, "rear", 0.8)) for video in (VIDEO, "new/b.avi"))
    open_review(write_search("round2.csv", *recordings, classes=("jump", "rear"), model="second"))

    budget = time_budget("round2_reviewed.csv").query("label == 'groom'")

    assert budget.set_index("video")["observed"].to_dict() == {VIDEO: 8}


def count_events(path):
    return [*time_budget(path)[["label", "events"]].itertuples(index=False, name=None)]


@pytest.mark.slow
def test_models_of_different_behaviours_stay_apart(caplog):
    attacks = searched(VIDEO, (1, 4, "attack", 0.9), (7, 8, "attack", 0.9))
    write_search("social.csv", attacks, classes=["attack"], model="social")
    correct()
    assert count_events(".")[:3] == [("attack", 2), ("groom", 1), ("rear", 3)]

    edit("social.csv", [(7, 8, "attack")], [(0, 20, "nothing", "reviewed")])
    assert "--table" not in caplog.text
    for name in "events", "social":
        motion(f"label {name}.csv --into train")

    assert count_events("social_reviewed.csv") == [("attack", 1)]
    assert trained_on()[1] == sorted([*CORRECTED[1:], (1, 4, "attack")])


@pytest.mark.slow
@pytest.mark.parametrize("table", ["", "--table events_reviewed.csv"])
def test_corrections_follow_a_moved_and_renamed_recording(table):
    correct()
    video = shutil.move(VIDEO, "monday.avi")
    write_search("round2.csv", searched(video, (2, 3, "rear", 0.9)), model="retrained")

    motion(f"label round2.csv {table}")

    assert saved(REVIEW if table else "round2_reviewed.csv") == CORRECTED
    assert {*time_budget(".")["video"]} == {video, "train/old.avi"}


def test_another_link_to_a_video_is_another_recording():
    correct()
    write_search("round2.csv", searched(shutil.copy(VIDEO, "new/b.avi")), model="retrained")
    open_review(Path("round2.csv"))

    assert saved("round2_reviewed.csv") == []


def test_a_moved_recording_of_release_09_is_named_and_can_be_continued(caplog, tmp_path_factory):
    correct()
    as_release_09()
    video = Path(shutil.move(VIDEO, tmp_path_factory.mktemp("disk"))).as_posix()
    search = write_search("round2.csv", searched(video), model="retrained")

    open_review(search)
    assert str(REVIEW) in caplog.text
    open_review(search, [video], REVIEW)
    assert saved() == CORRECTED


@pytest.mark.slow
def test_of_two_independent_reviews_none_is_guessed_to_be_the_earlier_round(caplog):
    open_review(search_again())
    correct()
    edit("round2.csv", added=[(0, 20, "nothing", "reviewed")])

    open_review(search_again("round3.csv", "third"))

    assert saved("round3_reviewed.csv") == saved("round3.csv")
    assert all(text in caplog.text for text in (str(REVIEW), "round2_reviewed.csv", "--table"))


@pytest.mark.slow
def test_a_later_round_counts_whatever_the_earlier_ones_name_and_age():
    correct()
    edit(search_again(), [(4, 5, "rear")])
    for ending in "csv", "csv.observed.json":
        shutil.copy(f"events_reviewed.{ending}", f"backup_reviewed.{ending}")

    assert count_events(".")[:2] == count_events("round2_reviewed.csv")
    open_review(search_again("round3.csv", "third"))
    assert saved("round3_reviewed.csv") == saved("round2_reviewed.csv")


@pytest.mark.slow
@pytest.mark.parametrize("name", ["b.avi", "hen"])
def test_what_is_deleted_from_a_review_is_named(name):
    events = (1, 4, "groom", 0.9, "cock"), (6, 7, "rear", 0.9, "hen")
    recordings = (searched(f"new/{v}.avi", *events, subjects=("cock", "hen")) for v in "ab")
    edit(write_search(EVENTS, *recordings), added=[(0, 20, "nothing", "reviewed")])
    REVIEW.write_text(re.sub(f".*{name}.*\n", "", REVIEW.read_text()))

    assert name in str(time_budget(REVIEW).attrs["assumptions"])


@pytest.mark.slow
@pytest.mark.parametrize("table", [EVENTS, REVIEW])
def test_a_deleted_recording_is_named_until_it_is_excluded(table, caplog):
    open_review(write_search(EVENTS, *(searched(f"new/{v}.avi", *DETECTED) for v in "ab")))
    table.write_text(re.sub(".*b.avi.*\n", "", table.read_text()))

    time_budget(table, recordings=["a"])
    assert "b.avi" not in caplog.text
    time_budget(table)
    assert "b.avi" in caplog.text


def test_an_animal_can_be_excluded_from_a_review():
    events = (1, 4, "groom", 0.9, "cock"), (6, 7, "groom", 0.9, "hen")
    open_review(write_search(EVENTS, searched(VIDEO, *events, subjects=("cock", "hen"))))
    listing = pd.DataFrame([{"video": VIDEO, "label": "nothing", "subject": "cock"}])
    pd.concat([pd.read_csv(REVIEW)[:1], listing]).to_csv(REVIEW, index=False)
    edit(EVENTS, added=[(0, 8, "nothing", "reviewed")])

    budget = time_budget(REVIEW)

    assert budget[["subject", "reviewed"]].to_numpy().tolist() == [["cock", 8]] * 2
    assert not budget.attrs["assumptions"]


def test_a_class_that_is_renamed_in_the_review_alone_is_named_and_no_correction():
    correct()
    rename(REVIEW, "rear", "stand")

    assert count_events(REVIEW) == [("groom", 1), ("stand", 3)]
    assert count_decisions(REVIEW) == [4, 1, 1, 1, 1, 1]
    assert "rear" in str(time_budget(REVIEW).attrs["assumptions"])


def test_renaming_twice_keeps_the_decisions_of_an_earlier_round():
    correct()
    open_review(search := search_again())
    review = Path("round2_reviewed.csv")
    decisions = count_decisions(review)

    for old, new in ("rear", "stand"), ("stand", "upright"):
        rename(search, old, new)
        rename(review, old, new)
        open_review(search)
        assert count_decisions(review) == decisions

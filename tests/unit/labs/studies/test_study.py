"""Every command gets the same videos, events, observed time and assumptions from a study."""

import json
import os
import shutil
from pathlib import Path
from urllib.parse import quote

import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

import pipelines
from pipelines.cli.label import label_here
from pipelines.cli.train import read_dataset_options
from pipelines.io.errors import ConfigError, DatasetError
from pipelines.labs.annotations import intervals
from pipelines.labs.annotations.assumptions import Assumption, describe_assumptions
from pipelines.labs.annotations.timed_events import Event
from pipelines.labs.datasets.csv_adapter import annotated
from pipelines.labs.datasets.random_splits import update_annotations
from pipelines.labs.datasets.recordings import in_seconds, remove_gaps
from pipelines.labs.events.annotated_recordings import _training_data
from pipelines.labs.events.decoding import DetectedEvent
from pipelines.labs.events.detections import Detections, Searched
from pipelines.labs.events.event_exports import write_events
from pipelines.labs.events.training_recordings import with_annotated_intervals
from pipelines.labs.features.step_settings import STEP_SECONDS, StepSettings
from pipelines.labs.labelling.playlist import open_annotations
from pipelines.labs.observations.reading import read_observations
from pipelines.labs.studies.event_labels import Entry, EventTable
from pipelines.labs.studies.study import StudySource
from pipelines.labs.studies.study_time import review_times
from pipelines.labs.tracks.recording_times import read_timeline
from pipelines.settings.datasets import CsvOptions
from tests.annotation_files import write_eaf
from tests.films import write_moving_square
from tests.unit.labs.observations.test_observed_time import observation, project

pytestmark = pytest.mark.usefixtures("usual_answers")

FPS = 10
# The frames of each kind of video. The last has a dropout from 4 to 8 s.
FRAMES = {"short": range(100), "long": range(200), "failed": [*range(40), *range(80, 120)]}
RECORDED = {"short": [(0, 10)], "long": [(0, 20)], "failed": [(0, 4), (8, 12)]}


@pytest.fixture(scope="module")
def add_video(tmp_path_factory):
    folder = tmp_path_factory.mktemp("films")
    for kind, numbers in FRAMES.items():
        write_moving_square(folder / f"{kind}.mp4", numbers, numbers)

    def add(path, kind="short"):
        Path(path).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(folder / f"{kind}.mp4", path)

    return add


@pytest.fixture(autouse=True)
def in_empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def save(path, *lines):
    Path(path).parent.mkdir(parents=True, exist_ok=True)
    Path(path).write_text("\n".join(lines), encoding="utf-8")
    return Path(path)


# The writers take the seconds at which one bout of grooming starts and ends.
def table(path, video, start, end, kind="short"):
    return save(path.with_suffix(".csv"), "video,start,end,label", f"{video},{start},{end},groom")


def frame_table(path, video, start, end, kind):
    first, last = (sum(number < FPS * time for number in FRAMES[kind]) for time in (start, end))
    header = "video,start_frame,end_frame,label"
    return save(path.with_suffix(".csv"), header, f"{video},{first},{last},groom")


def feral(path, video, start, end, kind):
    labels = {video: [int(FPS * start <= number < FPS * end) for number in FRAMES[kind]]}
    content = {"class_names": {"0": "other", "1": "groom"}, "is_multilabel": False, "splits": {}}
    return save(path.with_suffix(".json"), json.dumps(content | {"labels": labels}))


def label_studio(path, video, start, end, kind):
    regions = [{"start": start, "end": end, "labels": ["groom"]}]
    task = {"video": video, "annotation_id": 1, "l": regions}
    return save(path.with_suffix(".json"), json.dumps([task]))


def boris(path, video, start, end, kind):
    lengths = {"length": {video: RECORDED[kind][-1][1]}}
    coded = observation(("", "groom", start, end), videos=[video], media_info=lengths)
    return project(path.with_suffix(".boris"), ["groom"], a=coded)


def boris_export(path, video, start, end, kind):
    header = "Observation id,Source,Subject,Behavior,Start (s),Stop (s)"
    return save(path.with_suffix(".csv"), header, f"a,{video},,groom,{start},{end}")


def elan(path, video, start, end, kind):
    return write_eaf(path.with_suffix(".eaf"), {"posture": [(start, end, "groom")]}, [(video, 0)])


def ethovision(path, video, start, end, kind):
    head = f"Video file,{video}", "Trial time,Recording time,Behavior,Event"
    rows = f"{start},{start},groom,state start", f"{end},{end},groom,state stop"
    return save(path.with_suffix(".txt"), *head, *rows)


WRITERS = [table, frame_table, feral, label_studio, boris, boris_export, elan, ethovision]


def rounded(spans):
    return [(round(span[0], 2), round(span[1], 2)) for span in spans]


def for_training(root):
    """Return the events and the observed time of each video, as a training job gets them."""
    videos = {}
    for recording in annotated(CsvOptions(root=str(root))).recordings:
        if recording.has_annotations:
            path = Path(root, recording.path)
            timeline = read_timeline(path)
            timed = remove_gaps(in_seconds(recording, timeline.seconds, path), timeline.gaps)
            features = np.zeros(round(timeline.seconds / STEP_SECONDS))
            (data,) = with_annotated_intervals(
                [_training_data(timed, "", features, StepSettings())]
            )
            videos[path.resolve()] = rounded(data.events), rounded(data.annotated)
    return videos


def for_budget(path, **options):
    return {
        Path(recording.video).resolve(): (
            rounded(recording.events),
            rounded(recording.observed.time(label="groom")),
        )
        for recording in read_observations(StudySource(Path(path), **options)).recordings
    }


FOLDERS = st.sampled_from(["", "drug", "videos", "videos/cage 2", "control/drug"])
# How an annotation file in `folder` names the video at `path` below the study's root.
NAMINGS = {
    "from the root": lambda path, folder: path.as_posix(),
    "from the file": lambda path, folder: Path(os.path.relpath(path, folder)).as_posix(),
    "from the project": lambda path, folder: f"study/{path.as_posix()}",
    "absolute": lambda path, folder: Path("study", path).absolute().as_posix(),
    "on another computer": lambda path, folder: "\\".join(["D:", "lab", *path.parts]),
    "before a conversion": lambda path, folder: f"/disk/{path.with_suffix('.AVI').as_posix()}",
    "as a URL": lambda path, folder: f"file:///E:/{quote(path.as_posix())}",
    "by its name": lambda path, folder: path.name,
}


@pytest.mark.slow
@settings(max_examples=120)
@given(
    kinds=st.dictionaries(
        st.builds(Path, FOLDERS, st.sampled_from(["day1.mp4", "day 2.mp4"])),
        st.sampled_from([*FRAMES]),
        min_size=1,
        max_size=4,
    ),
    folder=FOLDERS,
    naming=st.sampled_from([*NAMINGS]),
    write=st.sampled_from(WRITERS),
    bout=st.sampled_from([(1, 3), (2, 9)]),
    has_decoy=st.booleans(),
)
def test_training_and_budgets_read_the_same(
    add_video, tmp_path_factory, kinds, folder, naming, write, bout, has_decoy
):
    os.chdir(tmp_path_factory.mktemp("project"))
    for number, (path, kind) in enumerate(kinds.items()):
        add_video("study" / path, kind)
        with Path("study", path).open("ab") as file:  # No video is a backup of another.
            file.write(b"\0" * number)
    video, kind = next(iter(kinds.items()))
    if has_decoy:  # in the working directory
        add_video(video.name, "long")
    Path("study", folder).mkdir(parents=True, exist_ok=True)
    name = NAMINGS[naming](video, Path(folder))
    file = write(Path("study", folder, "coded"), name, *bout, kind)

    outcomes = []
    for read in (for_training, for_budget):
        try:
            outcomes.append(read("study"))
        except DatasetError as error:
            outcomes.append(str(error))

    assert outcomes[0] == outcomes[1]
    has_namesake = sum(path.name == video.name for path in kinds) > 1
    if not has_namesake or naming in ("from the file", "absolute"):
        events = intervals.shared([bout], RECORDED[kind])
        assert outcomes[0] == {Path("study", video).resolve(): (events, RECORDED[kind])}
    if not folder and isinstance(outcomes[0], dict):
        assert for_budget(file) == outcomes[0]


@pytest.mark.parametrize("events", ["study", "study/events.csv"])
def test_the_folders_in_a_name_choose_among_videos(add_video, caplog, events):
    add_video("study/day1.mp4")
    add_video("study/drug/day1.mp4", "long")
    table(Path("study/events"), "D:/lab/drug/day1.mp4", 1, 6)

    budget = pipelines.time_budget(events)

    assert budget[["video", "percent"]].values.tolist() == [["study/drug/day1.mp4", 25]]
    assert any("drug/day1" in record["where"] for record in budget.attrs["assumptions"])
    assert (
        pipelines.agreement(events, shutil.copy("study/events.csv", "b.csv")).attrs["seconds"] == 20
    )


@pytest.mark.parametrize(
    ("videos", "names"),
    [
        (["study/a/day1.mp4", "study/b/day1.mp4"], ["day1.mp4"]),
        (["study/day1.mp4", "new/day1.mp4"], ["new/day1.mp4"]),
    ],
)
def test_an_ambiguous_name_is_refused_and_the_option_settles_it(add_video, videos, names):
    add_video(videos[0])
    add_video(videos[1], "long")
    add_video("study/day2.mp4")
    table(Path("study/valid"), "day2.mp4", 1, 2)
    table(Path("study/events"), names[0], 1, 6)

    for read in (for_training, for_budget, lambda path: pipelines.agreement(path, path)):
        with pytest.raises(DatasetError, match="--videos"):
            read("study")
    budget = pipelines.time_budget("study", videos=Path(videos[1]).parent)
    assert budget.set_index("video")["observed"][videos[1]] == 20


@pytest.mark.parametrize("prefix", ["", "D:/lab/"])
def test_the_events_of_a_missing_video_do_not_go_to_its_namesake(add_video, prefix):
    add_video("study/day1.mp4")
    rows = (f"{prefix}{name},1,2,groom" for name in ("day1.mp4", "drug/day1.mp4"))
    save("study/events.csv", "video,start,end,label", *rows)

    for read in (for_training, for_budget):
        with pytest.raises(DatasetError, match=r"drug/day1\.mp4"):
            read("study")


def test_the_length_of_an_exports_first_video_is_that_of_the_matched_one(add_video):
    add_video("study/a.mp4")
    add_video("study/drug/a.mp4", "long")
    add_video("study/drug/b.mp4")
    header = "Observation id,Source,Subject,Behavior,Start (s),Stop (s)"
    save("study/export.csv", header, "1,D:/drug/a.mp4;D:/drug/b.mp4,,groom,21,23")

    assert for_budget("study")[Path("study/drug/b.mp4").resolve()][0] == [(1, 3)]
    assert for_training("study")[Path("study/drug/b.mp4").resolve()][0] == [(1, 3)]


def test_a_table_may_name_a_video_from_the_project_and_from_its_folder(add_video):
    add_video("new/day1.mp4")
    save("new/annotations.csv", "video,start,end,label", "new/day1.mp4,1,2,a", "day1.mp4,4,5,a")

    assert pipelines.time_budget("new/annotations.csv")["events"].tolist() == [2]


@pytest.mark.parametrize(("name", "other"), [("a.MTS", "a.mp4"), ("ben/a.mp4", "a.mp4")])
def test_the_editor_and_training_follow_an_exact_path(add_video, name, other):
    video, options = Path("study", name), CsvOptions(root="study")
    add_video(video)
    add_video(Path("study", other))
    open_annotations(video, options).items[0].table.edit(video, [], [Entry(1, 2, "groom")])

    items = open_annotations(Path("study"), options).items

    assert {item.path: item.table.read(item.path) for item in items} == {
        video: [Event(1, 2, "groom")],
        Path("study", other): [],
    }
    assert [*for_training("study")] == [*for_budget("study")] == [video.resolve()]


def test_a_backup_of_a_study_adds_no_recording(add_video):
    for folder in ("study", "study/backup"):
        add_video(f"{folder}/a.mp4")
        table(Path(folder, "annotations"), "a.mp4", 1, 2)
    assert [*for_training("study")] == [*for_budget("study")] == [Path("study/a.mp4").resolve()]


def test_a_path_that_leaves_the_study_is_not_taken_for_a_namesake(add_video):
    add_video("study/a.mp4")
    add_video("other/a.mp4", "long")
    table(Path("study/events"), "../other/a.mp4", 1, 2)
    assert [*for_training("study")] == [*for_budget("study")] == [Path("other/a.mp4").resolve()]


@pytest.mark.parametrize(("ids", "subjects"), [("12", ["", ""]), ("77", ["7"])])
def test_edits_do_not_change_what_a_column_id_means(add_video, ids, subjects):
    add_video("a.mp4")
    rows = f"{ids[0]},a.mp4,1,2,groom", f"{ids[1]},a.mp4,3,4,groom"
    path, video = save("annotations.csv", "id,video,start,end,label", *rows), Path("a.mp4")
    editor = EventTable(path, Path())
    first, second = editor.list_entries(video)
    editor.edit(video, [second], [Entry(5, 6, "groom", cells=first.cells)] * (len(subjects) - 1))
    assert [event.subject for event in EventTable(path, Path()).read(video)] == subjects


def test_edits_keep_the_animals_of_a_column_tier(add_video):
    add_video("a.mp4")
    add_video("b.mp4", "long")
    rows = "m1,a.mp4,1,2,groom", "m2,b.mp4,3,4,groom"
    path = save("annotations.csv", "Tier,video,start,end,label", *rows)
    editor = EventTable(path, Path())
    editor.edit(Path("b.mp4"), editor.list_entries(Path("b.mp4")), [])
    assert EventTable(path, Path()).read(Path("a.mp4"))[0].subject == "m1"


@pytest.mark.parametrize(
    ("name", "lines", "is_refused"),
    [
        ("more", ["video,start,end,what", "a.mp4,3,4,groom"], True),
        ("more", ["video,start,end,what", "b.mp4,3,4,groom"], True),
        ("b", ["start,end,what", "3,4,groom"], True),
        ("a_labels", ["start,end", "3,4"], True),
        ("trials", ["video,start,end", "a.mp4,3,4"], False),
        ("segments", ["video,start,end,predicted,probability", "a.mp4,3,4,groom,0.9"], False),
        ("pilot", ["video,start,end,what", "c.mp4,3,4,groom"], False),
        ("schedule", ["start,end,room", "3,4,lab"], False),
    ],
)
def test_a_budget_lacks_no_table_with_an_unknown_label_column(add_video, name, lines, is_refused):
    add_video("study/a.mp4")
    add_video("study/b.mp4", "long")
    table(Path("study/events"), "a.mp4", 1, 2)
    save(f"study/{name}.csv", *lines)
    if is_refused:
        with pytest.raises(ConfigError, match=f"{name}.csv"):
            pipelines.time_budget("study")
    else:
        assert pipelines.time_budget("study")["events"].tolist() == [1]


def test_a_signed_url_may_be_longer_than_any_file_name(add_video):
    add_video("study/day1.mp4")
    table(Path("study/events"), f"https://lab.org/day1.mp4?signature={'a' * 300}", 1, 2)

    assert for_budget("study/events.csv") == for_training("study") != {}


def test_a_file_in_a_shared_folder_may_have_unreadable_neighbours(monkeypatch):
    path = boris(Path("coded"), "D:/day1.mp4", 1, 2, "short")
    Path("private").mkdir()
    scan = os.scandir

    def refuse_private(folder):
        if "private" in str(folder):
            raise PermissionError
        return scan(folder)

    monkeypatch.setattr(os, "scandir", refuse_private)

    assert pipelines.time_budget(path)["observed"].tolist() == [10]


def test_a_video_from_the_working_folder_is_reported(add_video):
    add_video("day1.mp4")
    table(Path("study/events"), "day1.mp4", 1, 2)

    assert [record["where"] for record in pipelines.time_budget("study").attrs["assumptions"]] == [
        "day1.mp4"
    ]


def test_the_workflows_results_are_no_annotations(add_video):
    add_video("day1.mp4")
    table(Path("events"), "day1.mp4", 1, 2)
    table(Path("results/events/found"), "day1.mp4", 5, 9)

    assert for_budget(".") == for_training(".")
    assert pipelines.time_budget("results/events")["total"].tolist() == [4]


def test_all_commands_report_the_same_assumptions(add_video, caplog):
    add_video("study/day_1.mp4", "failed")
    add_video("study/day2.mp4")
    # BORIS 7 omits a first video of 10 s without events from its export.
    header = "Observation id,Media file,Total length,Subject,Behavior,Start (s),Stop (s)"
    rows = "anna,day 1.avi,22,,groom,1,3", "ben,day 1.avi,22,,groom,1,3"
    save("study/export.csv", header, *rows)
    save("study/export copy.csv", header, *rows)
    write_eaf("study/day2.eaf", {"hand": [(1, 2, "moving")], "foot": [(1, 2, "moving")]})

    records = [
        Assumption(**record) for record in pipelines.time_budget("study").attrs["assumptions"]
    ]
    lines = {*describe_assumptions(records)}

    topics = {"file", "video", "class", "time"}
    assert {record.topic for record in records} == topics
    assert any("22 s" in line for line in lines)
    assert lines == {*caplog.messages}
    on_time = review_times(annotated(CsvOptions(root="study")).sources.values(), Path("study"))
    of_training = update_annotations("study", {"adapter": "csv", "root": "study"})
    assert lines <= {*of_training, *describe_assumptions(on_time)}
    caplog.clear()
    pipelines.agreement("study", table(Path("other/a"), "study/day_1.mp4", 1, 2))
    assert lines <= {*caplog.messages}
    caplog.clear()
    add_video("study/day3.mp4")
    open_annotations(Path("study/day3.mp4"), CsvOptions(root="study"))
    assert lines - {*describe_assumptions(on_time)} == {*caplog.messages}


@pytest.mark.parametrize("ending", ["csv", "boris", "eaf", "json"])
def test_a_search_and_its_files_leave_out_a_dropout(add_video, ending):
    add_video("night.mp4", "failed")
    events = [DetectedEvent(2, 10, "run", 0.9), DetectedEvent(6, 6, "call", 0.9)]
    searched = Searched("night.mp4", 12, FPS, events).remove_gaps(read_timeline(Path("night.mp4")))
    detections = Detections([searched])

    (path,) = write_events(Path(f"events.{ending}"), detections)

    assert [event[:2] for event in searched.events] == [(2, 4), (8, 10)]
    assert detections.observations()[0].intervals == RECORDED["failed"]
    assert any("night.mp4" in note for note in detections.notes())
    if ending in ("csv", "json"):  # The sidecar has the gaps.
        Path("night.mp4").unlink()
    assert pipelines.time_budget(path)[["observed", "total"]].values.tolist() == [[8, 4]]


def test_saying_what_pauses_are_changes_the_training_data(add_video):
    add_video("study/day1.mp4", "failed")
    table(Path("study/events"), "day1.mp4", 2, 9)
    before = annotated(CsvOptions(root="study")).recordings

    save("study/pauses.txt", "still")

    assert annotated(CsvOptions(root="study")).recordings != before
    assert [*for_training("study").values()] == [([(2, 9)], [(0, 12)])]
    assert for_budget("study") == for_training("study")


@pytest.fixture
def open_editor(monkeypatch):
    sources = []

    def serve(playlist, *texts):
        sources.extend(playlist.items)
        raise SystemExit

    def open_on(video):
        with pytest.raises(SystemExit):
            label_here(Path(video), None)
        return sources[-1]

    monkeypatch.setattr("pipelines.cli.label._serve", serve)
    return open_on


@pytest.mark.parametrize("name", ["annotations.csv", "tables/mine.csv"])
def test_the_editor_changes_the_table_that_training_reads(add_video, open_editor, name):
    add_video("study/day1.mp4")
    add_video("study/drug/day1.mp4", "long")
    table(Path("study", name), "D:/lab/drug/day1.mp4", 1, 6)
    save("study.yaml", f"datasets: {{study: {{root: study, annotations: {name}}}}}")

    editor = open_editor("study/drug/day1.mp4")
    editor.table.edit(editor.path, [], [Entry(8, 9, "rear")])

    recordings = annotated(read_dataset_options(Path("study"))).recordings
    expected = [Event(1, 6, "groom"), Event(8, 9, "rear")]
    assert {one.path: [*one.events] for one in recordings if one.events} == {
        "drug/day1.mp4": expected
    }
    assert editor.table.read(editor.path) == expected


def test_the_editor_refuses_labels_that_training_would_ignore(add_video, open_editor):
    add_video("study/day1.mp4")
    add_video("study/day2.mp4")
    boris(Path("study/coded"), "day1.mp4", 1, 2, "short")
    save("study.yaml", "datasets: {study: {root: study, annotations: coded.boris}}")

    with pytest.raises(ConfigError, match=r"coded\.boris"):
        open_editor("study/day2.mp4")


def test_asking_reads_with_the_settings_of_training(add_video):
    add_video("study/day1.mp4")
    save("study.yaml", "datasets: {study: {root: study, frame_rate: 10, fully_marked: true}}")

    expected = CsvOptions(root="study", frame_rate=10, fully_marked=True)
    assert read_dataset_options(Path("study")) == expected

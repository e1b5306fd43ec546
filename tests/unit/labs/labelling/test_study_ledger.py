"""Random studies: after each step, budgets, agreement and training data equal a plain ledger."""

import csv
import json
import os
from contextlib import ExitStack, chdir
from copy import deepcopy
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest
from hypothesis import Phase, seed, settings
from hypothesis import strategies as st
from hypothesis.stateful import (
    RuleBasedStateMachine,
    initialize,
    invariant,
    precondition,
    rule,
    run_state_machine_as_test,
)

from pipelines import PipelineError, agreement, time_budget
from pipelines.labs.datasets.csv_adapter import annotated_recordings
from pipelines.settings.datasets import CsvOptions
from tests import ledger
from tests.answers import answered
from tests.ledger import ADDED, ANIMALS, DETECTABLE, SLOT_SECONDS, SLOTS, SOCIAL, Scoring, cells
from tests.searches import SECONDS, motion, searched, write_search

ANNOTATIONS, STATUS = Path("train/annotations.csv"), "review_status"
CLASSES, BEHAVIOURS = "reviewed_classes", (*DETECTABLE, ADDED)
OLD, NEW, MARKER = ("old1", "old2"), ("new1", "new2"), "lights"


def any_cell(videos, behaviours=DETECTABLE):
    return st.sampled_from(sorted(cells(videos, behaviours)))


DURATIONS, PEOPLE = st.sampled_from([2, 0, 3]), st.sampled_from(["first", "second"])
DETECTIONS = st.dictionaries(
    any_cell(NEW, BEHAVIOURS), st.sampled_from([2, 3]), min_size=10, max_size=20
)
SOME_SLOTS = st.sets(st.sampled_from(SLOTS), min_size=1, max_size=2)


def write_tracks(path, speed):
    path.parent.mkdir(exist_ok=True)
    rows = [f"{n},hen,{9 + speed * n},30\n{n},cock,60,{9 + n}\n" for n in range(2 * SECONDS)]
    path.write_text("frame,subject,x,y\n" + "".join(rows))
    path.with_name("track_settings.csv").write_text("video,fps\n,2\n")


def read_rows(path):
    return [*csv.DictReader(path.read_text().splitlines())]


def write_rows(path, rows):
    with path.open("w", newline="") as file:
        writer = csv.DictWriter(file, [*dict.fromkeys(name for row in rows for name in row)])
        writer.writeheader()
        writer.writerows(rows)


def behaviour_of(label):
    """A class is renamed by appending an x."""
    return label.rstrip("x")


def is_in(row, cell):
    slot = float(row["start"]) // SLOT_SECONDS
    return (row["subject"], behaviour_of(row["label"]), slot) == cell[1:]


class Session:
    """`motion label`, with the requests that its page would send."""

    def __init__(self, arguments, study):
        self.handlers, self.study = motion(f"label {arguments}"), study

    def set_bout(self, cell, duration, status=""):
        added = [self.study.as_row(cell, duration) | {"cells": {STATUS: status} if status else {}}]
        self._edit(cell.video, lambda row: is_in(row, cell), added if duration else [])

    def mark(self, video, slot, behaviours, status=""):
        """Replace the marks of a slot; without `behaviours`, unmark it."""
        mark = {"start": slot * SLOT_SECONDS, "end": (slot + 1) * SLOT_SECONDS, "label": "nothing"}
        classes = json.dumps(sorted(self.study.names[name] for name in behaviours))
        added = [mark | {"cells": {STATUS: status, CLASSES: classes}}]
        self._edit(video, lambda row: mark.items() <= row.items(), added if behaviours else [])

    def _edit(self, video, is_removed, added):
        recordings = self.handlers["GET recordings"]().json
        index = [Path(recording["name"]).stem for recording in recordings].index(video)
        edit = {"removed": [*filter(is_removed, recordings[index]["entries"])], "added": added}
        self.handlers["POST edit/<int:index>"](index=index, sent=json.dumps(edit).encode())


def read_budget(path):
    table = time_budget(path).query("bin == 0 and label != @MARKER")
    rows = {
        (Path(row.video).stem, row.subject, row.label): [
            round(getattr(row, name, 0), 2) for name in ("events", "total", "observed", "reviewed")
        ]
        for row in table.itertuples()
    }
    assert len(rows) == len(table)
    return rows


def read_training_data(root):
    return annotated_recordings(CsvOptions(root=root))


def covers(spans, slot):
    start, end = slot * SLOT_SECONDS, (slot + 1) * SLOT_SECONDS
    return any(low < end and start < (high or SECONDS) for low, high in spans)


class Study(RuleBasedStateMachine):
    def __init__(self):
        super().__init__()
        self.folder = ExitStack()
        self.folder.enter_context(chdir(self.folder.enter_context(TemporaryDirectory())))
        for speed, video in enumerate(OLD + NEW, start=1):
            write_tracks(Path("train" if video in OLD else "new", f"{video}.csv"), speed)
        self.annotations, self.partly_observed, self.with_marker = Scoring(), set(), set()
        # Two people review the rounds of one model, and a third reviews another model.
        self.reviews = {"first": Scoring(), "second": Scoring(), "social": Scoring()}
        self.review_paths, self.in_training = {}, {}
        self.results = {}
        self.round, self.videos, self.video_folder = 0, NEW[:1], Path("new")
        self.names = {name: name for name in (*BEHAVIOURS, SOCIAL)}

    def teardown(self):
        self.folder.close()

    def as_row(self, cell, duration):
        start, end = cell.times(duration)
        return {
            "start": start,
            "end": end,
            "label": self.names[cell.behaviour],
            "subject": cell.animal,
        }

    @initialize(detections=DETECTIONS)
    def begin(self, detections):
        """The first slot, whose bouts stay, shows each animal and behaviour."""
        self.annotations.marked = cells(OLD, slots=[0])
        self.annotations.bouts = dict.fromkeys(sorted(self.annotations.marked), 2)
        rows = [{"video": f"{c.video}.csv", **self.as_row(c, 2)} for c in self.annotations.bouts]
        mark = {
            "start": 0,
            "end": SLOT_SECONDS,
            "label": "nothing",
            CLASSES: json.dumps(DETECTABLE),
        }
        write_rows(ANNOTATIONS, rows + [{"video": f"{video}.csv", **mark} for video in OLD])
        self._start_round(detections, DETECTABLE)
        self._mark("first", NEW[0], [1])

    @rule(cell=any_cell(OLD, BEHAVIOURS).filter(lambda cell: cell.slot), duration=DURATIONS)
    def annotate(self, cell, duration):
        session = Session("train", self)
        session.set_bout(cell, duration)
        self.annotations.set_bout(cell, duration)
        if cell._replace(behaviour="groom") not in self.annotations.marked:
            offered = {cell.behaviour for cell in self.annotations.bouts}
            session.mark(cell.video, cell.slot, offered)
            self.annotations.marked |= cells([cell.video], offered, [cell.slot])

    @rule(video=st.sampled_from(OLD))
    def count_only_the_annotated_part(self, video):
        rows = read_rows(ANNOTATIONS)
        for row in rows:
            if (row["video"], row["label"]) == (f"{video}.csv", "nothing"):
                row[STATUS] = "observed"
        write_rows(ANNOTATIONS, rows)
        self.partly_observed.add(video)

    @rule(video=st.sampled_from(OLD))
    def add_a_marker_and_an_unlabelled_recording(self, video):
        marker = {"video": f"{video}.csv", "start": 19.5, "end": 19.5, "label": MARKER}
        write_rows(ANNOTATIONS, [*read_rows(ANNOTATIONS), marker])
        write_tracks(Path("train/unlabelled.csv"), 9)
        self.with_marker.add(video)

    @rule(detections=DETECTIONS, lacking=st.sets(st.sampled_from(BEHAVIOURS[1:]), max_size=2))
    def search_with_another_model(self, detections, lacking):
        self._start_round(detections, [name for name in BEHAVIOURS if name not in lacking])

    @rule(detections=DETECTIONS)
    def move_the_recordings_and_search_again(self, detections):
        self.video_folder = self.video_folder.rename(f"disk{self.round}")
        ANNOTATIONS.touch()  # Unlike separate commands, this process caches the training data.
        if "social" in self.review_paths:
            self._search_for_attacks()
        self._start_round(detections, self.behaviours)
        self._update_the_training()

    @precondition(lambda self: self.videos != NEW and not self.is_search_edited)
    @rule()
    def search_more_recordings(self):
        self.videos = NEW
        self._write_search(self.search_path, *self._describe_search("first"))
        self._resume_reviews()

    @rule(slots=SOME_SLOTS, cell=any_cell(NEW[:1], [SOCIAL]))
    def review_a_model_of_other_behaviours(self, slots, cell):
        self._search_for_attacks()
        self._open_review("social").set_bout(cell, 0)
        self.reviews["social"].set_bout(cell, 0)
        self._mark("social", NEW[0], slots)
        self._add_to_the_training("social")

    @rule(data=st.data(), duration=DURATIONS)
    def edit_the_search_by_hand(self, data, duration):
        cell = data.draw(any_cell(NEW[:1], self.behaviours).filter(lambda cell: cell.slot))
        self._edit_by_hand(self.search_path, cell, duration)
        self.detections.set_bout(cell, duration)
        self.is_search_edited = True
        self._resume_reviews()

    @rule(data=st.data())
    def rename_a_class(self, data):
        behaviour = data.draw(st.sampled_from(self.behaviours))
        former = self.names[behaviour]
        for path in (ANNOTATIONS, self.search_path, *self.review_paths.values()):
            path.write_bytes(path.read_bytes().replace(former.encode(), f"{former}x".encode()))
        self.names[behaviour], self.is_search_edited = f"{former}x", True
        self._resume_reviews()
        self._update_the_training()

    @rule(person=PEOPLE, data=st.data())
    def correct(self, person, data):
        session = self._open_review(person)
        edits = st.dictionaries(any_cell(self.videos), DURATIONS, min_size=2, max_size=5)
        for cell, duration in data.draw(edits).items():
            session.set_bout(cell, duration, "corrected")
            self.reviews[person].set_bout(cell, duration, is_checked=True)

    @rule(person=PEOPLE, cell=any_cell(NEW[:1]), duration=DURATIONS)
    def edit_a_review_by_hand(self, person, cell, duration):
        self._open_review(person)
        self._edit_by_hand(self.review_paths[person], cell, duration)
        self.reviews[person].set_bout(cell, duration)

    @rule(data=st.data())
    def mark(self, data):
        video = data.draw(st.sampled_from(self.videos))
        for person in ("first", "second"):
            self._mark(person, video, data.draw(SOME_SLOTS))

    @rule(person=PEOPLE, slots=SOME_SLOTS)
    def unmark(self, person, slots):
        session = self._open_review(person)
        for slot in slots:
            session.mark(NEW[0], slot, ())
        self.reviews[person].marked -= cells(NEW[:1], BEHAVIOURS, slots)
        self._update_the_training()

    @rule(person=PEOPLE, data=st.data(), slots=st.sets(st.sampled_from(SLOTS), max_size=2))
    def add_a_class(self, person, data, slots):
        cell = data.draw(any_cell(self.videos, [ADDED]))
        self._open_review(person).set_bout(cell, 2, "added")
        self.reviews[person].set_bout(cell, 2, is_checked=True)
        self._mark(person, cell.video, slots)

    @rule(person=PEOPLE, behaviour=st.sampled_from([ADDED, "rear"]))
    def remove_a_class(self, person, behaviour):
        self._open_review(person)
        path, name = self.review_paths[person], self.names[behaviour]
        rows = [row for row in read_rows(path) if row["label"] != name]
        for row in rows:
            if row.get(CLASSES):
                row[CLASSES] = json.dumps(sorted({*json.loads(row[CLASSES])} - {name}))
        write_rows(path, rows)
        self.reviews[person].remove_class(behaviour)

    @rule(slots=SOME_SLOTS)
    def review_and_add_to_the_training(self, slots):
        self._mark("first", self.videos[-1], slots)
        self._add_to_the_training("first")

    @invariant()
    def budgets_of_reviews_agree(self):
        for person, path in self.review_paths.items():
            review = self.reviews[person]
            observed = review.searched | review.marked
            assert self._read(read_budget, path) == self._budget(
                review.bouts, observed, review.marked
            )

    @invariant()
    def the_folder_of_all_rounds_has_the_latest_of_each_model(self):
        # The two models' bouts share the ledger's few slots, so they may coincide.
        rows = answered(lambda: self._read(read_budget, "searches"), "add")
        for review in self.reviews["first"], self.reviews["social"]:
            expected = self._budget(review.bouts, review.searched, review.marked)
            assert {key: rows.get(key) for key in expected} == expected

    @invariant()
    def the_budget_of_the_training_folder_agrees(self):
        bouts, marked = self._list_training_data()
        # Only a marker in the last slot can be outside the marks.
        last_marked = {cell.video for cell in marked if cell.slot == SLOTS[-1]}
        observed = cells(self.with_marker - last_marked - self.partly_observed) | marked
        reviewed = observed if self.in_training else ()
        assert self._read(read_budget, "train") == self._budget(bouts, observed, reviewed)

    @precondition(lambda self: "second" in self.review_paths)
    @invariant()
    def agreement_counts_what_both_marked(self):
        first, second = self.reviews["first"], self.reviews["second"]
        paths = self.review_paths["first"], self.review_paths["second"]
        if not (common := first.marked & second.marked):
            with pytest.raises(PipelineError):
                agreement(*paths)
        if common.isdisjoint(first.bouts | second.bouts):
            return
        table = self._read(agreement, *paths)
        slots = {(cell.video, cell.animal, cell.slot) for cell in common}
        assert table.attrs["seconds"] == pytest.approx(len(slots) * SLOT_SECONDS)
        for behaviour in BEHAVIOURS:
            compared = {cell for cell in common if cell.behaviour == behaviour}
            if (kappa := ledger.kappa(first.bouts, second.bouts, compared)) is not None:
                row = table.set_index("label").loc[self.names[behaviour]]
                assert row.kappa == pytest.approx(kappa, abs=1e-3)
                assert row.matched == len(compared & first.bouts.keys() & second.bouts.keys())

    @invariant()
    def the_training_data_agree(self):
        bouts, expected_marks = self._list_training_data()
        events, marked, behaviours = [], set(), {cell.behaviour for cell in bouts}
        for recording in self._read(read_training_data, "train"):
            video = Path(recording.path).stem
            events += [(video, *event) for event in recording.events if event.label != MARKER]
            for cell in cells([video], behaviours):
                observed = recording.observed_spans(cell.animal, SECONDS)
                unobserved = recording.unobserved_spans(cell.animal, SECONDS)
                gaps = unobserved.get(self.names[cell.behaviour], ())
                is_observed = covers(observed, cell.slot) and not covers(gaps, cell.slot)
                if is_observed and covers(recording.marked, cell.slot):
                    marked.add(cell)
        assert sorted(events) == sorted(
            (cell.video, *self.as_row(cell, duration).values()) for cell, duration in bouts.items()
        )
        assert marked == {cell for cell in expected_marks if cell.behaviour in behaviours}

    def _read(self, read, *paths):
        """Read again only if a file has changed, since most steps change few."""
        patterns = (f"{path}/*.csv*" if Path(path).is_dir() else f"{path}*" for path in paths)
        files = sorted(
            file for pattern in patterns for file in Path().glob(pattern) if file.is_file()
        )
        key = read, *paths, self.video_folder, *map(Path.read_bytes, files)
        if key not in self.results:
            self.results[key] = read(*paths)
        return self.results[key]

    def _budget(self, *scoring):
        rows = ledger.budget(*scoring)
        return {(*key[:2], self.names[key[2]]): values for key, values in rows.items()}

    def _list_training_data(self):
        parts = self.annotations, *self.in_training.values()
        bouts = {cell: part.bouts[cell] for part in parts for cell in part.marked & {*part.bouts}}
        return bouts, set().union(*(part.marked for part in parts))

    def _add_to_the_training(self, person):
        motion(f"label {self.review_paths[person]} --into train")
        self.in_training[person] = deepcopy(self.reviews[person])
        if not self.reviews[person].marked:
            del self.in_training[person]

    def _update_the_training(self):
        for person in [*self.in_training]:
            self._add_to_the_training(person)

    def _edit_by_hand(self, path, cell, duration):
        video = f"{self.video_folder}/{cell.video}.csv"
        rows = [row for row in read_rows(path) if not (row["video"] == video and is_in(row, cell))]
        if duration:
            rows.append({"video": video, **self.as_row(cell, duration)})
        write_rows(path, rows)

    def _start_round(self, detections, behaviours):
        self.round, self.behaviours, self.is_search_edited = self.round + 1, behaviours, False
        self.search_path, self.detections = Path(f"searches/round{self.round}.csv"), Scoring()
        for cell, duration in (dict.fromkeys(cells(NEW, behaviours, [0]), 2) | detections).items():
            self.detections.set_bout(cell, duration * (cell.behaviour in behaviours))
        self._write_search(self.search_path, *self._describe_search("first"))
        self._resume_reviews()

    def _search_for_attacks(self):
        self._write_search("searches/social.csv", *self._describe_search("social"))

    def _describe_search(self, person):
        if person == "social":
            return "social", NEW[:1], [SOCIAL], dict.fromkeys(cells(NEW, [SOCIAL], [0, 2]), 2)
        return f"model{self.round}", self.videos, self.behaviours, self.detections.bouts

    def _write_search(self, path, model, videos, behaviours, bouts):
        events = {video: [] for video in NEW}
        for cell, duration in sorted(bouts.items()):
            label = self.names[cell.behaviour]
            events[cell.video].append((*cell.times(duration), label, 0.9, cell.animal))
        recordings = [
            searched(f"{self.video_folder}/{video}.csv", *events[video], subjects=ANIMALS)
            for video in videos
        ]
        write_search(path, *recordings, classes=[*map(self.names.get, behaviours)], model=model)

    def _open_review(self, person):
        model, videos, behaviours, bouts = self._describe_search(person)
        version = model, self.video_folder, [*map(self.names.get, behaviours)]
        self.reviews[person].take_search(version, videos, behaviours, bouts)
        if person == "second":
            self.review_paths[person] = Path("second.csv")
            return Session(f"{self.search_path} --table second.csv", self)
        search = Path("searches/social.csv") if person == "social" else self.search_path
        self.review_paths[person] = search.with_stem(f"{search.stem}_reviewed")
        return Session(search, self)

    def _resume_reviews(self):
        for person in self.review_paths:
            self._open_review(person)

    def _mark(self, person, video, slots):
        session, review = self._open_review(person), self.reviews[person]
        offered = {cell.behaviour for cell in (*review.searched, *review.bouts, *review.marked)}
        for slot in sorted(slots):
            session.mark(video, slot, offered, "reviewed")
        review.marked |= cells([video], offered, slots)


@pytest.mark.slow
@pytest.mark.parametrize("number", os.environ.get("LEDGER_SEEDS", "0").split())
@pytest.mark.usefixtures("usual_answers")
def test_a_study_agrees_with_its_ledger(number, monkeypatch):
    # Each command would check the packages, and search all rows of the tracks for a header.
    monkeypatch.setattr("pipelines.runner.launch.check_packages", lambda: None)
    monkeypatch.setattr("pipelines.io.csv_rows.MAX_ABOVE", 3)
    # Shrinking would take many minutes.
    limits = settings(
        max_examples=8, stateful_step_count=16, phases=[Phase.generate], report_multiple_bugs=False
    )
    run_state_machine_as_test(seed(int(number))(Study), settings=limits)


@pytest.mark.slow
def test_rounds_before_and_after_a_move_are_of_one_recording(monkeypatch):
    monkeypatch.setattr("pipelines.runner.launch.check_packages", lambda: None)
    study = Study()
    with study.folder:
        study.begin({})
        study.move_the_recordings_and_search_again({})

        assert {*time_budget("searches")["video"]} == {"disk1/new1.csv"}

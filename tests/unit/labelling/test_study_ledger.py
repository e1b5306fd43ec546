"""Random studies: after each step, budgets, agreement and training data equal a plain ledger."""

import csv
import json
import os
from contextlib import ExitStack, chdir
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
from pipelines.data.own.csv_adapter import annotated_recordings
from pipelines.settings.datasets import CsvOptions
from tests import ledger
from tests.ledger import ADDED, ANIMALS, DETECTABLE, SLOT_SECONDS, SLOTS, Scoring, cells
from tests.searches import SECONDS, motion, searched, write_search

ANNOTATIONS, STATUS = Path("train/annotations.csv"), "review_status"
OLD, NEW, MARKER = ("old1", "old2"), ("new1", "new2"), "lights"


def any_cell(videos, behaviours=DETECTABLE):
    return st.sampled_from(sorted(cells(videos, behaviours)))


DURATIONS, PEOPLE = st.sampled_from([2, 0, 3]), st.sampled_from(["first", "second"])
DETECTIONS = st.dictionaries(any_cell(NEW), st.sampled_from([2, 3]), min_size=10, max_size=20)
SOME_SLOTS = st.sets(st.sampled_from(SLOTS), min_size=1, max_size=2)


def write_tracks(path, speed):
    path.parent.mkdir(exist_ok=True)
    rows = [f"{n},hen,{9 + speed * n},30\n{n},cock,60,{9 + n}\n" for n in range(10 * SECONDS)]
    path.write_text("frame,subject,x,y\n" + "".join(rows))
    path.with_name("track_settings.csv").write_text("video,fps\n,10\n")


def read_rows(path):
    return [*csv.DictReader(path.read_text().splitlines())]


def write_rows(path, rows):
    with path.open("w", newline="") as file:
        writer = csv.DictWriter(file, [*dict.fromkeys(name for row in rows for name in row)])
        writer.writeheader()
        writer.writerows(rows)


def as_row(cell, duration):
    start, end = cell.times(duration)
    return {"start": start, "end": end, "label": cell.behaviour, "subject": cell.animal}


def is_in(row, cell):
    return (row["subject"], row["label"], float(row["start"]) // SLOT_SECONDS) == cell[1:]


def edit_by_hand(path, cell, duration):
    video = f"new/{cell.video}.csv"
    rows = [row for row in read_rows(path) if not (row["video"] == video and is_in(row, cell))]
    if duration:
        rows.append({"video": video, **as_row(cell, duration)})
    write_rows(path, rows)


class Session:
    """`motion label`, with the requests that its page would send."""

    def __init__(self, arguments):
        self.handlers = motion(f"label {arguments}")

    def set_bout(self, cell, duration, status=""):
        added = [as_row(cell, duration) | {"cells": {STATUS: status} if status else {}}]
        self._edit(cell.video, lambda row: is_in(row, cell), added if duration else [])

    def mark(self, video, slot, more_cells):
        times = {"start": slot * SLOT_SECONDS, "end": (slot + 1) * SLOT_SECONDS}
        self._edit(video, lambda row: False, [times | {"label": "nothing", "cells": more_cells}])

    def _edit(self, video, is_removed, added):
        recordings = self.handlers["GET recordings"]().json
        index = [Path(recording["name"]).stem for recording in recordings].index(video)
        edit = {"removed": [*filter(is_removed, recordings[index]["entries"])], "added": added}
        self.handlers["POST edit/<int:index>"](index=index, sent=json.dumps(edit).encode())


def read_budget(path):
    table = time_budget(path).query("bin == 0")
    return {
        (Path(row.video).stem, row.subject, row.label): [
            round(getattr(row, name, 0), 2) for name in ("events", "total", "observed", "reviewed")
        ]
        for row in table.itertuples()
        if row.label != MARKER
    }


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
        self.annotations, self.in_training, self.partly_observed = Scoring(), Scoring(), set()
        self.reviews, self.review_paths = {"first": Scoring(), "second": Scoring()}, {}
        self.round, self.videos = 0, NEW[:1]

    def teardown(self):
        self.folder.close()

    @initialize(detections=DETECTIONS)
    def begin(self, detections):
        """The first slot, which is never edited, shows each animal and behaviour."""
        self.annotations.marked = cells(OLD, slots=[0])
        self.annotations.bouts = dict.fromkeys(sorted(self.annotations.marked), 2)
        rows = [{"video": f"{c.video}.csv", **as_row(c, 2)} for c in self.annotations.bouts]
        mark = {"start": 0, "end": SLOT_SECONDS, "label": "nothing"}
        write_rows(ANNOTATIONS, rows + [{"video": f"{video}.csv", **mark} for video in OLD])
        self._start_round(detections)

    @rule(cell=any_cell(OLD).filter(lambda cell: cell.slot), duration=DURATIONS)
    def annotate(self, cell, duration):
        session = Session("train")
        session.set_bout(cell, duration)
        self.annotations.set_bout(cell, duration)
        if cell not in self.annotations.marked:
            session.mark(cell.video, cell.slot, {})
            self.annotations.marked |= cells([cell.video], slots=[cell.slot])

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
        marker = {"video": f"{video}.csv", "start": 0.5, "end": 0.5, "label": MARKER}
        write_rows(ANNOTATIONS, [*read_rows(ANNOTATIONS), marker])
        write_tracks(Path("train/unlabelled.csv"), 9)

    @rule(detections=DETECTIONS)
    def search_with_another_model(self, detections):
        self._start_round(detections)
        self._resume_reviews()

    @precondition(lambda self: self.videos != NEW)
    @rule()
    def search_more_recordings(self):
        self.videos = NEW
        self._write_search()

    @rule(cell=any_cell(NEW[:1]), duration=DURATIONS)
    def edit_the_search_by_hand(self, cell, duration):
        edit_by_hand(self.search_path, cell, duration)
        self.detections.set_bout(cell, duration)
        self._resume_reviews()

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
        edit_by_hand(self.review_paths[person], cell, duration)
        self.reviews[person].set_bout(cell, duration)

    @rule(data=st.data())
    def mark_as_reviewed(self, data):
        video = data.draw(st.sampled_from(self.videos))
        for person in self.reviews:
            self._mark(self._open_review(person), person, video, data.draw(SOME_SLOTS))

    @rule(person=PEOPLE, data=st.data())
    def add_a_behaviour(self, person, data):
        session, cell = self._open_review(person), data.draw(any_cell(self.videos, [ADDED]))
        session.set_bout(cell, 2, "added")
        self.reviews[person].set_bout(cell, 2, is_checked=True)
        self._mark(session, person, cell.video, [cell.slot])

    @rule(slots=SOME_SLOTS)
    def review_and_add_to_the_training(self, slots):
        self._mark(self._open_review("first"), "first", self.videos[-1], slots)
        motion(f"label {self.search_path} --into train")
        review = self.reviews["first"]
        self.in_training.marked = {*review.marked}
        self.in_training.bouts = {c: review.bouts[c] for c in review.marked & review.bouts.keys()}

    @invariant()
    def budgets_of_reviews_agree(self):
        for person, path in self.review_paths.items():
            review = self.reviews[person]
            observed = review.searched | review.marked
            assert read_budget(path) == ledger.budget(review.bouts, observed, review.marked)

    @invariant()
    def the_budget_of_the_training_folder_agrees(self):
        observed = cells({*OLD} - self.partly_observed) | self.annotations.marked
        observed |= self.in_training.marked
        bouts = self.annotations.bouts | self.in_training.bouts
        reviewed = observed if self.in_training.marked else ()
        assert read_budget("train") == ledger.budget(bouts, observed, reviewed)

    @precondition(lambda self: len(self.review_paths) == 2)
    @invariant()
    def agreement_counts_what_both_reviewed(self):
        first, second = self.reviews.values()
        paths = self.review_paths["first"], self.review_paths["second"]
        if not (common := first.marked & second.marked):
            with pytest.raises(PipelineError):
                agreement(*paths)
            return
        table = agreement(*paths)
        slots = {(cell.video, cell.animal, cell.slot) for cell in common}
        assert table.attrs["seconds"] == pytest.approx(len(slots) * SLOT_SECONDS)
        for behaviour in (*DETECTABLE, ADDED):
            compared = {cell for cell in common if cell.behaviour == behaviour}
            if (kappa := ledger.kappa(first.bouts, second.bouts, compared)) is not None:
                row = table.set_index("label").loc[behaviour]
                assert row.kappa == pytest.approx(kappa, abs=1e-3)
                assert row.matched == len(compared & first.bouts.keys() & second.bouts.keys())

    @invariant()
    def the_training_data_agree(self):
        expected = self.annotations.bouts | self.in_training.bouts
        events, marked = [], set()
        for recording in annotated_recordings(CsvOptions(root="train")):
            video = Path(recording.path).stem
            events += [(video, *event) for event in recording.events if event.label != MARKER]
            for cell in cells([video], {cell.behaviour for cell in expected}):
                observed = recording.observed_spans(cell.animal, SECONDS)
                gaps = recording.unobserved_spans(cell.animal, SECONDS).get(cell.behaviour, ())
                is_observed = covers(observed, cell.slot) and not covers(gaps, cell.slot)
                if is_observed and covers(recording.marked, cell.slot):
                    marked.add(cell)
        assert sorted(events) == sorted(
            (cell.video, *as_row(cell, duration).values()) for cell, duration in expected.items()
        )
        assert marked == self.annotations.marked | self.in_training.marked

    def _start_round(self, detections):
        self.round += 1
        self.search_path, self.detections = Path(f"round{self.round}.csv"), Scoring()
        self.detections.bouts = dict.fromkeys(cells(NEW, DETECTABLE[:1], [0]), 2) | detections
        self._write_search()

    def _write_search(self):
        events = {video: [] for video in NEW}
        for cell, duration in sorted(self.detections.bouts.items()):
            events[cell.video].append((*cell.times(duration), cell.behaviour, 0.9, cell.animal))
        recordings = [
            searched(f"new/{video}.csv", *events[video], subjects=ANIMALS) for video in self.videos
        ]
        write_search(self.search_path, *recordings, model=f"model{self.round}")

    def _open_review(self, person):
        self.reviews[person].take_search(self.videos, self.detections.bouts)
        if person == "second":
            self.review_paths[person] = Path("second.csv")
            return Session(f"{self.search_path} --table second.csv")
        self.review_paths[person] = Path(f"round{self.round}_reviewed.csv")
        return Session(self.search_path)

    def _resume_reviews(self):
        for person in self.review_paths:
            self._open_review(person)

    def _mark(self, session, person, video, slots):
        review = self.reviews[person]
        offered = sorted({*DETECTABLE, *(cell.behaviour for cell in review.bouts)})
        for slot in sorted(slots):
            session.mark(video, slot, {STATUS: "reviewed", "reviewed_classes": json.dumps(offered)})
        review.marked |= cells([video], offered, slots)


@pytest.mark.slow
@pytest.mark.parametrize("number", os.environ.get("LEDGER_SEEDS", "0").split())
def test_a_study_agrees_with_its_ledger(number):
    # Shrinking would take many minutes.
    limits = settings(max_examples=10, stateful_step_count=16, phases=[Phase.generate])
    run_state_machine_as_test(seed(int(number))(Study), settings=limits)

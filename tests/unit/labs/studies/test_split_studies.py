"""However a study's events are split over files and edited, commands give true totals or ask."""

import json
import os
import random
import shutil
from collections import defaultdict
from contextlib import chdir
from pathlib import Path

import pandas as pd
import pytest

from pipelines import agreement, time_budget
from pipelines.labs.datasets.csv_adapter import annotated_recordings
from pipelines.labs.studies.study_file import OpenQuestionsError, store_answers
from pipelines.settings.datasets import CsvOptions
from tests.searches import SECONDS, motion
from tests.unit.labs.labelling.conftest import write_clip

SEEDS = [*map(int, os.environ.get("STUDY_SEEDS", "0 1 2 3 19").split())]
FOLDERS = {"a": "day1", "bb": "day1", "ccc": "day2", "dddd": "day2/late"}  # by video
LABELS, STARTS = ("groom", "rear"), range(1, SECONDS - 1, 2)
COLUMNS = ["video", "start", "end", "label"]
# The sources are parts of one annotation, and whatever they lack did not happen.
TRUE_ANSWERS = {"add", "no_events", "read", "whole_video", "zero"}


def write_table(path, bouts):
    pd.DataFrame(bouts, columns=COLUMNS).to_csv(path, index=False)


def write_audacity(path, bouts):
    path.write_text("".join(f"{start}.0\t{end}.0\t{label}\n" for _, start, end, label in bouts))


def write_boris(path, bouts):
    observations = {
        Path(name).stem: {
            "type": "MEDIA",
            "file": {"1": [name]},
            "media_info": {"length": {name: SECONDS}},
            "events": sorted(
                [time, "", label, "", ""]
                for video, *times, label in bouts
                for time in times
                if video == name
            ),
        }
        for name, *_ in bouts
    }
    ethogram = dict(enumerate({"code": label, "type": "State event"} for label in LABELS))
    path.write_text(json.dumps({"behaviors_conf": ethogram, "observations": observations}))


def write_elan(path, bouts):
    slots = "".join(
        f'<TIME_SLOT TIME_SLOT_ID="t{time}" TIME_VALUE="{1000 * time}"/>' for time in range(SECONDS)
    )
    annotations = "".join(
        f'<ANNOTATION><ALIGNABLE_ANNOTATION ANNOTATION_ID="a{start}" TIME_SLOT_REF1="t{start}" '
        f'TIME_SLOT_REF2="t{end}"><ANNOTATION_VALUE>{label}</ANNOTATION_VALUE>'
        "</ALIGNABLE_ANNOTATION></ANNOTATION>"
        for _, start, end, label in bouts
    )
    path.write_text(
        '<ANNOTATION_DOCUMENT><HEADER TIME_UNITS="milliseconds"><MEDIA_DESCRIPTOR '
        f'MEDIA_URL="{bouts[0][0]}" MIME_TYPE="video/avi"/></HEADER><TIME_ORDER>{slots}'
        f'</TIME_ORDER><TIER TIER_ID="default">{annotations}</TIER></ANNOTATION_DOCUMENT>'
    )


WRITERS = {".csv": write_table, ".txt": write_audacity, ".boris": write_boris, ".eaf": write_elan}


def answering(command):
    """Run a command until it has no more questions. No question may be asked twice."""
    asked = set()
    while True:
        try:
            return command()
        except OpenQuestionsError as error:
            path, message = error.path, str(error)
            questions = [question for group in error.by_text.values() for question in group]
        answers = {question: TRUE_ANSWERS.intersection(question.choices) for question in questions}
        assert all(answers.values()), message
        assert asked.isdisjoint(question[:2] for question in questions), message
        asked.update(question[:2] for question in questions)
        store_answers(path, {question: answer for question, (answer,) in answers.items()})


class SplitStudy:
    """A study on disk, and its true bouts as (start, end, label) by video.

    Only study.yaml says how far a study reaches. Without it, a command sees no further than the
    files in the folder above its own, and `motion compare` reads each folder alone.
    """

    def __init__(self, root, videos, rng, has_study_file):
        self.root, self.rng, self.bouts, self.has_study_file = root, rng, {}, has_study_file
        project = "coded/all.boris" if has_study_file else "all.boris"
        by_file = defaultdict(list)
        without_events = rng.choice([None, "a", "bb"])
        for name, folder in FOLDERS.items():
            video = root / folder / f"{name}.avi"
            video.parent.mkdir(parents=True, exist_ok=True)
            shutil.copyfile(videos / video.name, video)
            starts = [] if name == without_events else sorted(rng.sample(STARTS, 4))
            self.bouts[name] = {(start, start + 1, rng.choice(LABELS)) for start in starts}
            files = [
                *(root / file for file in ("annotations.csv", "events.csv", project)),
                *(video.with_name(file) for file in ("annotations.csv", "day.boris")),
                *map(video.with_suffix, (".csv", ".txt", ".eaf")),
            ]
            files = rng.sample(files, rng.randint(1, 3))
            for bout in sorted(self.bouts[name]):
                for file in {*rng.choices(files, k=rng.choice([1, 1, 2]))}:
                    by_file[file].append(
                        (Path(os.path.relpath(video, file.parent)).as_posix(), *bout)
                    )
        for file, bouts in by_file.items():
            file.parent.mkdir(exist_ok=True)
            WRITERS[file.suffix](file, bouts)
        if has_study_file:
            (root / "study.yaml").touch()
        self.foreign_files = {file: file.read_bytes() for file in by_file if file.suffix != ".csv"}

    def run(self, command):
        """Run `command(path, videos)` on a random folder, from a random working folder."""
        folders = [self.root, *(self.root / folder for folder in sorted({*FOLDERS.values()}))]
        folder = self.rng.choice([self.root, *folders])
        if not self.has_study_file and (folder.name == "late" or command == self.check_agreement):
            folder = self.root
        names = {video.stem for video in folder.rglob("*.avi")}
        with chdir(self.rng.choice([self.root.parent, *folders])):
            answering(lambda: command(os.path.relpath(folder), names))

    def check_budget(self, path, names):
        table = time_budget(path).query("bin == 0")
        assert names <= {Path(video).stem for video in table["video"]}
        for video, rows in table.groupby("video"):
            labels = [label for *_, label in self.bouts[Path(video).stem]]
            totals = {row.label: (row.events, row.total) for row in rows.itertuples() if row.events}
            assert totals == {label: (labels.count(label),) * 2 for label in labels}, video
            assert {*rows["observed"]} == {SECONDS}

    def check_agreement(self, path, names):
        rows = [
            (str(self.root / FOLDERS[name] / f"{name}.avi"), *bout)
            for name in sorted(names)
            for bout in [(0, SECONDS, "nothing"), *self.bouts[name]]
        ]
        total = agreement(path, pd.DataFrame(rows, columns=COLUMNS)).iloc[-1]
        counts = total[["matched", "only_first", "only_second"]].tolist()
        assert counts == [len(rows) - len(names), 0, 0]

    def check_training(self, path, names):
        recordings = annotated_recordings(CsvOptions(root=path))
        bouts = {Path(one.path).stem: {event[:3] for event in one.events} for one in recordings}
        assert bouts == {name: self.bouts[name] for name in names | bouts.keys()}

    def edit(self, path, names):
        handlers = motion(f"label {path} --as recordings")
        recordings = handlers["GET recordings"]().json
        shown = [Path(recording["name"]).stem for recording in recordings]
        assert names <= {*shown}
        for name, recording in zip(shown, recordings, strict=True):
            bouts = {(row["start"], row["end"], row["label"]) for row in recording["entries"]}
            assert {bout for bout in bouts if bout[2] in LABELS} == self.bouts[name], name
        index = self.rng.randrange(len(shown))
        bouts, entries = self.bouts[shown[index]], recordings[index]["entries"]
        start = self.rng.choice(STARTS)
        removed = [row for row in entries if row["start"] == start]
        bouts -= {bout for bout in bouts if bout[0] == start}
        added = []
        if not removed or self.rng.random() < 0.5:
            added = [{"start": start, "end": start + 1, "label": self.rng.choice(LABELS)}]
            bouts.add((*added[0].values(),))
        edit = {"removed": removed, "added": added, "version": recordings[index]["version"]}
        handlers["POST edit/<int:index>"](index=index, sent=json.dumps(edit).encode())


@pytest.fixture(scope="module")
def videos(tmp_path_factory):
    folder = tmp_path_factory.mktemp("videos")
    for name in FOLDERS:
        write_clip(folder / f"{name}.avi", "down", SECONDS)
    return folder


@pytest.mark.slow
@pytest.mark.parametrize("has_study_file", [True, False])
@pytest.mark.parametrize("seed", SEEDS)
def test_every_command_gives_the_true_totals_or_a_question(videos, tmp_path, seed, has_study_file):
    study = SplitStudy(tmp_path / "mice", videos, random.Random(seed), has_study_file)
    checks = [study.check_budget, study.check_agreement, study.check_training]

    for command in [*study.rng.choices([*checks, study.edit, study.edit], k=8), *checks]:
        study.run(command)

    assert {file: file.read_bytes() for file in study.foreign_files} == study.foreign_files

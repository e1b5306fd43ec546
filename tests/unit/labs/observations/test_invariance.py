"""Each animal's totals don't depend on names, order, other recordings or where videos are split."""

import csv
import os
import shutil
from collections import Counter
from itertools import pairwise, product
from pathlib import Path

import pandas as pd
import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st

import pipelines
from pipelines.labs.datasets.csv_adapter import annotated_recordings
from pipelines.settings.datasets import CsvOptions
from tests.annotation_files import write_eaf
from tests.films import greys, write_film
from tests.unit.labs.observations.test_observed_time import observation, project

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("usual_answers")]

SECONDS, LABELS = 12, ("groom", "rear")


@st.composite
def trials(draw, animals):
    """Draw events as (subject, label, start, end). Bouts of one behaviour may touch."""
    kinds = st.lists(st.sampled_from([*product(animals, LABELS)]), min_size=1, unique=True)
    times = st.sets(st.integers(0, SECONDS), min_size=2, max_size=4).map(sorted)
    return [(*kind, *span) for kind in draw(kinds) for span in pairwise(draw(times))]


@pytest.fixture(scope="module")
def new_folder(tmp_path_factory):
    film = write_film(tmp_path_factory.mktemp("film") / "a.avi", greys(2 * SECONDS), fps=2)

    def make(name, videos=()):
        folder = tmp_path_factory.mktemp("root") / name
        folder.mkdir(parents=True)
        for video in videos:
            (folder / video).parent.mkdir(exist_ok=True)
            shutil.copy(film, folder / video)
        return folder

    return make


def save(path, header, rows):
    path.parent.mkdir(parents=True, exist_ok=True)
    with path.open("w", newline="") as file:
        csv.writer(file).writerows([header.split(","), *rows])
    return path


# The writers take rows of (video, subject, label, start, end).
def grouped(rows):
    return {key: [row[1:] for row in rows if row[0] == key] for key, *_ in rows}


def table(folder, rows):
    save(folder / "events.csv", "video,subject,label,start,end", rows)


def log(folder, rows):
    entries = [(*row[:3], row[3], "State start") for row in rows]
    entries += [(*row[:3], row[4], "State stop") for row in rows]
    save(folder / "log.csv", "Observation,Subject,Behavior,Time_Relative_sf,Event_Type", entries)


def boris_export(folder, rows):
    header = "Observation id,Source,Subject,Behavior,Start (s),Stop (s)"
    save(folder / "export.csv", header, [(row[0], *row) for row in rows])


def boris(folder, rows):
    coded = {video: observation(*events, videos=[video]) for video, events in grouped(rows).items()}
    project(folder / "a.boris", LABELS, **coded)


def elan(folder, rows):
    for number, (video, events) in enumerate(grouped(rows).items()):
        tiers = grouped([(f"posture@{who}", start, end, text) for who, text, start, end in events])
        os.utime(write_eaf(folder / f"coded {number}.eaf", tiers, [(video, 0)]), (number, number))


def totals(events, **options):
    """Return the observed time, count, total and summed bout durations by (subject, label)."""
    budget = pipelines.time_budget(events, **options)
    budget["durations"] = budget["events"] * budget["mean_duration"]
    sums = budget.groupby(["subject", "label"])[["observed", "events", "total", "durations"]].sum()
    return {key: tuple(values) for key, *values in sums.round(3).itertuples()}


@pytest.mark.parametrize("write", [table, log, boris_export, boris, elan])
@settings(max_examples=8)
@given(st.lists(trials(["male", "female"]), min_size=1, max_size=3), trials(["pup"]), st.data())
def test_reordering_and_adding_an_unrelated_recording(new_folder, write, study, unrelated, data):
    def read(rows):
        folder = new_folder("study", grouped(rows))
        write(folder, rows)
        return totals(folder)

    rows = [(f"{day}.avi", *event) for day, events in enumerate(study) for event in events]
    before, counts = read(rows), Counter(row[1:3] for row in rows)
    assert {key: before[key][1] for key in counts} == counts
    assert read(data.draw(st.permutations(rows))) == before

    after = read(rows + [("other.avi", *event) for event in unrelated])
    animals = {subject for subject, _ in counts}
    assert all(after[key] == before[key] for key in before if key[0] in animals)
    assert {after[key][0] for key in after if key[0] == "pup"} == {SECONDS}


NAMES = st.builds(str.__add__, st.sampled_from(["", "study", "day_"]), st.sampled_from("123"))


@pytest.mark.parametrize(
    ("video", "file"),
    [
        ("{n}.avi", "{name}/{n}.csv"),
        ("day_{n}.avi", "{name}/Day {n}_events.csv"),
        ("00{n}.avi", "{name}/{n}.csv"),
        ("{n}.avi", "{name}_of_{n}.csv"),
        ("{n}.avi", "{n}/{name}.csv"),
        ("cage {n}/top{n}.avi", "cage {n}/{name}.csv"),
    ],
)
@settings(max_examples=8)
@given(NAMES, st.lists(NAMES, min_size=2, max_size=2, unique=True), st.integers(1, 3))
@example("study3", LABELS, 3)
def test_renaming_folders_and_coding_passes(new_folder, video, file, root, names, missing):
    folder = new_folder(root, [video.format(n=n) for n in (1, 2, 3)])
    for n, (name, label) in product((1, 2, 3), zip(names, LABELS, strict=True)):
        if (n, label) != (missing, "rear"):
            row = Path(video.format(n=n)).name, label, *((1, 3) if label == "groom" else (5, 7))
            save(folder / file.format(n=n, name=name), "video,label,start,end", [row])

    assert totals(folder) == {("", "groom"): (36, 3, 6, 6), ("", "rear"): (24, 2, 4, 4)}
    recordings = annotated_recordings(CsvOptions(root=str(folder)))
    assert [one.path for one in recordings if one.unobserved] == [video.format(n=missing)]


def project_in_chapters(folder, lengths, interval, observers):
    more = {"videos": [*lengths], "media_info": {"length": lengths}, "interval": interval}
    coded = {name: observation(*events, **more) for name, events in observers.items()}
    return project(folder / "a.boris", LABELS, **coded)


def export_in_chapters(folder, lengths, _interval, observers):
    header = "Observation id,Source,Media duration (s),Subject,Behavior,Start (s),Stop (s)"
    media = ";".join(lengths), ";".join(map(str, lengths.values()))
    rows = [(name, *media, *event) for name, events in observers.items() for event in events]
    return save(folder / "a.csv", header, rows)


@pytest.mark.parametrize("write", [project_in_chapters, export_in_chapters])
@settings(max_examples=20)
@given(
    st.fixed_dictionaries({name: trials(["male", "female"]) for name in ("first", "second")}),
    st.sets(st.integers(1, 2 * SECONDS - 1).map(lambda half: half / 2), min_size=1, max_size=3),
    st.sampled_from([(0, 0), (0.75, SECONDS - 0.75)]),
)
def test_splitting_a_video(new_folder, write, observers, cuts, interval):
    spans = pairwise([0, *sorted(cuts), SECONDS])
    chapters = {f"{9 - number}.mp4": end - start for number, (start, end) in enumerate(spans)}
    whole, split = (
        write(new_folder("study"), lengths, interval, observers)
        for lengths in ({"a.mp4": SECONDS}, chapters)
    )

    assert totals(split, observations="first") == totals(whole, observations="first")
    sides = {"first_observations": "first", "second_observations": "second"}
    pd.testing.assert_frame_equal(*(pipelines.agreement(path, **sides) for path in (whole, split)))

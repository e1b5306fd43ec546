"""A trial in several videos has the budget of the uncut recording."""

import json
import random
import re
from itertools import pairwise, product
from pathlib import Path

import pandas as pd
import pytest

from pipelines import agreement, time_budget
from pipelines.io.errors import ConfigError
from tests.annotation_files import write_eaf
from tests.films import write_moving_square
from tests.searches import motion, searched, write_search
from tests.unit.labs.observations.test_observed_time import observation, project

pytestmark = pytest.mark.usefixtures("usual_answers")

NUM_FRAMES = 120  # at 10 fps
COLUMNS = ["video", "start", "end", "label", "subject"]


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def write_video(name, num_frames=50):
    write_moving_square(Path(name), range(num_frames), range(num_frames))


def draw_events(rng):
    """Return (start, end, label, subject) in frames."""
    events = [(time, time, "call", "male") for time in rng.sample(range(NUM_FRAMES), 2)]
    for label, subject in product(["groom", "rear"], ["male", "female"]):
        times = sorted(rng.sample(range(0, NUM_FRAMES + 1, 2), 2 * rng.randint(1, 3)))
        events += [(*span, label, subject) for span in zip(times[::2], times[1::2], strict=True)]
    return events


def cut(events, first, last):
    return [
        ((max(start, first) - first) / 10, (min(end, last) - first) / 10, *kind)
        for start, end, *kind in events
        if first <= start < last or start < first < end
    ]


def observe(events, parts, **more):
    rows = [(subject, label, *{start, end}) for start, end, label, subject in events]
    lengths = {video: (last - first) / 10 for video, (first, last) in parts.items()}
    return observation(*rows, videos=[*parts], media_info={"length": lengths}, **more)


def table(name, parts, events, _span):
    rows = [(video, *event) for video, span in parts.items() for event in cut(events, *span)]
    rows += [(video, None, None, "nothing", "") for video in parts]
    return pd.DataFrame(rows, columns=COLUMNS).assign(note=name)


def playlist(name, parts, events, span):
    trial = observe(cut(events, 0, NUM_FRAMES), parts, interval=[time / 10 for time in span])
    return project(f"{name}.boris", ["groom", "rear"], trial=trial)


def observations(name, parts, events, _span):
    by_video = {video: observe(cut(events, *span), {video: span}) for video, span in parts.items()}
    return project(f"{name}.boris", ["groom", "rear"], **by_video)


def search(name, parts, events, _span):
    recordings = [
        searched(
            video,
            *((*event[:3], 0.9, event[3]) for event in cut(events, first, last)),
            seconds=(last - first) / 10,
            subjects=("female", "male"),
        )
        for video, (first, last) in parts.items()
    ]
    return write_search(f"{name}.csv", *recordings, classes=("call", "groom", "rear"))


def review(name, parts, events, span):
    edit = motion(f"label {search(name, parts, events, span)}")["POST edit/<int:index>"]
    for index, borders in enumerate(parts.values()):
        for start, end in cut([span], *borders):
            mark = {"start": start, "end": end, "label": "nothing"}
            added = [mark | {"cells": {"review_status": "reviewed"}}]
            edit(index=index, sent=json.dumps({"removed": [], "added": added}).encode())
    return f"{name}_reviewed.csv"


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(3))
@pytest.mark.parametrize("write", [table, playlist, observations, search, review])
def test_random_cuts_change_neither_the_budget_nor_the_ethogram(write, seed):
    rng = random.Random(seed)
    events, span = draw_events(rng), sorted(rng.sample(range(NUM_FRAMES), 2))
    borders = [0, *sorted(rng.sample(range(5, NUM_FRAMES, 5), rng.randint(1, 4))), NUM_FRAMES]
    names = [f"part{1 + number}.avi" for number in range(len(borders) - 1)]
    trial = {"trial": "Run", "variables": pd.DataFrame({"video": names, "run": "1"})}
    if write is playlist:
        rng.shuffle(names)
        trial = rng.choice([trial, {"trial": "boris_observation"}])
    parts, whole = dict(zip(names, pairwise(borders), strict=True)), {"all.avi": (0, NUM_FRAMES)}
    for video, (first, last) in (parts | whole).items():
        write_video(video, last - first)
    options = {"bin_seconds": 2.5, "min_gap": seed % 2, "min_bout": seed % 2}

    expected = time_budget(write("whole", whole, events, span), "whole.svg", **options)
    joined = time_budget(write("parts", parts, events, span), "parts.svg", **options, **trial)

    columns = expected.columns.drop("video")
    pd.testing.assert_frame_equal(joined[columns], expected[columns])
    first, second = (Path(name).read_text("utf-8") for name in ("whole.svg", "parts.svg"))
    assert sorted(re.findall("<rect.*?>", first)) == sorted(re.findall("<rect.*?>", second))


@pytest.fixture
def study():
    """A trial in three parts of 5 s, of which nobody observed the second; and an uncut one."""
    videos = ["a9", "a10", "a11", "b"]
    for name in videos:
        write_video(f"days/{name}.avi")
    rows = [("a9", 4, 5), ("a11", 0, 2), ("b", 1, 2)]
    events = pd.DataFrame(rows, columns=COLUMNS[:3]).assign(label="groom")
    variables = pd.DataFrame({"video": videos, "run": [*"aaab"], "dose": ["", "", "low", "low"]})
    return {"events": events, "variables": variables, "trial": "run"}


def test_variables_that_differ_within_a_trial_are_named(study, caplog):
    time_budget(**study)
    assert "high" not in caplog.text

    study["variables"].loc[0, "dose"] = "high"
    time_budget(**study)
    assert "dose (high | low" in caplog.text


def test_another_order_in_the_table_is_reported(study):
    def places():
        return [note["where"] for note in time_budget(**study).attrs["assumptions"]]

    before = places()
    study["variables"] = study["variables"].sort_values("video")

    assert {*places()} - {*before} == {"a9.avi + a10.avi + a11.avi"}


def test_an_unobserved_part_keeps_its_time(study):
    budget = time_budget(**study, out="out.csv", bin_seconds=5, recordings="a11", by="dose")

    rows = budget[["bin", "observed", "events", "total", "dose"]].to_numpy().tolist()
    assert rows == [[0, 10, 2, 3, "low"], [1, 5, 1, 1, "low"], [3, 5, 1, 2, "low"]]
    assert [note["where"] for note in budget.attrs["assumptions"]] == ["days/a10.avi"]
    assert re.search(r"a9\.avi.*a10\.avi.*a11\.avi from 0:10", Path("out.html").read_text("utf-8"))


def list_reported(events, **options):
    return [note["where"] for note in time_budget(events, **options).attrs["assumptions"]]


def test_a_part_that_no_file_names_is_reported(study):
    assert list_reported(study["events"].assign(run=[*"aab"]), trial="run") == ["days/a10.avi"]


@pytest.mark.parametrize(("mice", "reported"), [("xxy", []), ("xyz", ["days/a9.avi"])])
def test_parts_with_different_animals_are_reported(study, mice, reported):
    Path("days/a10.avi").unlink()
    events = study["events"].assign(run=[*"112"], subject=[*mice])

    assert list_reported(events, trial="run") == reported


@pytest.mark.parametrize(("tiers", "latency"), [({}, 1), ({"acts@hen": []}, 6)])
def test_an_animal_without_a_tier_in_one_part_is_reported(caplog, tiers, latency):
    bouts = [(1, 2, "peck")]
    for name, of_hen in {"a": tiers, "b": {"acts@hen": bouts}}.items():
        write_video(f"{name}.avi")
        write_eaf(f"{name}.eaf", {"acts@cock": bouts, **of_hen}, [(f"{name}.avi", 0)])

    budget = time_budget(".", variables=pd.DataFrame({"video": [*"ab"], "run": "1"}), trial="run")

    assert budget.set_index("subject")["latency"]["hen"] == latency
    assert ("empty tier" in caplog.text) == (not tiers)


def test_a_trial_is_one_point_and_one_unit(study):
    time_budget(**study, out="plot.svg", by="dose", independent="video")

    assert "n = 2<" in Path("plot.svg").read_text("utf-8")


@pytest.mark.parametrize(("lost", "runs"), [("a10", ["b"]), ("a11", ["a", "b"])])
def test_only_the_last_part_may_have_an_unknown_length(study, lost, runs):
    Path(f"days/{lost}.avi").unlink()

    budget = time_budget(**study)

    assert budget["run"].tolist() == runs
    assert lost in str(budget.attrs["skipped"])


@pytest.mark.parametrize(("end", "num_bouts"), [(4.96, 1), (4.7, 2)])
def test_a_bout_that_stops_short_of_a_cut_is_reported(study, caplog, end, num_bouts):
    study["events"] = study["events"].replace({"a11": "a10", 5: end})

    assert time_budget(**study)["events"][0] == num_bouts
    assert ("min_gap" in caplog.text) == (num_bouts == 2)


@pytest.mark.parametrize(("end", "num_bouts"), [(19.9, 1), (19.8, 2)])
def test_a_detection_may_lack_the_last_incomplete_step(end, num_bouts):
    parts = searched("a.avi", (9, end, "groom", 0.9)), searched("b.avi", (0, 3, "groom", 0.9))
    variables = pd.DataFrame({"video": [*"ab"], "run": "1"})

    budget = time_budget(write_search("events.csv", *parts), variables=variables, trial="run")

    assert budget["events"][0] == num_bouts


@pytest.mark.parametrize(("stated", "start", "total"), [(3.5, 2, 4), (5.4, 5.2, 1), (5.4, 2, 4)])
def test_a_bout_stays_whole_if_boris_has_another_length_of_a_video(stated, start, total):
    lengths = {"a.avi": stated, "b.avi": 5}
    for video in lengths:
        write_video(video)
    bout = ("", "groom", start, stated + 1)
    trial = observation(bout, videos=[*lengths], media_info={"length": lengths})
    first, second = (project(f"{name}.boris", trial=trial) for name in ("anna", "ben"))

    budget = time_budget(first, trial="boris_observation")

    assert budget.loc[0, ["events", "total"]].tolist() == pytest.approx([1, total])
    assert agreement(first, second)["matched"][0] == 1


def test_without_the_option_one_line_names_it(caplog):
    path = project(first=observation(("", "groom", 70, 80), videos=["a.mp4", "b.mp4"]))

    assert len(time_budget(path)) == 2
    assert caplog.text.count("`trial`") == 1
    motion(f"budget {path} --trial boris_observation -o out.csv")
    assert pd.read_csv("out.csv").loc[0, ["latency", "boris_observation"]].tolist() == [70, "first"]


@pytest.mark.parametrize(("column", "named"), [("boris_observation", "b.mp4"), ("typo", "typo")])
def test_a_video_in_two_trials_or_an_unknown_column_is_refused(column, named):
    path = project(
        first=observation(("male", "groom", 50, 70), videos=["a.mp4", "b.mp4"]),
        second=observation(("female", "groom", 50, 70), videos=["b.mp4", "c.mp4"]),
    )

    with pytest.raises(ConfigError, match=named):
        time_budget(path, trial=column)

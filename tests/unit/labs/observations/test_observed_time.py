"""Budgets, agreement and training count what was observed, in files as labs keep them."""

import csv
import json
import math
import shutil
import xml.etree.ElementTree as ElementTree
from collections import defaultdict
from functools import partial
from itertools import pairwise
from pathlib import Path

import numpy as np
import pytest

from pipelines import time_budget
from pipelines.cli.main import build_parser, main
from pipelines.io.errors import ConfigError, DatasetError
from pipelines.labs.annotations.event_files import read_annotations
from pipelines.labs.annotations.timed_events import Event
from pipelines.labs.datasets.csv_adapter import annotated_recordings
from pipelines.labs.events.annotated_recordings import _training_data
from pipelines.labs.events.decoding import DetectedEvent
from pipelines.labs.events.detections import Detections, Searched
from pipelines.labs.events.event_exports import write_events
from pipelines.labs.events.training_recordings import with_annotated_intervals
from pipelines.labs.features.step_settings import STEP_SECONDS, StepSettings
from pipelines.labs.observations.time_budget import budget_bytes, budget_rows
from pipelines.settings.datasets import CsvOptions
from tests.annotation_files import events_of
from tests.answers import answered
from tests.films import greys, write_film, write_moving_square

pytestmark = pytest.mark.usefixtures("usual_answers")

STATES = ("groom", "rest", "walk", "A", "a")


@pytest.fixture(autouse=True)
def in_folder_without_page(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(
        "pipelines.labs.web_pages.recording_timelines.still_within", lambda *_: None
    )


def observation(*events, interval=(0, 0), videos=("day1.mp4",), **more):
    """Videos of a minute. An event is subject, code or code/modifier, and its times."""
    rows = [
        [time, subject, *code.partition("/")[::2], ""]
        for subject, code, *times in events
        for time in times
    ]
    return {
        "type": "MEDIA",
        "file": {"1": videos},
        "events": sorted(rows),
        "observation time interval": interval,
        "media_info": {"length": dict.fromkeys(videos, 60.0)},
        **more,
    }


def project(path="mice.boris", states=STATES, **observations):
    ethogram = [{"code": code, "type": "State event"} for code in states]
    ethogram.append({"code": "call", "type": "Point event"})
    for behaviour in ethogram:
        behaviour["excluded"] = "rest,walk" if behaviour["code"] in {"rest", "walk"} else ""
    content = {
        "behaviors_conf": dict(enumerate(ethogram)),
        "subjects_conf": {"0": {"name": "male"}, "1": {"name": "female"}},
        "observations": observations,
    }
    Path(path).write_text(json.dumps(content))
    return path


def run(*words):
    Path("out.csv").unlink(missing_ok=True)  # It may be another command's.
    Path("out.html").unlink(missing_ok=True)
    main(build_parser().parse_args([*map(str, words), "-o", "out.csv"]))
    return rows_of("out.csv")


def rows_of(path):
    return [*csv.DictReader(Path(path).read_text(encoding="utf-8-sig").splitlines())]


def budget(*words, columns=("observed", "events", "total")):
    """Return the rows of whole recordings, by "video subject label"."""
    return {
        " ".join(filter(None, [Path(row["video"]).stem, row["subject"], row["label"]])): tuple(
            float(row[name]) if row[name] else None for name in columns
        )
        for row in run("budget", *words)
        if row["bin"] == "0"
    }


def kappas(*words):
    return {row["label"]: float(row["kappa"] or "nan") for row in run("compare", *words)}


@pytest.mark.parametrize("offset", [0, 100])
def test_events_are_clipped_to_the_interval_and_latency_counts_from_its_start(offset):
    events = [("", "groom", 2, 15, 22, 26, 35, 55), ("", "rest", 10, 21), ("", "call", 5, 30)]
    shifted = [(*event[:2], *(time + offset for time in event[2:])) for event in events]
    path = project(a=observation(*shifted, interval=(20, 30), **{"time offset": offset}))

    assert budget(path, "--bin", "10s", columns=("events", "percent", "latency")) == {
        "day1 groom": (1, 40, 2),
        "day1 rest": (1, 10, 0),
        "day1 call": (1, 0, 10),
    }


def test_a_video_before_the_interval_was_not_observed():
    videos = "day1.mp4", "day2.mp4"
    path = project(a=observation(("", "groom", 5, 75), interval=(70, 90), videos=videos))
    assert budget(path) == {"day2 groom": (20, 1, 5)}


def test_a_watched_animal_has_zeros_and_an_absent_one_no_row():
    alone = {"independent_variables": {"observed subjects": "male"}}
    path = project(
        a=observation(("male", "groom", 5, 20), ("female", "groom", 30, 40)),
        b=observation(("male", "groom", 5, 20), videos=["day2.mp4"]),
        c=observation(videos=["day3.mp4"], **alone),
    )
    assert budget(path, columns=["total"]) == {
        "day1 female groom": (10,),
        "day1 male groom": (15,),
        "day2 female groom": (0,),
        "day2 male groom": (15,),
        "day3 male groom": (0,),
    }


@pytest.mark.slow
@pytest.mark.parametrize(
    ("words", "rows"),
    [
        ([], ["1 female", "1 male", "2 female", "2 male", "3 pup"]),
        (["--zeros", "none"], ["1 female", "1 male", "2 male", "3 pup"]),
        (["--observations", "c"], ["3 pup"]),
        (["--observations", "c", "--zeros", "all"], ["3 female", "3 male", "3 pup"]),
    ],
)
def test_an_animal_is_not_observed_in_the_trials_of_strangers(words, rows):
    path = project(
        a=observation(("male", "groom", 5, 20), ("female", "groom", 1, 2), videos=["1.mp4"]),
        b=observation(("male", "groom", 5, 20), videos=["2.mp4"]),
        c=observation(("pup", "groom", 5, 20), videos=["3.mp4"]),
    )
    assert [key.removesuffix(" groom") for key in budget(path, *words)] == rows


def test_listing_the_animals_beside_a_shared_stimulus_gives_the_right_zeros():
    rows = ["video,start,end,label,subject", "m1.avi,0,1,sniff,M1"]
    for mouse in ("M1", "M2"):
        video = write_moving_square(Path(f"{mouse.lower()}.avi"), range(20), range(20))
        rows += [f"{video},,,nothing,{name}" for name in (mouse, "stimulus")]
        rows.append(f"{video},1,2,sniff,stimulus")
    Path("events.csv").write_text("\n".join(rows))

    mice = time_budget("events.csv").query("subject != 'stimulus'")

    assert mice[["subject", "events"]].to_numpy().tolist() == [["M1", 1], ["M2", 0]]


def test_an_unknown_title_of_the_videos_gets_advice_on_columns():
    Path("scores.csv").write_text("media_file_path,behavior,start,end\nday1.mp4,swim,1,3\n")

    with pytest.raises(DatasetError, match="column video"):
        time_budget("scores.csv")


def test_a_bout_across_videos_counts_where_it_starts(caplog):
    videos = ["a.mp4", "b.mp4", "c.mp4"]
    path = project(a=observation(("", "groom/self", 50, 130, 140, 145), videos=videos))

    assert budget(path, columns=("events", "total", "mean_duration", "mean_gap", "latency")) == {
        "a groom": (1, 10, 80, None, 50),
        "b groom": (0, 60, None, None, None),
        "c groom": (1, 15, 5, 10, 20),
    }
    assert "twice" not in caplog.text


def test_a_bout_that_may_continue_in_another_observation_gets_a_warning(caplog):
    later = observation(("", "groom", 0, 20), videos=["day2.mp4"])
    path = project(a=observation(("", "groom", 50, 60)), b=later)

    assert budget(path) == {"day1 groom": (60, 1, 10), "day2 groom": (60, 1, 20)}
    assert "twice" in caplog.text


def test_an_export_of_boris_7_states_the_length_of_its_video(caplog):
    header = "Observation id,Media file,Total length,Subject,Behavior,Start (s),Stop (s)"
    Path("a.csv").write_text(f"{header}\na,day 1.mp4,60.000,,groom,1,2\n")
    assert budget("a.csv") == {"day 1 groom": (60, 1, 1)}

    write_film(Path("day_1.avi"), greys(30), fps=10)
    assert budget("a.csv") == {"day_1 groom": (3, 1, 1)}
    assert "60 s" in caplog.text


def test_in_a_table_animals_that_live_together_are_watched_together():
    rows = "1,1,2,groom,a", "1,1,2,groom,b", "2,1,2,groom,a", "3,1,2,groom,c", "4,,,nothing,a"
    for number in "1234":
        write_film(Path(f"{number}.avi"), greys(30), fps=10)
    lines = (row.replace(",", ".avi,", 1) for row in rows)
    Path("t.csv").write_text("\n".join(["video,start,end,label,subject", *lines]))

    assert [key[:3] for key in budget("t.csv")] == ["1 a", "1 b", "2 a", "2 b", "3 c", "4 a"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("first", "second", "expected"),
    [
        pytest.param(
            observation(("", "groom", 5, 20)),
            observation(("", "call", 10, 25), interval=(0, 30)),
            {"groom": (60, 1, 15), "call": (30, 2, 0)},
            id="passes",
        ),
        pytest.param(
            observation(("male", "groom", 5, 20), interval=(0, 20)),
            observation(("female", "groom", 30, 35), interval=(20, 60)),
            {"male groom": (20, 1, 15), "female groom": (40, 1, 5)},
            id="focal samples",
        ),
        pytest.param(
            observation(("", "groom", 5, 10, 40, 50)),
            observation(("", "groom", 20, 22)),
            None,
            id="observers who never overlap",
        ),
        pytest.param(
            observation(("", "rest", 0, 60)),
            observation(("", "walk", 0, 60)),
            None,
            id="observers who never agree",
        ),
        pytest.param(
            observation(("male", "groom", 5, 20), ("female", "groom", 1, 2)),
            observation(("male", "groom", 6, 20)),
            None,
            id="one subject again",
        ),
        pytest.param(
            observation(("", "groom", 5, 10, 40, 50)),
            observation(("", "groom", 41, 43), interval=(30, 60)),
            None,
            id="a part again",
        ),
        pytest.param(
            observation(("", "groom", 5, 10, 40, 50)),
            observation(("", "groom", 40, 50), interval=(30, 60)),
            {"groom": (60, 2, 15)},
            id="a copy of a part",
        ),
        pytest.param(
            observation(("", "groom", 5, 10)),
            observation(("", "groom", 40, 50)),
            None,
            id="observers of a rare behaviour",
        ),
        pytest.param(
            observation(("", "groom", 1, 2, 5, 10)),
            observation(("", "groom", 40, 50, 52, 53)),
            {"groom": (60, 4, 17)},
            id="continued",
        ),
        *(
            pytest.param(
                observation(("", "call", 5, 30), ("", "groom", 10, 20)),
                observation(("", "call", start, 55), ("", "groom", 40, 45)),
                {"groom": (60, 2, 15), "call": (60, 3 + (start != 30), 0)},
                id=f"consecutive trials, from {start} s",
            )
            for start in (30, 30.3)
        ),
        pytest.param(
            observation(("", "groom", 5, 10), interval=(0, 20)),
            observation(),
            {"groom": (20, 1, 5)},
            id="not coded yet",
        ),
    ],
)
def test_several_observations_of_one_video(first, second, expected):
    path = project(first=first, second=second)
    if not expected:
        with pytest.raises(ConfigError, match="--observations"):
            budget(path)
        return
    rows = answered(lambda: budget(path), "add")
    assert {key.removeprefix("day1 "): row for key, row in rows.items()} == expected


def test_what_is_left_out_is_named(caplog):
    grooming = observation(("", "groom/self", 5, 20))
    budget(project(anna=grooming, ben=grooming, outdoors={"type": "LIVE"}))
    for name in ("outdoors", "--modifiers"):
        assert name in caplog.text


def test_codes_that_differ_in_case_stay_apart():
    path = project(a=observation(("", "A", 5, 20), ("", "a", 30, 35)))
    Path("day1.mp4").touch()
    (recording,) = annotated_recordings(CsvOptions(root=str(Path.cwd())))
    Path("day1.mp4").unlink()

    assert [event.label for event in recording.events] == ["A", "a"]
    assert budget(path, columns=["total"]) == {"day1 A": (15,), "day1 a": (5,)}


def test_modifiers_are_classes_on_request():
    path = project(
        anna=observation(("", "groom/self|None", 0, 30), ("", "groom/partner|None", 30, 60)),
        ben=observation(("", "groom/partner|None", 0, 30), ("", "groom/None|None", 30, 40)),
    )
    assert budget(path, "--modifiers", "--observations", "ben", columns=["total"]) == {
        "day1 groom": (10,),
        "day1 groom|partner": (30,),
    }
    sides = "--first-observations", "anna", "--second-observations", "b*"
    assert kappas(path, "--modifiers", *sides)["groom|partner"] == -1


@pytest.mark.parametrize("name", ["answers.csv", "answers (copy).csv"])
def test_answers_are_not_events(name):
    Path("rec").mkdir()
    project("rec/mice.boris", a=observation(("", "groom", 5, 20)))
    Path("rec", name).write_text("video,start,end,label,answer,subject\nday2.mp4,1,2,groom,no,\n")

    assert budget("rec") == {"day1 groom": (60, 1, 15)}
    with pytest.raises(DatasetError, match="motion ask"):
        budget(f"rec/{name}")


def test_a_video_of_unknown_length_does_not_stop_the_others(caplog):
    write_film(Path("day1.avi"), greys(30), fps=10)
    Path("t.csv").write_text("video,start,end,label\nday1.avi,1,2,groom\nday2.avi,1,2,groom\n")
    assert budget("t.csv") == {"day1 groom": (3, 1, 1)}
    assert "day2.avi" in caplog.text


def test_two_observers_of_one_project_are_compared_but_none_with_itself():
    path = project(anna=observation(("", "groom", 5, 20)), ben=observation(("", "groom", 15, 40)))
    sides = "--first-observations", "anna", "--second-observations"

    # They agree on 30 of 60 s, and by chance on (15 * 25 + 45 * 35) / 60 s.
    assert kappas(path, *sides, "ben")["groom"] == pytest.approx((30 - 32.5) / 27.5, abs=1e-3)
    copy = shutil.copy(path, "copy.boris")
    for words in ([], [path], ["."], [copy], [*sides, "a*"], [*sides, "carl"]):
        with pytest.raises(ConfigError):
            kappas(path, *words)


def test_only_what_both_have_watched_is_compared(caplog):
    both = ("male", "groom", 5, 20), ("male", "call", 10)
    first = project(
        "first.boris",
        a=observation(*both, ("male", "rest", 30, 40), ("male", "call", 50)),
        b=observation(("female", "groom", 1, 9)),
    )
    focal = {"independent_variables": {"observed subjects": "male"}}
    second = project(
        "second.boris",
        ["groom"],
        postures=observation(both[0], **focal),
        calls=observation(both[1], interval=(0, 30), **focal),
    )
    assert kappas(first, second) == {"call": 1, "groom": 1, "all classes": 1}
    assert "female: groom, male: rest" in caplog.text


@pytest.mark.parametrize("fully_marked", [False, True])
def test_unobserved_time_is_not_trained_on(fully_marked):
    Path("day1.mp4").touch()
    project(a=observation(("", "groom", 2, 15, 22, 35), interval=(20, 30)))
    (recording,) = annotated_recordings(CsvOptions(root=str(Path.cwd()), fully_marked=fully_marked))

    summary = np.zeros((round(60 / STEP_SECONDS), 1), np.float32)
    (marked,) = with_annotated_intervals([_training_data(recording, "", summary, StepSettings())])

    assert (marked.events, marked.annotated) == ([Event(22, 30, "groom")], [(20, 30)])


def random_observation(rng):
    """Two animals that either rest or walk, coded in full and then limited to an interval."""
    events = []
    for subject in rng.choice(["male", "female"], rng.integers(1, 3), replace=False).tolist():
        times = sorted({*rng.integers(0, 61, rng.integers(2, 9)).tolist()})
        events += [(subject, str(rng.choice(["rest", "walk"])), *span) for span in pairwise(times)]
        events.append((subject, "call", *rng.integers(0, 61, rng.integers(3)).tolist()))
    interval = sorted(rng.choice(61, 2, replace=False).tolist()) if rng.integers(2) else (0, 0)
    return observation(*events, interval=interval)


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(8))
def test_exclusive_states_fill_at_most_the_observed_time_and_bins_add_up(seed):
    rng = np.random.default_rng(seed)
    for _ in range(10):
        coded = random_observation(rng)
        intervals = ((0, 0), sorted(rng.choice(61, 2, replace=False).tolist()))
        copies = [coded | {"observation time interval": span} for span in intervals]
        path = project(**dict(zip("abc", [coded, *copies[rng.integers(3) :]], strict=False)))
        shares, differences = defaultdict(float), defaultdict(float)
        command = partial(run, "budget", path, "--bin", f"{rng.choice([5, 7.5, 10, 29])}s")
        for row in answered(command, "mice.boris: a", "mice.boris: b"):
            shares[row["subject"], row["bin"]] += float(row["percent"])
            sign = -1 if row["bin"] == "0" else 1
            for column in ("observed", "events", "total"):
                differences[row["subject"], row["label"], column] += sign * float(row[column])
        assert max(shares.values(), default=0) <= 100.01
        assert max(map(abs, differences.values()), default=0) < 0.01


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(6))
@pytest.mark.parametrize("ending", ["csv", "boris", "eaf", "json"])
def test_the_budget_of_a_written_file_is_that_of_the_search(tmp_path, ending, seed):
    rng = np.random.default_rng(seed)
    classes, searched = ["A", "a", "call", "never"], []
    for number in range(3):
        video = tmp_path / f"day{number}.avi"
        write_film(video, greys(60), fps=10)
        subjects = [("male", "female, old"), ("male",)][number % 2] if seed % 2 else ("",)
        events = []
        for subject in subjects:
            times = np.sort(rng.uniform(0, 6, rng.integers(5) * (seed > 1))).tolist()
            for start, end in pairwise(times):
                label = str(rng.choice(classes[:3]))
                events.append(
                    DetectedEvent(start, start if label == "call" else end, label, 0.9, subject)
                )
        searched.append(Searched(str(video), 6.0, 10.0, events, subjects))
    recordings = Detections(searched, classes).to_budget().recordings
    Path("of_search.csv").write_bytes(budget_bytes(budget_rows(recordings, classes, 2.0)))

    (path, *_) = write_events(
        tmp_path / f"found/events.{ending}", Detections(searched, classes, ["call"])
    )

    for source in ["found"] if ending == "eaf" else ["found", path]:
        assert run("budget", source, "--bin", "2s") == rows_of("of_search.csv")


def test_a_corrected_table_keeps_its_zeros_and_edited_feral_labels_count():
    write_film(Path("day.avi"), greys(30), fps=10)
    searched = [Searched("day.avi", 3.0, 10.0, [DetectedEvent(1, 2, "groom", 0.9)])]
    (table,), (labels,) = (
        write_events(Path(f"e.{end}"), Detections(searched)) for end in ("csv", "json")
    )
    table.write_text(table.read_text().splitlines()[0])
    content = json.loads(labels.read_text())
    labels.write_text(json.dumps(content | {"labels": {"day.avi": [1] * 30}}))

    assert budget(table) == {"day groom": (3, 0, 0)}
    assert budget(labels) == {"day groom": (3, 1, pytest.approx(3))}


def test_point_events_stay_point_events():
    searched = [
        Searched(
            "day.mp4",
            9.0,
            10.0,
            [DetectedEvent(1, 1, "call", 0.9), DetectedEvent(1, 2, "run", 0.9)],
        )
    ]
    classes, points = ["call", "peck", "run"], ["call", "peck"]
    (boris,), (elan,) = (
        write_events(Path(f"e.{end}"), Detections(searched, classes, points))
        for end in ("boris", "eaf")
    )

    ethogram = json.loads(boris.read_text())["behaviors_conf"].values()
    assert [one["code"] for one in ethogram if one["type"] == "Point event"] == points
    document = ElementTree.parse(elan)
    times = {
        slot.get("TIME_SLOT_ID"): slot.get("TIME_VALUE") for slot in document.iter("TIME_SLOT")
    }
    slots = [
        (one.get("TIME_SLOT_REF1"), one.get("TIME_SLOT_REF2"))
        for one in document.iter("ALIGNABLE_ANNOTATION")
    ]
    assert [(times[start], times[end]) for start, end in slots] == [
        ("1000", "1001"),
        ("1000", "2000"),
    ]
    # In ELAN, somebody adds a peck by selecting a second.
    added = ElementTree.SubElement(document.find("TIER[@TIER_ID='peck']"), "ANNOTATION")
    refs = dict(zip(("TIME_SLOT_REF1", "TIME_SLOT_REF2"), slots[1], strict=True))
    ElementTree.SubElement(added, "ALIGNABLE_ANNOTATION", ANNOTATION_ID="a9", **refs)
    document.write(elan)
    assert [event[:3] for event in events_of(read_annotations(elan, math.nan))] == [
        (1, 1, "call"),
        (1, 1, "peck"),
        (1, 2, "run"),
    ]


def test_merged_cells_are_named(caplog):
    write_film(Path("day.avi"), greys(30), fps=10)
    header = "video,start,end,label,subject\nday.avi,0,1,groom,hen\n"
    Path("t.csv").write_text(f"{header}day.avi,1,2,rear,\n")
    budget("t.csv")
    assert "merged" in caplog.text

    Path("t.csv").write_text(f"{header},1,2,rear,hen\n")
    with pytest.raises(DatasetError, match=r"line 3.*merged"):
        budget("t.csv")

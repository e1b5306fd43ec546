"""Edits of detected events, in a file with its sidecar and in a DataFrame with its attrs."""

import json
from pathlib import Path

import pandas as pd
import pytest

from pipelines import PipelineError, time_budget
from pipelines.labs.api.event_frames import events_frame
from pipelines.labs.events.decoding import DetectedEvent
from pipelines.labs.events.detections import Detections, Searched
from pipelines.labs.events.event_exports import write_events

pytestmark = pytest.mark.usefixtures("usual_answers")


def search(subjects, **active):
    """A search in which each of a recording's `active` subjects jumps once, and nobody rears."""
    recordings = []
    for name, names in active.items():
        events = [DetectedEvent(n, n + 1, "jump", 0.913, who) for n, who in enumerate(names)]
        recordings.append(Searched(f"new/{name}.avi", 10, 10, events, tuple(subjects)))
    return Detections(recordings, ["jump", "rear"])


ALONE, PAIRS = search([""], a=[""], b=[""], c=[]), search("xy", a="xy", b="x", c="")


@pytest.fixture(autouse=True)
def _in_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.fixture(params=["file", "frame"])
def budget_after(request):
    def budget(detections, edit):
        original = events_frame(detections)
        events = edit(original)
        events.attrs = original.attrs
        write_events(Path("e.csv"), detections)
        events.to_csv("e.csv", index=False)
        return time_budget(events if request.param == "frame" else "e.csv")

    return budget


def jumps(budget):
    """Each row as its recording, subject and count."""
    rows = budget.query("label == 'jump'").itertuples()
    return " ".join(sorted(f"{Path(row.video).stem}{row.subject}{row.events}" for row in rows))


def warnings(caplog):
    return "".join(text for text in caplog.messages if "length" not in text)


def with_row(events, video, subject, label="jump", start=5, end=6):
    row = {"video": video, "subject": subject, "label": label, "start": start, "end": end}
    return pd.DataFrame([*events.to_dict("records"), row])


UNCHANGED = "ax1 ay1 bx1 by0 cx0 cy0"
# Name -> the search, the edit, the result, and what a warning names.
EDITS = {
    "sorted": (PAIRS, lambda e: e[::-1], UNCHANGED, ""),
    "no probability": (PAIRS, lambda e: e.drop(columns="probability"), UNCHANGED, ""),
    "stems": (PAIRS, lambda e: e.assign(video=[*"aab"]), UNCHANGED, ""),
    "moved": (PAIRS, lambda e: e.assign(video="D:\\lab\\" + e["video"]), UNCHANGED, ""),
    "new column": (ALONE, lambda e: e.assign(mouse=[*"MN"]), "aM1 bN1 c0", "c.avi"),
    "no column": (PAIRS, lambda e: e.drop(columns="subject"), "a2 b1 c0", ""),
    "case": (PAIRS, lambda e: e.assign(subject=[*"XYX"]), "aX1 aY1 bX1 bY0 cX0 cY0", "X"),
    "renamed": (PAIRS, lambda e: e.assign(subject=[*"MNM"]), "aM1 aN1 bM1 bN0 cM0 cN0", "c.avi"),
    "one renamed": (PAIRS, lambda e: e.replace("x", "M"), "aM1 ay1 bM1 by0 cM0 cy0", "c.avi"),
    "by cage": (PAIRS, lambda e: e.assign(subject=[*"MNO"]), "aM1 aN1 bO1 by0 cx0 cy0", "b.avi"),
    "swapped": (PAIRS, lambda e: e.assign(subject=[*"yxy"]), "ax1 ay1 bx0 by1 cx0 cy0", "b.avi"),
    "animal removed": (PAIRS, lambda e: e.drop(1), "ax1 ay0 bx1 by0 cx0 cy0", "y in new/a"),
    "video removed": (ALONE, lambda e: e[:1], "a1 b0 c0", "b.avi"),
    "all removed": (ALONE, lambda e: e[:0], "a0 b0 c0", "a.avi"),
    "animal added": (
        PAIRS,
        lambda e: with_row(e, "new/b.avi", "z"),
        "ax1 ay1 bx1 by0 bz1 cx0 cy0",
        "b.avi",
    ),
    "video added": (ALONE, lambda e: with_row(e, "d.avi", ""), "a1 b1 c0", ""),
    "event added": (ALONE, lambda e: with_row(e, "c", ""), "a1 b1 c1", ""),
    "stated": (
        PAIRS,
        lambda e: with_row(e, "new/c.avi", "x", "nothing", None, None),
        "ax1 ay1 bx1 by0 cx0",
        "",
    ),
    "repeated": (ALONE, lambda e: e.iloc[[0, 1, 1]], "a1 b1 c0", ""),
}


@pytest.mark.slow
@pytest.mark.parametrize(("detections", "edit", "expected", "named"), EDITS.values(), ids=EDITS)
def test_the_budget_follows_the_events(budget_after, caplog, detections, edit, expected, named):
    assert jumps(budget_after(detections, edit)) == expected
    assert named in warnings(caplog) if named else not warnings(caplog)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("labels", "classes"), [("hop", {"hop", "rear"}), (["hop", "jump"], {"hop", "jump", "rear"})]
)
def test_only_a_renamed_class_loses_its_rows(budget_after, labels, classes):
    assert {*budget_after(ALONE, lambda e: e.assign(label=labels))["label"]} == classes


def test_cleared_labels_are_not_merged_cells(budget_after):
    with pytest.raises(PipelineError, match="label"):
        budget_after(PAIRS, lambda e: e.assign(label=["jump", None, None]))


def test_animals_can_be_renamed_with_the_sidecar_of_0_5():
    recordings = {"a.avi": {"subjects": ["x", "y"], "seconds": 10}}
    sidecar = {"states": ["jump"], "points": [], "recordings": recordings}
    Path("e.csv.observed.json").write_text(json.dumps(sidecar))
    events_frame(PAIRS)[:2].assign(video="a.avi", subject=[*"MN"]).to_csv("e.csv")

    assert jumps(time_budget("e.csv")) == "aM1 aN1"


def test_animals_can_be_renamed_in_boris():
    (path,) = write_events(Path("e.boris"), PAIRS)
    path.write_text(path.read_text().replace('"x"', '"M"').replace('"y"', '"N"'))

    assert jumps(time_budget(path)) == "aM1 aN1 bM1 bN0 cM0 cN0"


@pytest.mark.slow
def test_lost_metadata_are_reported(model, caplog):
    events = events_frame(ALONE)
    events.to_csv("corrected.csv", index=False)

    with pytest.raises(PipelineError, match=r"corrected\.csv\.observed\.json"):
        time_budget("corrected.csv")
    time_budget(events.merge(pd.DataFrame({"video": ["new/a.avi"], "dose": 1})))

    assert "attrs" in caplog.text

"""Train, find, budget and compare on folders that have track files and no videos."""

import pandas as pd
import pytest

import pipelines
from pipelines.io.errors import PipelineError
from tests.pose_recordings import (
    BODY,
    CORNERS,
    FPS,
    tracks_of,
    write_annotated,
    write_recording,
    write_simba_project,
)

pytestmark = pytest.mark.slow

RATE = f"video,fps\n,{FPS}\n"


@pytest.mark.usefixtures("usual_answers")
def test_track_files_stand_in_for_videos(workspace, monkeypatch):
    work = workspace(datasets={"mice": {"root": "mice"}, "new": {"root": "new", "labels": "none"}})
    monkeypatch.chdir(work.folder)
    root, new, model = work.folder / "mice", work.folder / "new", "results/mice_model"
    write_annotated(root, *[{"has_video": False, "fixed": CORNERS}] * 2)
    true = write_recording(new / "day7", 7, has_video=False)
    write_recording(new / "day8", 8, has_video=False, unseen={"nose": 0})
    for folder in (root, new):
        (folder / "track_settings.csv").write_text(RATE)

    work.make("results/mice.html", "results/events/mice/new.csv")

    for path in ("results/mice.html", f"{model}/README.md"):
        text = (work.folder / path).read_text(encoding="utf-8")
        assert "corner3" in text
    starts = pd.read_csv("results/events/mice/new.csv")["start"]
    assert starts.tolist() == pytest.approx([start for start, _ in true], abs=0.31)

    # A video is used for its frame times if it is there. This animal is lost after 2 s.
    write_recording(new / "day9", 9, fixed=CORNERS, unseen=dict.fromkeys(BODY, 2))
    write_recording(new / "day6", 6, has_video=False, noise_px=1)
    events = pipelines.find_events(model, "new", "events.csv")
    assert events[events["video"].str.contains("day7")]["start"].tolist() == starts.tolist()
    assert events.query("video == 'new/day9.mp4' and start > 3").empty
    assert "nose" in events.attrs["skipped"][f"new/{tracks_of(new / 'day8').name}"]
    report = (work.folder / "events_budget.html").read_text("utf-8")
    assert "noisier" in report
    observed = pd.read_csv("events_budget.csv").set_index("video")["observed"]
    assert observed["new/day9.mp4"] == pytest.approx(2, abs=0.3)
    notes = pipelines.time_budget("events.csv").attrs["notes"]
    assert ["day6" in note for note in notes if "noisier" in note] == [True]

    rows = "".join(f"day7.avi,{FPS * start:.0f},{FPS * end - 1:.0f},sniff\n" for start, end in true)
    (new / "manual.csv").write_text(f"video,start_frame,end_frame,label\n{rows}")
    budget = pipelines.time_budget("new/manual.csv")
    assert budget.loc[0, ["observed", "events"]].tolist() == [24, len(true)]
    assert pipelines.agreement("new/manual.csv", "events.csv")["event_f1"].min() == 100

    for name in ("events.boris", "events.eaf", "events.json"):
        written = pipelines.find_events(model, tracks_of(new / "day7"), f"out_{name}")
        assert pipelines.time_budget(written.attrs["files"][0]).loc[0, "events"] == len(true)
    with pytest.raises(PipelineError, match="motion find"):
        pipelines.load_model(model).predict("new/day9.mp4")


def test_a_simba_project_trains_as_it_is(workspace):
    work = workspace(datasets={"mice": {"root": "project_folder"}})
    write_simba_project(work.folder / "project_folder", seconds=12)

    work.make("results/mice.html")

    text = (work.folder / "results/mice_model/README.md").read_text(encoding="utf-8")
    assert "sniff 6" in text
    assert "In_zone" not in text

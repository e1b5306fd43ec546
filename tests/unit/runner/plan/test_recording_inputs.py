"""A recording's features and search depend on its own tracks, rows and settings."""

from contextlib import suppress
from pathlib import Path
from types import SimpleNamespace

import pytest

from pipelines.io.atomic import write_text
from pipelines.labs.events.detections import Searched
from pipelines.labs.events.find_events import Searcher, search_all
from pipelines.labs.features.step_settings import StepSettings
from pipelines.labs.features.step_source import StepSource
from pipelines.labs.features.step_store import Digests, write_part
from pipelines.labs.features.step_supply import RESULTS, StepSupply
from pipelines.runner.plan import events
from pipelines.video.unfinished import Unfinished
from tests.films import write_moving_square

BOXES = "video,subject,left,top,right,bottom\na.mp4,cage,1,1,30,30\nb.mp4,cage,2,2,30,30\n"
TRACKS = "frame,x,y\n" + "".join(f"{frame},{10 + frame % 9},20\n" for frame in range(300))


@pytest.fixture
def planned(make_plan, monkeypatch):
    """Factory that plans a training on two recordings, and returns the plan and its stage."""
    monkeypatch.setattr("pipelines.io.file_identity.NUM_SAMPLES", 2)
    for name in "ab":
        write_moving_square(Path(f"rec/{name}.mp4"), range(40), range(40))
    Path("rec/annotations.csv").write_text("video,start,end,label\na.mp4,1,2,x\nb.mp4,1,2,x\n")

    def plan_training():
        plan = make_plan(datasets={"rec": {"root": "rec"}}, presets={"cpu": {"looks": ""}})
        plan.datasets.is_dry = False
        plan.rules = SimpleNamespace(is_forced=lambda rule: False)
        stage = events.learn_events(plan, "rec")
        stage.name_command("learn_events")
        return plan, stage

    return plan_training


def store(plan, stage):
    write_text(RESULTS / "settings/learn_events/rec/settings.json", stage.text())
    for part in map(Path, stage.made_from["features"]):
        plan.stages.save(part.parent.name)
        write_part(part, [""], [], Digests.of(events.source_of(plan, part.parent.name), None), {})


def are_extracted_again(plan, stage):
    return [
        not part.exists() or bool(events.retry_marker(plan, part.parent.name, "0000-of-0001"))
        for part in map(Path, stage.made_from["features"])
    ]


@pytest.mark.slow
def test_tracks_that_change_between_the_samples_are_extracted_again(planned):
    for name in "ab":
        Path(f"rec/{name}_tracks.csv").write_text(TRACKS)
    store(*planned())
    Path("rec/a_tracks.csv").write_text(TRACKS)
    Path("rec/b_tracks.csv").write_text(TRACKS.replace("150,16,20", "150,20,16"))

    assert are_extracted_again(*planned()) == [False, True]


@pytest.mark.slow
def test_only_a_recordings_own_boxes_count(planned):
    (boxes := Path("rec/boxes.csv")).write_text(BOXES)
    plan, trained = planned()
    store(plan, trained)

    boxes.write_text(f"{BOXES}c.mp4,cage,3,3,30,30\n")
    assert planned()[1].text() == trained.text()
    boxes.write_text(BOXES.replace("2,2", "4,4"))
    assert are_extracted_again(*planned()) == [False, True]
    part = Path(trained.made_from["features"][0])
    stored = events.source_of(plan, part.parent.name)
    source = StepSource.of(Path(stored.video), boxes, stored.crop_mode, stored.steps)
    with StepSupply([source], None, RESULTS, 1) as supply:
        assert supply.parts(source) == [part]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("file", "text", "repeated"),
    [
        ("a.csv", TRACKS, []),
        ("a.csv", TRACKS.replace("150,16,20", "150,20,16"), ["a.csv"]),
        ("track_settings.csv", "video,fps\n,10\nb,12\n", ["b.csv"]),
        ("pauses.txt", "still", ["a.csv", "b.csv"]),
    ],
    ids=["touched", "corrected", "fps", "pauses"],
)
def test_a_resumed_search_repeats_only_what_changed(tmp_path, monkeypatch, file, text, repeated):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("pipelines.io.file_identity.NUM_SAMPLES", 2)
    videos, searched, steps = ["a.csv", "b.csv"], [], StepSettings(uses_video=False)
    for video in videos:
        Path(video).write_text(TRACKS)
    Path("track_settings.csv").write_text("video,fps\n,10\n")
    detector = SimpleNamespace(point_classes=[], search_settings=steps, step_settings=steps)

    def interrupted_search(self, pending, is_printing):
        searched.append(pending)
        yield from (Searched(video, 30.0, 10.0, []) for video in pending)
        raise KeyboardInterrupt

    monkeypatch.setattr(Searcher, "search", interrupted_search)
    for _ in range(2):
        with suppress(KeyboardInterrupt), Unfinished(Path("events.csv"), Searched) as journal:
            search_all(videos, Searcher(detector, None, "each", videos), [], journal)
        Path(file).write_text(text)

    assert searched == [videos, repeated]

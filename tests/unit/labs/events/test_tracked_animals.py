"""Train on synthetic flies with tracks and annotations, and detect each fly's events."""

import csv
import shutil
from pathlib import Path

import msgspec
import pytest

from pipelines.cli.main import build_parser, main
from pipelines.io.errors import DatasetError
from pipelines.labs.datasets.csv_adapter import annotated_recordings
from pipelines.labs.events import learn_events
from pipelines.labs.events.annotated_recordings import read_annotated_recordings, sources_of
from pipelines.labs.features.step_settings import StepSettings, choose_step_settings
from pipelines.labs.features.step_supply import StepSupply
from pipelines.labs.inference import export_finder
from pipelines.labs.observations.compare_observers import compare, read_pairs
from pipelines.labs.tracks.crops import read_crops
from pipelines.labs.web_pages import build_recording_page
from pipelines.settings.datasets import CsvOptions
from tests.annotation_files import sources
from tests.benchmarks.drawn_recordings import FPS, draw_dish

SECONDS = 24


@pytest.mark.slow
def test_an_answer_about_an_animal_does_not_make_it_watched(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    root = Path("flies")
    draw_dish(Path("untracked"), root, num_recordings=1, seconds=4)
    (root / "events.csv").write_text("video,start,end,label,subject\npair0.mp4,1,2,song,male")
    (root / "answers.csv").write_text(
        "video,start,end,label,answer,subject\npair0.mp4,1,3,song,yes,female"
    )
    recordings = annotated_recordings(CsvOptions(root=str(root), fully_marked=True))

    sources = sources_of(root, recordings, StepSettings())
    with StepSupply(sources, None, None, 1) as supply:
        ((_, cuts),), _ = read_annotated_recordings(recordings, sources, map(supply.parts, sources))

    assert (cuts["male"].is_sampled, cuts["male"].annotated) == (False, [(0, 4)])
    assert (cuts["female"].is_sampled, cuts["female"].annotated) == (True, [])
    assert [event[:2] for event in cuts["female"].events] == [(1, 3)]


@pytest.mark.slow
def test_each_animal_gets_its_own_events(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("pipelines.labs.events.event_volumes.MAX_VOLUMES", 4)
    root, new = Path("flies"), Path("new")
    draw_dish(Path("untracked"), root, num_recordings=3, seconds=SECONDS)
    new.mkdir()
    for name in ("pair2.mp4", "pair2_boxes.csv"):
        shutil.move(root / name, new)
    recordings = annotated_recordings(CsvOptions(root=str(root), fully_marked=True))
    Path("marked.json").write_bytes(msgspec.json.encode(recordings))
    tested, detector, page = Path("tested.parquet"), Path("finder.safetensors"), Path("page.html")

    step_sources = sources_of(root, recordings, choose_step_settings(root, recordings))
    with StepSupply(step_sources, None, Path("results"), 1) as supply:
        learn_events.main(
            learn_events.LearnEvents(
                dataset="flies",
                root=root,
                recordings=Path("marked.json"),
                features=tuple(part for source in step_sources for part in supply.parts(source)),
                seed=0,
                tested=tested,
                model=detector,
            )
        )
    export_finder.main(export_finder.ExportFinder(detector, tested, Path("model")))
    build_recording_page.main(build_recording_page.BuildRecordingPage("flies", root, tested, page))
    main(build_parser().parse_args(["find", "model", "new", "-o", "found.csv"]))

    assert "female: detected" in page.read_text()
    # Four frames of each of two recordings show the box of each animal.
    assert page.read_text().count(">female</small></span>") == 8
    pairs, *_ = read_pairs(*sources(root / "events.csv", Path("found.csv")))
    assert len(pairs) == 2
    assert compare(pairs)[-1].kappa > 0.7
    budget = csv.DictReader(Path("found_budget.csv").read_text().splitlines())
    assert [row["subject"] for row in budget] == ["male", "male", "female", "female"]
    with pytest.raises(DatasetError, match="pair0_boxes"):
        main(build_parser().parse_args(["find", "model", "untracked"]))


def test_a_misspelt_subject_stops_the_run_before_it_trains(tmp_path):
    draw_dish(tmp_path / "untracked", tmp_path / "flies", num_recordings=1, seconds=4)
    (tmp_path / "flies/events.csv").write_text(
        "video,start,end,label,subject\npair0.mp4,1,2,song,female\npair0.mp4,2,3,song,mlae"
    )

    with pytest.raises(DatasetError, match="did you mean 'male'"):
        annotated_recordings(CsvOptions(root=str(tmp_path / "flies")))


@pytest.mark.slow
def test_tracks_of_a_copy_with_more_frames_are_refused(tmp_path):
    for seconds in (4, 8):
        draw_dish(tmp_path / "untracked", tmp_path / str(seconds), 1, seconds=seconds)

    with pytest.raises(DatasetError, match=f"the {4 * FPS} frames of pair0.mp4, found {8 * FPS}"):
        read_crops(tmp_path / "8/pair0_boxes.csv", tmp_path / "4/pair0.mp4", "each")

"""The video network from annotated recordings to a search with the fast model."""

import html

import pandas as pd
import pytest

from pipelines import find_events, load_model
from pipelines.features import step_features
from pipelines.io.errors import ConfigError
from pipelines.labelling.ask_about_recordings import prepare
from tests.workflow.test_recordings import write_days


def test_the_fast_model_learns_from_video_and_needs_no_flow(workspace, monkeypatch, tmp_path):
    (tmp_path / "data").mkdir()
    settings = write_days(tmp_path / "data")
    for dataset in settings["datasets"].values():
        dataset["root"] = str(tmp_path / "data" / dataset["root"])
    settings["presets"]["cpu"]["video_network"] = {"num_folds": 2, "schedule": {"length": 200}}
    work = workspace(**settings)
    work.make("results/days.html")
    with_network = {"targets": {"days": {"network": True}}}
    work = type(work)(work.folder, work.code, settings | with_network)

    # The features stay, and each recording gets the network's inputs.
    counts = work.counts("results/days.html")
    assert (counts["extract_steps"], counts["train_network"]) == (2, 2)
    work.make("results/days.html", "results/events/days/new.csv")

    head, body = html.unescape((work.folder / "results/days.html").read_text()).split("<body>")
    assert "no weight" in head  # The other scorers make no error here.
    assert all(name in body for name in ("without the network", "combined", "the network alone"))
    assert "video network" not in (work.folder / "results/days_model/README.md").read_text()
    assert len(pd.read_csv(work.folder / "results/events/days/new.csv")) == 1

    monkeypatch.delattr(step_features, "cell_motion")
    fast, video = load_model(work.folder / "results/days_fast"), tmp_path / "data/new/c.avi"
    events = find_events(fast, video)
    assert events["label"].tolist() == ["jump"]
    assert events[["start", "end"]].to_numpy()[0] == pytest.approx([5, 10], abs=0.8)
    with pytest.raises(ConfigError, match="fast model"):
        fast.predict(video)
    with pytest.raises(ConfigError, match="fast model"):
        prepare(work.folder / "results/days_fast", tmp_path / "data/days")

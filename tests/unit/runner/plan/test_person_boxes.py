from pathlib import Path

import pandas as pd
import pytest

from pipelines.io.errors import ConfigError
from pipelines.runner.plan.person_boxes import people_file, people_file_of_figure
from pipelines.runner.plan.trajectories import detect_people

SHARD = "0000-of-0001"


@pytest.fixture(params=["boxes.csv", "boxes.parquet"])
def plan_job(request, make_plan, monkeypatch):
    """Function that plans a job on the dataset `mine`, with boxes for some ids."""
    monkeypatch.setattr("pipelines.io.large_tables.CHUNK_ROWS", 2)
    path = Path(request.param)
    for name in ("mine/a.mp4", "mine/b.mp4", "other/c.mp4"):
        Path(name).parent.mkdir(exist_ok=True)
        Path(name).write_text(name)

    def inputs(*video_ids, is_finished=False, is_figure=False):
        table = pd.DataFrame({"video_id": pd.Series(video_ids, dtype=str)})
        table.to_csv(path) if path.suffix == ".csv" else table.to_parquet(path)
        plan = make_plan(
            datasets={name: {"root": name, "labels": "none"} for name in ("mine", "other")},
            presets={
                "paper": {"trajectories": {"people": {"detector": "file", "path": path.name}}}
            },
        )
        if is_figure:
            assert people_file_of_figure(plan, "paper", "mine", "a") == [path.name]
            return
        stage = detect_people(plan, "paper")
        if is_finished:
            output = Path(f"results/trajectories/boxes/{stage}/mine/shard-{SHARD}.parquet")
            output.parent.mkdir(parents=True)
            output.touch()
        assert people_file(plan, stage, "mine", SHARD) == [path.name]

    return inputs


@pytest.mark.slow
@pytest.mark.parametrize("video_id", ["mine/a.mp4", "a", "ucf101/a", "other/a", "007"])
def test_boxes_that_match_no_video_are_refused(plan_job, video_id):
    with pytest.raises(ConfigError, match=f"mine/a, found {video_id}"):
        plan_job(video_id)


@pytest.mark.slow
def test_a_figure_checks_its_boxes_too(plan_job):
    plan_job("mine/b", is_figure=True)
    with pytest.raises(ConfigError, match="mine/a, found a"):
        plan_job("a", is_figure=True)


def test_finished_boxes_are_not_checked_again(plan_job, caplog):
    plan_job("mine/a.mp4", is_finished=True)

    assert not caplog.records


def test_one_video_with_people_is_enough(plan_job, caplog):
    plan_job("mine/removed", None, "other/c", "mine/b")

    assert not caplog.records


@pytest.mark.slow
@pytest.mark.parametrize("video_ids", [["other/c"], []])
def test_a_dataset_without_boxes_gets_a_warning(plan_job, caplog, video_ids):
    plan_job(*video_ids)

    assert "mine/a" in caplog.text

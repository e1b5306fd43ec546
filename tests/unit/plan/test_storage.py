from pathlib import Path

import pytest

from pipelines.plan.flow import export_flow, extract_edges, extract_flow
from pipelines.plan.storage import codec_of
from pipelines.plan.video import decode_frames

LOSSLESS, H264 = {"motion": "lossless"}, {"frames": "h264"}
flow_and_maps = pytest.mark.parametrize("extract", [extract_flow, extract_edges])


def codec(plan, function, preset):
    return codec_of(plan.stages[function(plan, preset)])


def finish(plan, function, preset):
    plan.stages.save(address := function(plan, preset))
    (folder := Path(plan.stages[address].folder, "ucf101")).mkdir()
    (folder / "shard-0000-of-0001.h5").touch()
    return address


@flow_and_maps
def test_only_the_papers_presets_and_those_derived_from_them_are_compact(make_plan, extract):
    sweep = {"target": "ucf101", "grids": {"motionfit": {"clips.stride": [2]}}}
    plan = make_plan(presets={"mine": {"base": "modist"}}, sweeps={"rate": sweep})
    row = plan.settings.presets.variant("paper", {"clips.stride": 2})

    for preset in ("paper", "modist_ava", "mine", row, "rate-motionfit-00"):
        assert codec(plan, extract, preset) == "jpeg"
    for preset in ("demo", "laptop_tables", "gpu"):
        assert codec(plan, extract, preset) == "lossless"


@flow_and_maps
def test_a_project_keeps_its_shards(make_plan, extract):
    address = finish(make_plan(storage=LOSSLESS), extract, "paper")

    assert extract(make_plan(), "paper") == address


def test_results_of_deleted_flow_are_kept(make_plan):
    address = finish(make_plan(storage=LOSSLESS), export_flow, "paper")

    assert export_flow(make_plan(), "paper") == address


def test_neither_the_demo_nor_a_declined_run_decides(make_plan):
    plan = make_plan(storage=LOSSLESS)
    finish(plan, extract_flow, "demo")
    plan.stages.save(export_flow(plan, "paper"))

    assert codec(make_plan(), extract_flow, "paper") == "jpeg"


@pytest.mark.parametrize(("preset", "expected"), [("paper", "lossless"), ("demo", "jpeg")])
def test_flow_of_release_0_2_is_kept(make_plan, preset, expected):
    Path("results/motion/flow", preset, "ucf101/.provenance").mkdir(parents=True)

    assert codec(make_plan(), extract_flow, "paper") == expected


def test_another_codec_than_the_stored_one_is_announced(make_plan, monkeypatch):
    monkeypatch.setattr("pipelines.plan.storage.log.warning", (warnings := []).append)
    finish(make_plan(), decode_frames, "paper")

    assert codec(make_plan(storage=H264), decode_frames, "paper") == "h264"
    assert "storage.frames=jpeg" in warnings[0]


@flow_and_maps
def test_motion_is_not_computed_from_h264(make_plan, extract):
    plan = make_plan(storage=H264)

    assert "probed" in plan.stages[extract(plan, "laptop")].made_from

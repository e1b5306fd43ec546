import json
from pathlib import Path

import pytest

from pipelines.runner.plan.flow import extract_edges, extract_flow
from pipelines.runner.plan.storage import codec_of
from pipelines.runner.plan.tables import build_table
from pipelines.runner.plan.training import train_teacher
from pipelines.runner.plan.video import decode_frames, frame_codec

LOSSLESS, H264 = {"motion": "lossless"}, {"frames": "h264"}
flow_and_maps = pytest.mark.parametrize("extract", [extract_flow, extract_edges])


def codec(plan, function, preset):
    return codec_of(plan.stages[function(plan, preset)])


def flow_teacher(plan, preset):
    return train_teacher(plan, preset, "demo.split1", "flow", 0)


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


@pytest.mark.slow
@flow_and_maps
def test_a_project_keeps_its_shards(make_plan, extract):
    address = finish(make_plan(storage=LOSSLESS), extract, "paper")

    assert extract(make_plan(), "paper") == address


def test_an_ablation_gets_the_codec_of_its_baseline(make_plan):
    finish(make_plan(storage=LOSSLESS), extract_flow, "paper")
    plan = make_plan()
    ablation = plan.settings.presets.variant("paper", {"motion.flow.tvl1.num_warps": 1})

    assert codec(plan, extract_flow, ablation) == "lossless"


def notes_of(make_plan, rows, **config):
    Path("tables").mkdir(exist_ok=True)
    Path("tables/rows.yaml").write_text(json.dumps({"title": "rows", "rows": rows}))
    table = build_table(make_plan(**config), "smoke", "rows")
    return [row["note"] for row in table.settings["rows"]]


@pytest.mark.slow
def test_rows_name_their_codecs_if_stored_shards_differ(make_plan):
    changes = {"motion.flow.tvl1.num_warps": 4}
    rows = [{"name": "usual"}, {"name": "changed", "changes": changes}]
    rows = [row | {"method": "motion_teacher"} for row in rows]
    assert notes_of(make_plan, rows) == ["", ""]
    finish(make_plan(), extract_flow, "smoke")
    finish(make_plan(storage={"motion": "jpeg"}, set=changes), extract_flow, "smoke")

    usual, changed = notes_of(make_plan, rows)

    assert ("lossless" in usual, "jpeg" in changed) == (True, True)


def test_a_row_says_if_its_flow_has_stretched_the_frames(make_plan):
    rows = [{"name": method, "method": method} for method in ("random", "mers")]

    plain, with_flow = notes_of(make_plan, rows, set="frames.size=32")

    assert ("32 x 43" in plain, "32 x 43" in with_flow) == (False, True)


def test_results_of_deleted_flow_are_kept(make_plan):
    address = finish(make_plan(storage=LOSSLESS), flow_teacher, "paper")

    assert flow_teacher(make_plan(), "paper") == address


def test_neither_the_demo_nor_a_declined_run_decides(make_plan):
    plan = make_plan(storage=LOSSLESS)
    finish(plan, extract_flow, "demo")
    plan.stages.save(flow_teacher(plan, "paper"))

    assert codec(make_plan(), extract_flow, "paper") == "jpeg"


def test_another_codec_than_the_stored_one_is_announced(make_plan, monkeypatch):
    monkeypatch.setattr("pipelines.runner.plan.storage.log.warning", (warnings := []).append)
    finish(make_plan(), decode_frames, "paper")

    assert codec(make_plan(storage=H264), decode_frames, "paper") == "h264"
    assert "storage.frames=jpeg" in warnings[0]


@flow_and_maps
def test_motion_is_not_computed_from_h264(make_plan, extract):
    plan = make_plan(storage=H264)

    assert "probed" in plan.stages[extract(plan, "laptop")].made_from


ONE_GPU = {"large_datasets": "h264"}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("frames", "expected"), [(None, "jpeg h264"), ("jpeg", "jpeg jpeg"), ("h264", "h264 h264")]
)
def test_only_large_datasets_get_h264_unless_all_do(make_plan, monkeypatch, frames, expected):
    monkeypatch.setattr("pipelines.runner.plan.storage.MAX_SMALL_VIDEOS", 100)
    plan = make_plan(storage=ONE_GPU | {"frames": frames})
    stage = decode_frames(plan, "paper")

    assert [frame_codec(plan, stage, name) for name in ("demo_smoke", "demo")] == expected.split()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("earlier", "now"), [([H264], ONE_GPU), ([{}], ONE_GPU), ([{}, H264], ONE_GPU), ([ONE_GPU], {})]
)
def test_stored_frames_outrank_the_codec_of_large_datasets(make_plan, earlier, now):
    addresses = [finish(make_plan(storage=storage), decode_frames, "paper") for storage in earlier]

    assert decode_frames(make_plan(storage=now), "paper") == addresses[-1]


@pytest.mark.parametrize(("max_videos", "is_named"), [(1, True), (100, False)])
def test_a_row_names_h264_only_if_it_reads_any(make_plan, monkeypatch, max_videos, is_named):
    monkeypatch.setattr("pipelines.runner.plan.storage.MAX_SMALL_VIDEOS", max_videos)

    (note,) = notes_of(make_plan, [{"name": "a", "method": "random"}], storage=ONE_GPU)

    assert ("h264" in note) == is_named

"""An ablation of a key without effect is announced."""

import json
from pathlib import Path

import pytest

from pipelines.runner.plan.ignored_edits import describe_ignored_edits
from pipelines.runner.plan.tables import build_table
from pipelines.runner.show_settings import list_settings

RAW_FLOW = {"motion.edges.kind": "raw-flow"}
PYRAMID = {"motion.flow.tvl1.num_scales": "auto"}


def ablate(make_plan, method, changes, **config):
    """Return the notices, and whether the row shares the pretraining of the unchanged one."""
    rows = [{"name": "usual"}, {"name": "edited", "changes": changes}]
    Path("tables").mkdir()
    Path("tables/ablation.yaml").write_text(
        json.dumps({"title": "a", "method": method, "rows": rows})
    )
    plan = make_plan(**config)
    usual, edited = build_table(plan, "smoke", "ablation").settings["rows"]
    return "\n".join(describe_ignored_edits(plan)), usual["runs"] == edited["runs"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("method", "key", "value"),
    [
        ("mers", "training.distillation.dropout", 0.8),
        ("vcop", "pretraining.vcop.dropout", 0.8),
        ("modist", "pretraining.modist.dropout", 0.8),
        ("modist", "pretraining.modist.clips.colour_jitter", None),
        ("vcop", "pretraining.vcop.clips.flow_scale_px", 3),
        ("idt_labels", "pretraining.idt_labels.options.kmeans.num_clusters", 6),
        ("video_la_idt", "pretraining.video_la_idt_fixed.options.kmeans.num_clusters", 6),
    ],
)
def test_an_ignored_key_trains_no_second_network(make_plan, method, key, value):
    notices, is_shared = ablate(make_plan, method, {key: value})

    assert key in notices
    assert is_shared


@pytest.mark.slow
@pytest.mark.parametrize(
    ("method", "changes", "has_notice"),
    [
        ("mosi", {"pretraining.mosi.clips.horizontal_flip": False}, True),
        ("mosi", {"pretraining.mosi.optimizer.momentum": 0}, True),
        ("mosi", {"pretraining.mosi.schedule": {"decay": "cosine", "drops": []}}, False),
        ("mosi", {"pretraining.mosi.dropout": 0}, False),
        ("video_la", {"pretraining.video_la.options.kmeans.num_clusters": 6}, False),
        ("modist", RAW_FLOW | {"pretraining.modist.clips.standardise_flow": True}, True),
        ("modist", RAW_FLOW | {"pretraining.modist.clips.flow_scale_px": 2}, False),
        ("motionfit", PYRAMID | {"motion.flow.source": "dis"}, True),
        ("motionfit", PYRAMID | {"motion.flow.source": "raft"}, True),
        ("motionfit", PYRAMID | {"motion.flow.source": "tvl1-opencv"}, False),
        (
            "modist",
            PYRAMID | {"motion.flow.source": "dis", "motion.edges.flow": "tvl1-opencv"},
            False,
        ),
    ],
)
def test_only_a_key_without_effect_gets_a_notice(make_plan, method, changes, has_notice):
    assert bool(ablate(make_plan, method, changes)[0]) == has_notice


@pytest.mark.slow
def test_a_frozen_row_is_listed_with_the_values_of_its_jobs(make_plan):
    plan, key = make_plan(), "training.self_training.batch_size"
    build_table(plan, "smoke", "table5")
    for address in plan.stages:
        plan.stages.save(address)
    plan.stages.remember()

    edited, frozen = (
        {*list_settings("smoke_table5", "motionfit", [*profile, "--config", f"{key}=9"])}
        for profile in ([], ["--workflow-profile", "frozen"])
    )

    assert [line.split("  #")[0] for line in frozen - edited] == [f"{key}: 4"]

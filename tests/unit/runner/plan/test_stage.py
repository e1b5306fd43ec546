"""An address follows from a stage's settings and the stages before it, and from nothing else."""

import re

import pytest

from pipelines.io.errors import ConfigError
from pipelines.runner.costs import planned_work
from pipelines.runner.plan import (
    evaluation,
    flow,
    pretraining,
    stage,
    training,
    trajectories,
    video,
)
from pipelines.runner.plan.rules import wildcard_patterns
from pipelines.runner.plan.runs import runs
from pipelines.runner.plan.stage import Stage, Stages

SOURCE = "demo_smoke.split1"
ADDRESSES = {
    "frames": video.decode_frames,
    "flow": flow.extract_flow,
    "edges": flow.extract_edges,
    "motionfit": lambda *args: training.self_train(*args, f"{SOURCE}.flow.seed0", SOURCE),
    "appearance": lambda *args: training.self_train(*args, f"{SOURCE}.rgb.seed0", SOURCE),
    "vectors": lambda *args: trajectories.encode_fisher(*args, SOURCE),
    "vcop": lambda *args: pretraining.pretrain(*args, "vcop", SOURCE, 0),
}
LARGER = {"frames": {"size": [40, 50]}}


def moved(plan, before="smoke"):
    return [name for name, of in ADDRESSES.items() if of(plan, "mine") != of(plan, before)]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("change", "expected"),
    [
        (LARGER, ["frames", "flow", "edges", "motionfit", "appearance", "vcop"]),
        ({"motion": {"flow": {"bound_px": 9.0}}}, ["flow", "motionfit"]),
        ({"motion": {"raft": {"num_updates": 7}}}, []),  # Nothing uses RAFT.
        ({"training": {"self_training": {"dropout": 0.3}}}, ["motionfit", "appearance"]),
        ({"training": {"appearance_teacher": {"init_from": "vcop"}}}, ["appearance"]),
        ({"trajectories": {"max_height_px": 40}}, ["vectors"]),
        ({"evaluation": {"finetuning": {"dropout": 0.3}}}, []),
    ],
)
def test_a_changed_setting_moves_what_depends_on_it(make_plan, change, expected):
    assert moved(make_plan(presets={"mine": {"base": "smoke", **change}})) == expected


def test_stages_with_a_size_of_their_own_do_not_depend_on_the_usual_frames(make_plan):
    sized = {"base": "smoke", "motion": {"edges": {"size": 64}}}
    sized["pretraining"] = {"vcop": {"clips": {"frame_size": [64, 80]}}}
    plan = make_plan(presets={"sized": sized, "mine": {"base": "sized", **LARGER}})

    assert moved(plan, "sized") == ["frames", "flow", "motionfit", "appearance"]


def test_equal_settings_have_one_address_however_they_are_reached(make_plan):
    plan = make_plan(presets={"mine": {"base": "smoke", "clips": {"num_frames": 3}}})
    changes, variant = {"pretraining.vcop.dropout": 0.25}, plan.settings.presets.variant
    presets = [variant("smoke", changes | {"clips.num_frames": 3}), variant("mine", changes)]
    presets.append(variant("mine", changes, "linear_probe"))

    assert len({ADDRESSES["vcop"](plan, preset) for preset in presets}) == 1
    assert ADDRESSES["vcop"](plan, presets[0]) != ADDRESSES["vcop"](plan, "smoke")


def test_rows_that_differ_only_in_their_test_share_the_network(make_plan):
    plan = make_plan()
    variant = plan.changed_target("smoke", {"evaluation.test.num_clips": 7})

    (usual,), (changed,) = (runs(plan, target, ["random"]) for target in ("smoke", variant))

    assert usual.model == changed.model
    assert usual.predictions != changed.predictions


def test_published_weights_are_a_row_and_a_start(make_plan, tmp_path):
    (tmp_path / "official.pt").write_text("weights")
    start = {"init_from": "official"}
    preset = {"base": "smoke", "weights": {"official": {"path": "official.pt", "layout": "ours"}}}
    preset |= {"pretraining": {"vcop": start}, "training": {"appearance_teacher": start}}
    target = {"preset": "mine", "dataset": "demo_smoke"}
    plan = make_plan(presets={"mine": preset}, targets={"board": target})

    addresses = [
        evaluation.finetune(plan, "board", "official", "split1", 0),
        pretraining.pretrain(plan, "mine", "vcop", SOURCE, 0),
        training.train_teacher(plan, "mine", SOURCE, "rgb", 0),
    ]

    (path,) = {plan.stages[address].made_from["init_from"] for address in addresses}
    assert path.endswith("/official.pt")


def test_another_process_reads_a_stage_and_those_before_it_from_their_folders(make_plan):
    plan = make_plan()
    address = flow.extract_flow(plan, "smoke")
    plan.stages.save(address)

    stored = Stages()

    assert stored[address].digest().startswith(address)
    assert stored[stored[address].made_from["frames"]].settings["frames"]["size"] == [32, 40]
    with pytest.raises(ConfigError, match="0" * 12):
        stored["0" * 12]


def test_a_new_setting_counts_once_it_has_an_effect_and_a_root_never(monkeypatch):
    monkeypatch.setattr(stage, "NEW_SETTINGS", {"recipe.blur": 0.0})

    def digest(root="clips", **more):
        return Stage({"recipe": [{"rate": 0.1, **more}], "root": root}).digest()

    assert digest() == digest(blur=0.0) == digest(root="disk") != digest(blur=0.5)
    # Keys of the same name in other sections are hashed.
    assert digest(options={"blur": 0.0}) != digest(options={})
    assert Stage({"blur": 0.0}).digest() != Stage({}).digest()


def test_memory_for_clusters_follows_the_number_of_videos(make_plan):
    few = {"num_train_per_class": 1, "num_test_per_class": 1, "num_unlabelled": 9990}
    plan = make_plan(datasets={"many": {"adapter": "demo", "root": "many", "demo_videos": few}})

    def asked(recipe, source="many.split1"):
        return planned_work.vectors_mb(
            plan, pretraining.pretrain(plan, "paper", recipe, source, 0), source
        )

    # There are 10,000 videos with 128 + 2000 numbers of 4 bytes, four times over.
    assert asked("video_la_idt") == 341
    assert asked("video_la_idt", "many.split1.50pc") == 171
    assert asked("video_la") == 21
    assert asked("mosi") == asked("video_la_idt_fixed") == 0
    clusters = trajectories.cluster_vectors(plan, "paper", "many.split1")
    assert planned_work.vectors_mb(plan, clusters, "many.split1") == 320


def test_a_path_belongs_to_one_target_and_one_table():
    tables = ["table1", "idt_table1"]
    patterns = wildcard_patterns(tables, ["x"])

    match = re.fullmatch(f"({patterns['target']})_({patterns['table']})", "x_idt_table1")

    assert (match[1], match[match.re.groups]) == ("x", "idt_table1")
    with pytest.raises(ConfigError, match="x_idt"):
        wildcard_patterns(tables, ["x_idt"])

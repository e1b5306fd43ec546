"""Which trainings an edit repeats, and which stride published weights get."""

from pathlib import Path

import pytest

from pipelines.runner.plan import evaluation, training
from pipelines.settings.layers import Change
from pipelines.settings.motion import FLOW_METHODS
from pipelines.settings.presets import Variant

METHODS = ("random", "appearance", "supervised", "vcop", "mers", "mars", "motionfit")


def addresses(plan, changes):
    target = plan.changed_target("smoke", changes)
    by_name = {name: evaluation.finetune(plan, target, name, "split1", 0) for name in METHODS}
    teacher = evaluation.teacher_of(plan, target, "split1", 0, "flow")
    return by_name | {"flow": training.extract_features(plan, plan.preset(target), teacher)}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("changes", "repeated"),
    [
        ({"clips.flow_scale_px": 3.0}, {"flow", "mers", "mars", "motionfit"}),
        ({"clips.rgb_mean": [0.1, 0.2, 0.3], "clips.colour_jitter": {"hue": 0.1}}, {*METHODS}),
        ({"evaluation.finetuning.distillation_weight": 3.0}, {"mars"}),
        ({"training.distillation.distillation_weight": 3.0}, {"mers"}),
    ],
)
def test_an_edit_repeats_only_the_trainings_that_read_it(make_plan, changes, repeated):
    plan = make_plan()

    before, after = addresses(plan, {}), addresses(plan, changes)

    assert {name for name in before if before[name] != after[name]} == repeated


def plan_frame_differences(make_plan, method):
    edges = {"kind": "frame-difference"} | ({"flow": method} if method else {})
    plan = make_plan(presets={"smoke": {"motion": {"edges": edges}}})
    return evaluation.finetune(plan, "smoke", "modist", "split1", 0)


@pytest.mark.slow
def test_no_flow_method_repeats_frame_differences(make_plan):
    assert len({plan_frame_differences(make_plan, method) for method in (None, *FLOW_METHODS)}) == 1


@pytest.mark.parametrize("backbone", ["slow-r50", "modist-r50"])
def test_published_weights_keep_their_stride(make_plan, backbone):
    Path("weights.pt").touch()
    layouts = {"byol": "slowfast", "maclr": "modist"}
    preset = {
        "backbones": {"appearance": backbone},
        "weights": {name: {"path": "weights.pt", "layout": layouts[name]} for name in layouts},
        "pretraining": {"vcop": {"init_from": "byol"}},
    }
    plan = make_plan(presets={"smoke": preset})

    expected = {"byol": "slow-r50", "vcop": "slow-r50", "maclr": "modist-r50", "random": backbone}
    for method, name in expected.items():
        address = evaluation.finetune(plan, "smoke", method, "split1", 0)
        assert plan.stages[address].settings["backbone"] == name


@pytest.mark.parametrize(
    ("schedule", "drops", "num_warnings"),
    [
        ({"length": 30}, [10, 15, 20], 0),
        ({"length": 1}, [], 0),
        ({"length": 81}, [40, 60, 80], 0),
        ({"length": 30, "decay": "cosine"}, [40, 60, 80], 0),
        ({"length": 30, "drops": [20, 40]}, [20, 40], 1),
    ],
)
def test_only_inherited_drops_shrink_with_a_schedule(
    make_plan, caplog, schedule, drops, num_warnings
):
    plan = make_plan(presets={"paper": {"evaluation": {"finetuning": {"schedule": schedule}}}})

    for method in METHODS:
        recipe = plan.training("paper", f"evaluation.methods.{method}", "appearance")["recipe"]
        assert [*recipe["schedule"]["drops"]] == drops

    assert len(caplog.records) == num_warnings


@pytest.mark.parametrize(
    ("edits", "drops"),
    [
        ({"length": 20}, [10, 15]),
        ({"length": 31}, [20, 30]),
        ({"length": 25, "drops": [20, 30]}, [20, 30]),
    ],
)
def test_the_users_inherited_drops_shrink_in_a_shorter_preset(make_plan, edits, drops):
    def with_schedule(**schedule):
        return {"training": {"common": {"schedule": schedule}}}

    plan = make_plan(
        presets={
            "long": {"base": "paper", **with_schedule(length=40, drops=[20, 30])},
            "short": {"base": "long", **with_schedule(**edits)},
        }
    )

    assert [*plan.setting("short", "evaluation.methods.random.schedule.drops")] == drops
    assert [*plan.setting("long", "evaluation.methods.random.schedule.drops")] == [20, 30]


@pytest.mark.parametrize(("length", "drops"), [(60, [20, 30, 40]), (100, [40, 60, 80])])
def test_the_drops_of_a_row_depend_on_its_own_length(make_plan, length, drops):
    key = "evaluation.methods.random.schedule"
    plan = make_plan(presets={"paper": {"training": {"common": {"schedule": {"length": 2}}}}})
    presets = plan.settings.presets
    change = Change(f"{key}.length", length, "tables/mine.yaml", is_edit=True)

    row = presets.register(Variant(presets.layered("paper"), (change,)))

    assert [*plan.setting(row, f"{key}.drops")] == drops

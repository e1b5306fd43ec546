import pytest

from pipelines.settings.layers import Change
from pipelines.settings.presets import Variant
from pipelines.settings.sections import nested

KEY, RECIPE = "evaluation.finetuning.schedule", "evaluation.methods.modist"
STEPS = {"unit": "steps", "length": 232254, "drops": [147798, 190026], "warmup": 2006}
EPOCHS = {"unit": "epochs", "length": 22, "drops": [14, 18], "warmup": 0.19}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("edit", "inherited", "is_announced"),
    [
        ({"length": 58000}, STEPS, True),
        ({"drops": [9000]}, STEPS, True),
        ({"unit": "steps", "length": 50}, STEPS | {"warmup": 0}, False),
        ({"length": 30}, EPOCHS, False),
        ({"unit": "epochs", "length": 200}, EPOCHS, False),
    ],
)
def test_an_edit_in_steps_keeps_its_meaning(make_plan, caplog, edit, inherited, is_announced):
    plan = make_plan(presets={"mine": {"base": "modist_ssv2"} | nested({KEY: edit})})
    presets = plan.settings.presets
    row = Variant(presets.layered("modist_ssv2"), (Change(KEY, edit, is_edit=True),))

    for name in ("mine", presets.variant("mine", {}, "modist_ssv2_full"), presets.register(row)):
        schedule = plan.training(name, RECIPE, "appearance")["recipe"]["schedule"]
        schedule = schedule | {"drops": [*schedule["drops"]]}
        assert {key: schedule[key] for key in inherited} == inherited | edit
    assert caplog.text.count("Add `unit: steps`") == is_announced


def test_other_presets_count_epochs(make_plan):
    plan = make_plan(presets={"modist": nested({KEY: {"length": 300}})})

    for name in ("modist", "modist_ssv2"):
        assert plan.setting(name, f"{KEY}.unit") == "epochs"

import json
import logging
from pathlib import Path
from types import SimpleNamespace

import pytest

from pipelines.evaluation import try_stages
from pipelines.models.heads import build_classifier
from pipelines.models.weights import ModelMeta, save_model
from pipelines.plan.links import link_all
from pipelines.plan.pretraining import pretrain
from pipelines.runner import trials
from tests.commands import run_command

JOB = "mosi", "demo_smoke.split1", 0


def test_no_folder_mixes_the_checkpoints_of_two_trainings(make_plan):
    for length in 20, 40:
        recipe = {"schedule": {"length": length}}
        plan = make_plan(presets={"smoke": {"pretraining": {"mosi": recipe}}})
        address = pretrain(plan, "smoke", *JOB)
        folder = Path(plan.stages[address].folder, "mosi/demo_smoke.split1/seed0/checkpoints")
        folder.mkdir(parents=True)
        (folder / f"step{length // 2}.pt").touch()
        link_all(plan.stages, [address])

    assert {len([*folder.iterdir()]) for folder in Path().rglob("checkpoints")} == {1}


@pytest.mark.parametrize(
    ("edit", "num_warnings"), [({"stride": 3}, 0), ({"rgb_std": [2, 2, 2]}, 1), (None, 0)]
)
def test_a_checkpoint_with_another_normalisation_gets_a_warning(
    make_plan, monkeypatch, caplog, edit, num_warnings
):
    """`edit` is that of the checkpoint's clips; with None, it records no clips."""
    weights = {"kept": {"path": "epoch1.pt", "layout": "ours"}}
    preset = {"weights": weights, "pretraining": {"mosi": {"init_from": "kept"}}}
    plan = make_plan(presets={"smoke": preset})
    backbone = plan.setting("smoke", "backbones.appearance")
    config = {"recipe": {"clips": plan.setting("smoke", "clips") | edit}} if edit else {}
    state = build_classifier(backbone, 3, 0, 0.0, seed=0).state_dict()
    stamp = {"config": json.dumps(config)}
    save_model(Path("epoch1.pt"), ModelMeta(backbone, "rgb", 0), state, stamp)
    job = SimpleNamespace(wildcards={"stage": pretrain(plan, "smoke", *JOB)})

    def run_here(command, arguments, environment):
        run_command(try_stages, **arguments)
        return 0, ""

    monkeypatch.setattr(trials, "_run", run_here)
    trials.try_stages(plan.stages, [job], plan.settings.compute, {}, False, False)

    warnings = [text for _, level, text in caplog.record_tuples if level == logging.WARNING]
    assert sum("rgb_std" in text for text in warnings) == num_warnings

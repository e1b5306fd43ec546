"""Which precision the presets have, and which trainings in float32 `precision: auto` reuses."""

import shutil
from pathlib import Path

import pytest

from pipelines.runner.plan import evaluation
from pipelines.settings.presets import FULL_SIZE_PRESETS
from pipelines.settings.sections import leaves

pytestmark = pytest.mark.slow

AUTO, FLOAT32 = "training.common.precision=auto", "training.common.precision=float32"
GPU_PRESETS = (*FULL_SIZE_PRESETS, "gpu", "gpu_pretraining")


@pytest.mark.parametrize("preset", [*GPU_PRESETS, "demo", "cpu", "laptop"])
@pytest.mark.parametrize("changes", ["", FLOAT32])
def test_only_gpu_presets_let_the_job_decide(make_plan, preset, changes):
    values = make_plan(set=changes).settings.presets[preset]

    sections = {key: values[key] for key in ("training", "pretraining", "evaluation")}
    precisions = {value for path, value in leaves(sections) if path.endswith(".precision")}

    assert precisions == {"auto" if preset in GPU_PRESETS and not changes else "float32"}


@pytest.fixture
def planned(make_plan):
    """Plan MotionFit as a real run does; return the folder and precision of each training."""

    def plan_run(changes):
        plan = make_plan(set=changes)
        plan.stages.save(evaluation.test_model(plan, "smoke", "motionfit", "split1", 0, "test"))
        plan.stages.remember_start()
        stages = (plan.stages[address] for address in plan.stages.planned.values())
        return {
            stage.command: (Path(stage.folder), stage.settings.get("recipe", {}).get("precision"))
            for stage in stages
        }

    return plan_run


def precisions(stages):
    return [stages[command][1] for command in ("train_teacher", "self_train", "finetune")]


def test_a_training_that_was_only_planned_is_not_kept_in_float32(planned):
    planned(FLOAT32)

    assert precisions(planned(AUTO)) == ["auto"] * 3


def test_an_interrupted_training_and_its_teacher_keep_their_folders(planned):
    before = planned(FLOAT32)
    (before["self_train"][0] / "steps.csv").touch()

    after = planned(AUTO)

    assert precisions(after) == ["float32", "float32", "auto"]
    assert after["self_train"] == before["self_train"]
    assert planned(AUTO) == after


def test_a_finished_score_is_kept_after_its_trainings_were_deleted(planned):
    before = planned(FLOAT32)
    (before["test_model"][0] / "test.parquet").touch()
    shutil.rmtree("results/training")

    assert planned(AUTO) == planned(AUTO) == before


def test_an_explicit_precision_reuses_no_automatic_training_and_replaces_none(planned):
    automatic = planned(AUTO)
    (automatic["test_model"][0] / "test.parquet").touch()

    explicit = planned(FLOAT32)
    (explicit["test_model"][0] / "test.parquet").touch()

    assert precisions(explicit) == ["float32"] * 3
    assert planned(AUTO) == automatic

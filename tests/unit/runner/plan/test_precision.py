"""Which precision the presets have, and which trainings in another precision a project reuses."""

import shutil
from pathlib import Path

import pytest
import yaml

from pipelines.io.provenance import project_folder
from pipelines.runner.plan import evaluation
from pipelines.runner.plan.plan import Plan
from pipelines.settings.load import read_settings
from pipelines.settings.overrides import combined, files_by_key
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

    def plan_run(changes="", preset="smoke", profile=""):
        folder, layers = project_folder() / "workflow", []
        if profile:
            path = folder / f"profiles/{profile}/settings.yaml"
            layers.append((str(path), yaml.safe_load(path.read_text())))
        own = {"set": changes, "datasets": {}, "targets": {"smoke": {"preset": preset}}}
        layers.append(("--config", own))
        settings = read_settings(combined(layer for _, layer in layers), folder)
        plan = Plan(settings, folder / "tables", files_by_key=files_by_key(layers))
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


def finish(stages):
    (stages["test_model"][0] / "test.parquet").touch()
    return stages


@pytest.mark.parametrize(
    ("preset", "first", "second"),
    [
        *((preset, "", "1_gpu") for preset in ("paper", "gpu", "smoke")),
        *((preset, "1_gpu", "") for preset in ("paper", "gpu")),
        ("paper", "", "8_gpus"),
    ],
)
def test_adding_or_dropping_a_profile_keeps_every_hash(planned, preset, first, second):
    before = finish(planned("", preset, first))

    assert planned("", preset, second) == planned("", preset, first) == before


def test_the_preset_gpu_keeps_its_trainings_in_float32(planned):
    before = finish(planned(FLOAT32, "gpu"))

    assert planned("", "gpu") == before


def test_a_profiles_finished_table_outranks_an_abandoned_teacher(planned):
    before = finish(planned(profile="1_gpu"))
    (planned()["train_teacher"][0] / "steps.csv").touch()

    assert planned(profile="1_gpu") == before


@pytest.mark.parametrize("profile", ["", "1_gpu"])
@pytest.mark.parametrize(("first", "second"), [("bfloat16", "float32"), ("float32", "bfloat16")])
def test_a_users_precision_reuses_no_other(planned, profile, first, second):
    finish(planned(f"training.common.precision={first}", profile=profile))

    after = planned(f"training.common.precision={second}", profile=profile)

    assert precisions(after) == [second] * 3

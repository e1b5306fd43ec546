import io
import json
import logging
from pathlib import Path
from types import SimpleNamespace

import pytest
import torch

from pipelines.io.errors import ConfigError
from pipelines.models.heads import build_classifier
from pipelines.models.weights import ModelMeta, load_stored_model, save_model
from pipelines.papers.evaluation import try_stages
from pipelines.runner import trials
from pipelines.runner.plan import evaluation, kept_checkpoints
from pipelines.runner.plan.links import link_all
from pipelines.runner.plan.pretraining import pretrain
from pipelines.settings.training import KEPT_NOTE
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


@pytest.mark.slow
@pytest.mark.parametrize(
    ("edit", "num_warnings"),
    [({"flow_scale_px": 3}, 0), ({"stride": 3}, 1), (None, 0)],
)
def test_a_checkpoint_with_other_clips_gets_a_warning(
    make_plan, monkeypatch, caplog, edit, num_warnings
):
    """`edit` is that of the checkpoint's clips; with None, it records no clips."""
    weights = {"kept": {"path": "epoch1.pt", "layout": "ours"}}
    preset = {"weights": weights, "pretraining": {"mosi": {"init_from": "kept"}}}
    plan = make_plan(presets={"smoke": preset})
    backbone = plan.setting("smoke", "backbones.appearance")
    config = (
        {"recipe": {"clips": plan.setting("smoke", "pretraining.mosi.clips") | edit}}
        if edit
        else {}
    )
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
    assert sum("epoch1.pt" in text for text in warnings) == num_warnings


@pytest.fixture
def networks(make_plan):
    """Return the backbones and the values of `rgb_std` of the jobs behind a method's test."""

    def planned(method, backbone, note=KEPT_NOTE, **edits):
        config = {"backbone": backbone, "clips": {"rgb_mean": [0, 0, 0], "rgb_std": [7, 7, 7]}}
        meta = ModelMeta(backbone, "rgb", 0, notes={note: "epoch1"})
        save_model(Path("epoch1.pt"), meta, {}, {"config": json.dumps(config)})
        edits["weights"] = {"kept": {"path": "epoch1.pt", "layout": "ours"}}
        edits["pretraining"] = {"mosi": {"init_from": "kept"}}
        plan = make_plan(presets={"smoke": edits})
        evaluation.test_model(plan, "smoke", method, "split1", 0, "test")
        jobs = [stage.settings.get("recipe", {}) | stage.settings for stage in plan.stages.values()]
        backbones = {job["backbone"] for job in jobs if "backbone" in job}
        return backbones, {job["clips"]["rgb_std"][0] for job in jobs if "clips" in job}

    return planned


@pytest.mark.slow
@pytest.mark.parametrize("method", ["kept", "mosi"])
def test_a_kept_checkpoint_brings_its_backbone_and_normalisation(networks, method):
    assert networks(method, "r3d-18") == ({"r3d-18"}, {7})
    assert networks(method, "r3d-18", clips={"rgb_std": [2, 2, 2]}) == ({"r3d-18"}, {2})


def test_a_finished_model_brings_only_its_normalisation(networks):
    backbones, deviations = networks("random", "r3d-18")

    assert not {"r3d-18", 7} & (backbones | deviations)
    for method in "kept", "mosi":
        assert networks(method, "r3d-18", note="step") == (backbones, {7})
    assert networks("kept", "r3d-18", note="step", clips={"rgb_std": [2, 2, 2]})[1] == {2}


@pytest.mark.parametrize("modality", ["rgb", "flow"])
def test_a_finished_model_that_fits_the_preset_changes_no_hash(make_plan, modality):
    preset = {"smoke": {"weights": {"kept": {"path": "model.pt", "layout": "ours"}}}}
    clips = make_plan().setting("smoke", "clips")
    config = {"modality": modality, "clips": clips if modality == "rgb" else {"rgb_std": [7] * 3}}
    save_model(
        Path("model.pt"), ModelMeta("tiny3d", modality, 0), {}, {"config": json.dumps(config)}
    )
    plan = make_plan(presets=preset)

    evaluation.test_model(plan, "smoke", "kept", "split1", 0, "test")

    assert not any(kept_checkpoints.NORMALISATION in one.made_from for one in plan.stages.values())


@pytest.mark.parametrize(
    ("backbone", "edits"), [("net.py:build", {}), ("s3d", {"backbones": {"appearance": "r3d-18"}})]
)
def test_a_checkpoint_neither_chooses_code_nor_overrides_the_user(networks, backbone, edits):
    with pytest.raises(ConfigError, match=backbone):
        networks("kept", backbone, **edits)


SETTINGS = {"backbone": "r3d-18", "dataset": "Mäuse"}


@pytest.fixture
def checkpoint(tmp_path):
    path, meta = tmp_path / "epoch1.pt", ModelMeta("r3d-18", "rgb", 0, notes={KEPT_NOTE: "epoch1"})
    save_model(path, meta, {"bias": torch.arange(3.0)}, {"config": json.dumps(SETTINGS)})
    return path


def test_recorded_settings_are_read_without_the_pickle(checkpoint, monkeypatch):
    monkeypatch.setattr("pickletools.genops", lambda content: [])

    assert kept_checkpoints._training_settings(str(checkpoint)) == SETTINGS


@pytest.mark.parametrize("mmap", [False, True])
def test_torch_opens_a_checkpoint_with_recorded_settings(checkpoint, mmap):
    content = torch.load(checkpoint, weights_only=True, mmap=mmap)

    assert content["state"]["bias"].tolist() == [0, 1, 2]


def test_a_checkpoints_bytes_do_not_depend_on_the_time(checkpoint, monkeypatch):
    before, stored = checkpoint.read_bytes(), load_stored_model(checkpoint, "pretrain")
    monkeypatch.setattr("time.time", lambda: 1e9)
    save_model(checkpoint, stored.meta, stored.state, stored.stamp)

    assert checkpoint.read_bytes() == before


def test_a_legacy_checkpoint_has_its_settings_only_in_the_pickle(checkpoint):
    buffer = io.BytesIO()
    torch.save(torch.load(checkpoint, weights_only=True), buffer)
    checkpoint.write_bytes(buffer.getvalue())

    assert kept_checkpoints._training_settings(str(checkpoint)) == SETTINGS

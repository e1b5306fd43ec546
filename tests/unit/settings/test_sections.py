import copy
from pathlib import Path

import pytest

from pipelines.io.errors import ConfigError
from pipelines.settings.load import read_settings
from pipelines.settings.sections import Section, as_given, merged, nested

PRESET = {"clips": {"num_frames": 8, "sizes": [1, 2]}, "flow": {"source": "raft"}, "raft": {"n": 3}}


def test_the_upper_one_wins_key_by_key_and_lists_are_replaced():
    before = copy.deepcopy(PRESET)
    result = merged(PRESET, {"clips": {"sizes": [3]}, "flow": "none", "new": {"a": 1}})

    assert result["clips"] == {"num_frames": 8, "sizes": [3]}
    assert (result["flow"], result["new"], result["raft"]) == ("none", {"a": 1}, {"n": 3})
    assert before == PRESET


def test_commands_are_given_clips_without_the_size_of_their_frames():
    clips = {"frame_size": [240, 320], "crop_px": 112}

    assert as_given(clips) == {"crop_px": 112}
    assert as_given({"recipe": {"clips": clips, "n": [1]}}) == {
        "recipe": {"clips": {"crop_px": 112}, "n": [1]}
    }
    assert clips["frame_size"] == [240, 320]


# Configurations with former names of keys give what those with the present names give.

ROOT = Path(__file__).resolve().parents[3]
RATES = {"evaluation.finetuning.accumulate": [1, 2]}
PRESENT_RATES = {"evaluation.finetuning.grad_accum_steps": [1, 2]}


def load(config: Section):
    return read_settings(config, ROOT / "workflow")


def sweep(overrides: Section, grid: Section) -> Section:
    overrides = overrides | {"validation.fraction": 0.5}
    return {"tune": {"target": "demo", "overrides": overrides, "grids": {"random": grid}}}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("former", "present"),
    [
        (
            nested({"presets.demo.training.common.videos_per_batch": 4}),
            nested({"presets.demo.training.common.batch_size": 4}),
        ),
        (
            nested({"presets.demo.training.generator.max_gradient_norm": 2.0}),
            nested({"presets.demo.training.motion_teacher.clip_grad_norm": 2.0}),
        ),
        (
            nested({"presets.demo.pretraining.modist.options.num_negatives": 63}),
            nested({"presets.demo.pretraining.modist.options.queue_size": 63}),
        ),
        (
            nested({"targets.demo.generator": {"dataset": "hmdb51", "split": "same"}}),
            nested({"targets.demo.teacher_labels": {"dataset": "hmdb51", "split": "same"}}),
        ),
        (
            nested({"datasets.demo.generator.num_frames": 30}),
            nested({"datasets.demo.demo_videos.num_frames": 30}),
        ),
        (
            {"set": "evaluation.finetuning.videos_per_batch=4"},
            {"set": "evaluation.finetuning.batch_size=4"},
        ),
        (
            {"sweeps": sweep({"training.common.videos_per_batch": 4}, RATES)},
            {"sweeps": sweep({"training.common.batch_size": 4}, PRESENT_RATES)},
        ),
    ],
)
def test_former_keys_mean_what_the_present_ones_mean(former, present, caplog):
    loaded = load(former)
    assert caplog.records != []

    assert loaded == load(present) != load({})


def test_names_of_the_users_own_are_no_keys():
    config = {
        "datasets": {"initial": {"root": "clips"}},
        "presets": {"generator": {"base": "cpu"}},
        "targets": {"initial": {"preset": "generator"}},
    }

    settings = load(config)

    assert settings.targets["initial"]["preset"] == "generator"


def test_a_key_by_both_names_is_refused():
    with pytest.raises(ConfigError, match="batch_size"):
        load(nested({"presets.demo.training.common": {"videos_per_batch": 4, "batch_size": 8}}))

from pathlib import Path

import pytest
import yaml

from pipelines.io.errors import ConfigError
from pipelines.settings.load import read_settings

WORKFLOW = Path(__file__).resolve().parents[3] / "workflow"


def presets(**defined):
    return read_settings({"presets": defined}, WORKFLOW).presets


@pytest.fixture
def variants():
    return presets()


def lengths(preset):
    return {
        **{name: recipe["schedule"]["length"] for name, recipe in preset["training"].items()},
        **{name: recipe["schedule"]["length"] for name, recipe in preset["pretraining"].items()},
        **{
            name: recipe["schedule"]["length"]
            for name, recipe in preset["evaluation"]["methods"].items()
        },
    }


@pytest.mark.parametrize("base", ["paper", "demo", "cpu"])
def test_an_edit_of_all_trainings_reaches_each(base):
    resolved = presets(mine={"base": base, "training": {"common": {"schedule": {"length": 7000}}}})

    assert set(lengths(resolved["mine"]).values()) == {7000}


@pytest.mark.slow
@pytest.mark.parametrize("base", ["paper", "demo", "cpu"])
def test_an_edit_of_fine_tuning_reaches_every_row(base):
    change = {"evaluation": {"finetuning": {"schedule": {"length": 7000}}}}
    # As a preset of one's own, and as a change of one that comes with the project.
    resolved = presets(mine={"base": base} | change, **{base: change})

    for name in ("mine", base):
        rows = resolved[name]["evaluation"]["methods"]
        assert {row["schedule"]["length"] for row in rows.values()} == {7000}
        assert resolved[name]["training"] == presets()[base]["training"]


def test_the_same_file_may_make_exceptions():
    resolved = presets(
        mine={
            "base": "demo",
            "training": {
                "common": {"dropout": 0.1},
                "motion_teacher": {"dropout": 0.2},
                "appearance_teacher": {"batch_size": 3},
            },
            "evaluation": {"methods": {"mers": {"dropout": 0.3}}},
            "pretraining": {"vcop": {"clips": {"stride": 3}}},
            "clips": {"stride": 2},
        }
    )["mine"]

    assert resolved["training"]["self_training"]["dropout"] == 0.1
    assert resolved["training"]["appearance_teacher"]["dropout"] == 0.2
    assert resolved["training"]["appearance_teacher"]["batch_size"] == 3
    assert resolved["evaluation"]["methods"]["mars"]["dropout"] == 0.1
    assert resolved["evaluation"]["methods"]["mers"]["dropout"] == 0.3
    assert resolved["pretraining"]["vcop"]["clips"]["stride"] == 3
    assert resolved["pretraining"]["mosi"]["clips"]["stride"] == resolved["clips"]["stride"] == 2


def test_a_new_recipe_has_its_objectives_values_and_the_common_training():
    preset = presets(mine={"base": "demo", "pretraining": {"new": {"objective": "modist"}}})["mine"]

    new, modist = preset["pretraining"]["new"], preset["pretraining"]["modist"]
    assert new["options"]["embedding_dim"] == modist["options"]["embedding_dim"]
    rate = preset["training"]["common"]["optimizer"]["learning_rate"]
    assert new["optimizer"]["learning_rate"] == rate
    assert preset["evaluation"]["methods"]["new"] == preset["evaluation"]["finetuning"]


def test_equal_changes_have_one_name_whatever_their_order(variants):
    one = variants.variant("paper", {"clips.num_frames": 8, "frames.size": [200, 200]})
    other = variants.variant("paper", {"frames.size": [200, 200], "clips.num_frames": 8})

    assert one == other
    assert one.startswith("paper-")
    assert one != variants.variant("paper", {"clips.num_frames": 8})
    assert variants.variant("paper", {"clips.num_frames": 16}) == "paper"


def test_variants_are_built_when_asked_for_and_do_not_count(variants):
    name = variants.variant("paper", {"evaluation.finetuning.dropout": 0.2, "clips.num_frames": 8})

    assert variants[name]["pretraining"]["vcop"]["clips"]["num_frames"] == 8
    assert variants[name]["evaluation"]["methods"]["random"]["dropout"] == 0.2
    assert name not in list(variants)
    with pytest.raises(ConfigError):
        variants["paper-00000000"]
    with pytest.raises(ConfigError, match=r"clips\.num_frame: "):
        variants.variant("paper", {"clips.num_frame": 8})


def test_a_protocol_is_part_of_the_variant_where_it_changes_anything(variants):
    probed = variants.variant("paper", {}, "linear_probe")
    both = variants.variant("paper", {"clips.num_frames": 8}, "linear_probe")
    clips = variants.variant("paper", {"clips.num_frames": 8})

    assert variants.variant("demo", {}, "full") == "demo"
    assert len({"paper", probed, both, clips}) == 4
    assert variants[both]["evaluation"]["methods"]["random"]["trainable"] == "logistic_regression"
    with pytest.raises(ConfigError, match="did you mean 'full'"):
        variants.variant("paper", {}, "ful")


@pytest.mark.slow
def test_the_profile_for_8_gpus_trains_on_as_many_videos_a_step_in_bfloat16():
    overlay = yaml.safe_load((WORKFLOW / "profiles/8_gpus/settings.yaml").read_text())
    for_gpus, usual = read_settings(overlay, WORKFLOW).presets["paper"], presets()["paper"]

    for section in ("training", "pretraining"):
        for name, recipe in for_gpus[section].items():
            same = usual[section][name]
            assert recipe["precision"] == "bfloat16"
            assert videos_per_step(recipe) == videos_per_step(same)
            # Each GPU has some of them.
            assert recipe["batch_size"] >= overlay["compute"]["num_processes"]


def videos_per_step(recipe):
    return recipe["batch_size"] * recipe["grad_accum_steps"]

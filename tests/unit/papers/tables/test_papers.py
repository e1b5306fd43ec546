"""What rows of the papers' tables are trained with, held against papers and official configs."""

from pathlib import Path

import pytest
import yaml

from pipelines.papers.tables.definition import read_definition
from pipelines.settings.load import read_settings
from pipelines.settings.presets import Variant

ROOT = Path(__file__).resolve().parents[4]
TABLES = ROOT / "workflow/tables"


@pytest.fixture(scope="module")
def settings():
    return read_settings(yaml.safe_load((ROOT / "config.yaml").read_text()), ROOT / "workflow")


@pytest.fixture(scope="module")
def rows(settings):
    """Factory `rows(tables, root)` of (row, preset that it derives for UCF101) of some tables."""

    def make(pattern, root="paper"):
        found, preset = [], settings.presets.layered(root)
        for path in sorted(TABLES.glob(f"{pattern}.yaml")):
            for row in read_definition(path, presets=preset.chain).rows:
                name = settings.presets.register(
                    Variant(preset, row.changes, row.judged_by("ucf101"))
                )
                found.append((row, settings.presets[name]))
        assert found
        return found

    return make


def test_video_ir_and_la_mirror_their_clips_as_hara_et_al(settings, rows):
    # "Exactly the same setting as in [14]"; fine-tuning and supervised pretraining too.
    recipes = settings.presets["paper"]["pretraining"]
    assert all(r["clips"]["horizontal_flip"] for name, r in recipes.items() if "video_" in name)
    for _, preset in rows("idt_*"):
        assert preset["clips"]["horizontal_flip"]
        assert preset["evaluation"]["clips"]["horizontal_flip"]


def test_rows_beside_printed_numbers_of_video_la_jitter_colours_and_the_demo_does_not(rows):
    for root, is_jittered in (("paper", True), ("demo", False)):
        for _, preset in rows("idt_*", root):
            colours = {
                name: recipe["options"]["colour"] is not None
                for name, recipe in preset["pretraining"].items()
                if name.startswith("video_")
            }
            assert set(colours.values()) == {is_jittered}, colours


@pytest.mark.slow
def test_mosi_trains_on_every_video_but_for_those_that_its_pretext_is_measured_on(rows):
    for row, preset in rows("mosi_*"):
        assert preset["validation"]["fraction"] == 0
        assert preset["evaluation"]["methods"][row.method]["checkpoint"] == "last"
        held = preset["pretraining"]["mosi"]["validation"]["fraction"]
        assert (held > 0) == ("pretext_top1" in row.measures), row.name


def test_modist_normalises_eight_clips_together(settings):
    # SlowFast's MoCo_SlowR50_8x8: BATCH_SIZE 64 on NUM_GPUS 8, shuffled between them.
    recipes = settings.presets["paper"]["pretraining"]
    for name in ("modist", "rgb_contrast"):
        assert recipes[name]["batch_size"] / recipes[name]["options"]["num_groups"] == 8


def test_modist_is_fine_tuned_as_its_official_configuration_says(rows):
    # BASE_LR, WEIGHT_DECAY and DROPOUT_RATE of configs/UCF101/SLOW_32x8_R50.yaml.
    official = {(0.01, 0.0001, 0.5)}
    tuned = [
        preset["evaluation"]["methods"][row.method]
        for row, preset in rows("modist_table[26]")
        if row.judged_by("ucf101") != "modist_linear"
    ]
    found = {
        (one["optimizer"]["learning_rate"], one["optimizer"]["weight_decay"], one["dropout"])
        for one in tuned
    }

    assert found == official


def test_recipes_of_the_demo_are_fine_tuned_as_random_weights_are(settings):
    # The leaderboard compares them with these.
    demo = settings.presets["demo"]
    methods = demo["evaluation"]["methods"]

    for name in demo["pretraining"]:
        assert methods[name] == methods["random"], name

import json
from contextlib import nullcontext
from pathlib import Path

import pytest

from pipelines.io.errors import ConfigError
from pipelines.plan import evaluation, tables
from pipelines.plan.stage import ADDRESS, hashed_settings
from pipelines.runner.legacy_recipes import (
    VERSION_FILE,
    keeps_former_recipes,
    record_version,
)
from pipelines.settings.load import read_settings
from tests.papers import ROOT, papers_plan

# The hash of each row's predictions, as planned by release 0.9.
RELEASED = {
    ("modist_table2", "linear_r18"): "71bf17f0b2d6",
    ("modist_table2", "full_r50"): "62d591529da9",
    ("mosi_table1", "xy"): "a7e93bbcee19",
}


@pytest.mark.slow
def test_the_former_recipes_have_their_released_hashes(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    plan = papers_plan(tmp_path, legacy_recipes=True)

    for (table, name), address in RELEASED.items():
        rows = tables.build_table(plan, "ucf101", table).settings["rows"]
        (row,) = (row for row in rows if row["name"] == name)
        assert ADDRESS.findall(row["runs"][0]["predictions"]) == [address]


@pytest.mark.parametrize(("base", "statistics"), [("laptop", "updated"), ("modist", "kept")])
def test_only_full_size_probes_freeze_batch_norm_unless_the_protocol_is_edited(base, statistics):
    edit = {"evaluation": {"finetuning": {"frozen_statistics": "kept"}}}
    config = {
        "presets": {"probe": {"base": base, "protocol": "modist_linear"}},
        "protocols": {"modist_linear_8x8": edit},
    }
    presets = read_settings(config, ROOT / "workflow").presets

    def statistics_of(name):
        return presets[name]["evaluation"]["finetuning"]["frozen_statistics"]

    assert statistics_of("probe") == statistics
    assert statistics_of(presets.variant(base, {}, "modist_linear")) == statistics
    assert statistics_of(presets.variant(base, {}, "modist_linear_8x8")) == "kept"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("base", "optimizer", "backbone"),
    [("paper", "adamw", "tiny3d"), ("modist", "sgd", "slow-r50"), ("laptop", "sgd", "r3d-18")],
)
def test_only_an_earlier_training_at_full_size_keeps_them(
    tmp_path, monkeypatch, base, optimizer, backbone
):
    monkeypatch.chdir(tmp_path)
    preset = {"base": base, "backbones": {"appearance": backbone}}
    preset["training"] = {"common": {"optimizer": {"name": optimizer}}}
    targets = {"ucf101": {"preset": "mine"}}
    config, is_full_size = {"presets": {"mine": preset}, "targets": targets}, base != "laptop"
    plan = papers_plan(tmp_path, **config, legacy_recipes=True)
    address = evaluation.finetune(plan, "ucf101", "random", "split1", 0)
    plan.stages.save(address)
    stage = plan.stages[address]
    model = Path(stage.folder, "model.pt")
    model.touch()
    assert not keeps_former_recipes(config)

    released = json.loads(stage.text()) | {"settings": hashed_settings(stage.settings)}
    stage.path.write_text(json.dumps(released))
    assert keeps_former_recipes(config) == keeps_former_recipes({}) == is_full_size
    assert not keeps_former_recipes(config | {"legacy_recipes": False})

    later = plan.stages[evaluation.finetune(plan, "ucf101", "random", "split1", 1)]
    plan.stages.save(later.address())
    Path(later.folder, "model.pt").touch()
    with pytest.raises(ConfigError, match="legacy_recipes") if is_full_size else nullcontext():
        assert not keeps_former_recipes(config)  # It has gone on with release 0.10.

    Path(later.folder, "model.pt").unlink()
    model.unlink()
    assert not keeps_former_recipes(config)

    model.touch()
    record_version(config)
    stage.path.write_text(stage.text())
    record_version(config)
    assert keeps_former_recipes({}) == is_full_size
    assert VERSION_FILE.read_text().strip() == ("0.9" if is_full_size else "0.10")

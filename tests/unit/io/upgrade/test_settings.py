"""Generated settings files of earlier releases are migrated, and handwritten ones are current."""

from pathlib import Path

import pytest
import yaml

from pipelines.cli.extract_settings import ExtractFile, updated_settings
from pipelines.io.errors import ConfigError
from pipelines.io.upgrade.formats import NewerFormatError
from pipelines.io.upgrade.settings import FORMAT
from pipelines.runner.offline import read_quietly
from pipelines.settings.config_file import default_layers, read_config_file
from pipelines.settings.sections import at_path, leaves

HEADER = "# Settings of `motion {}`, which keeps your values, but not your comments.\n"
EDITED_LENGTH = {"pretraining": {"mosi": {"schedule": {"length": 9000}}}}


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def read(command, preset, header=HEADER):
    """Return the dataset and the preset that are read from a file; check that it stays."""
    name = f"videos_{command}"
    values = {"datasets": {name: {"root": "videos"}}, "presets": {name: preset}}
    path, text = Path(f"{name}.yaml"), header.format(command) + yaml.safe_dump(values)
    path.write_text(text)
    config = read_config_file(path)
    assert path.read_text() == text
    assert config.keys() == values.keys()
    return config["datasets"][name], config["presets"][name]


@pytest.mark.parametrize(
    ("motion", "method"),
    [(None, "tvl1"), ({"images": {"size": 48}}, "tvl1"), ({"flow": {"source": "dis"}}, "dis")],
)
def test_an_extraction_keeps_its_method_and_edits(motion, method):
    _, preset = read("extract", {"base": "paper", "motion": motion})

    assert preset["motion"] == (motion or {}) | {"flow": {"source": method}}


@pytest.mark.parametrize(
    ("preset", "base"),
    [
        ({"base": "laptop_pretraining"}, "cpu_pretraining"),
        ({"base": "gpu"}, "gpu_pretraining"),
        ({"base": "gpu", **EDITED_LENGTH}, "gpu"),
    ],
)
def test_a_pretraining_keeps_its_settings_unless_they_were_too_short(preset, base):
    dataset = {"root": "videos", "segment_seconds": None}

    stored_dataset, stored_preset = read("pretrain", preset)

    assert stored_dataset == dataset
    assert dict(leaves(stored_preset)).items() >= dict(leaves(preset | {"base": base})).items()


@pytest.mark.parametrize("base", ["cpu_pretraining", "gpu_pretraining", "laptop_pretraining"])
@pytest.mark.parametrize("edits", [{}, {"clips": {"horizontal_flip": False}}])
def test_only_what_learns_from_labels_gets_new_defaults(base, edits):
    _, preset = read("pretrain", {"base": base} | edits)

    values = read_quietly([{"presets": {"mine": preset}}]).presets["mine"]

    assert values["motion"]["edges"]["flow"] == "tvl1"
    assert values["pretraining"]["modist"]["clips"]["num_frames"] == 8
    for recipe in ("modist", "video_ir_warmup", "video_la_idt_fixed", "video_la_idt"):
        assert values["pretraining"][recipe]["clips"]["horizontal_flip"] == (not edits)
    assert not values["evaluation"]["clips"]["horizontal_flip"]


def test_a_file_that_is_based_on_laptop_pretraining_keeps_what_it_pretrained():
    _, preset = read("pretrain", {"base": "laptop_pretraining"})

    presets = read_quietly([{"presets": {"mine": preset}}]).presets

    for key in ("trajectories", "encoding", "motion.edges", "pretraining.mosi"):
        assert at_path(presets["mine"], key) == at_path(presets["laptop_pretraining"], key)


@pytest.mark.parametrize("header", ["", f"{HEADER}format: {FORMAT}\n"])
@pytest.mark.parametrize(("command", "base"), [("extract", "paper"), ("pretrain", "gpu")])
def test_a_handwritten_or_current_file_gets_no_former_defaults(command, base, header):
    assert read(command, {"base": base}, header) == ({"root": "videos"}, {"base": base})


@pytest.mark.parametrize(
    "line",
    [
        "legacy_motion: true # the default method of version 0.1; false switches",
        "legacy_motion: false",
        "legacy_recipes: false",
    ],
)
def test_a_key_that_the_product_asked_for_is_dropped(line):
    Path("config.yaml").write_text(line)

    assert default_layers() == [{}]


@pytest.mark.parametrize(
    ("line", "error"),
    [
        (f"format: {FORMAT + 1}", NewerFormatError),
        ("format: png", ConfigError),
        ("legacy_recipes: true", ConfigError),
        ("presets: {cpu: {timed_pairs: false}}", ConfigError),
    ],
)
def test_a_file_that_cannot_be_followed_is_refused_and_stays(line, error):
    Path("videos_extract.yaml").write_text(line)

    with pytest.raises(error):
        ExtractFile("videos_extract", {"limits": {}}).save()
    assert Path("videos_extract.yaml").read_text() == line


def test_another_programs_format_is_ignored():
    Path("config.yaml").write_text("format: 7\nsamples: samples.tsv")

    assert default_layers() == []


def test_the_fields_change_only_with_the_format():
    updated_settings("a_extract", Path("a"), 1, {}, None).save()

    values = yaml.safe_load(Path("a_extract.yaml").read_text())

    assert values["format"] == 1
    assert {key.replace("a_extract.", "") for key, _ in leaves(values)} == {
        "format",
        *(f"datasets.{key}" for key in ("root", "labels", "num_shards", "skip_empty_shards")),
        *("presets.base", "presets.frames.target_fps", "presets.frames.max_frames"),
        *("presets.motion.flow.source", "presets.motion.edges.flow"),
        *("presets.trajectories.max_height_px", "limits.max_skipped_fraction"),
    }


def test_the_settings_of_the_removed_export_of_flow_are_dropped():
    Path("config.yaml").write_text("presets: {paper: {motion: {export: {format: png}, flow: {}}}}")

    assert default_layers() == [{"presets": {"paper": {"motion": {"flow": {}}}}}]


@pytest.mark.parametrize("value", ["true", "null"])
def test_a_request_for_timed_pairs_is_dropped(value):
    Path("config.yaml").write_text(f"presets: {{laptop: {{timed_pairs: {value}}}}}")

    assert default_layers() == [{"presets": {"laptop": {}}}]

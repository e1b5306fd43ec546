"""Migrate configuration files, such as those of `motion train`, `extract` and `pretrain`.

Without the key `format`, a file has format 0 if it has a generated header. Otherwise a user wrote
it, and it counts as current; only obsolete keys are removed.
"""

import re
from typing import Any

from pipelines.io.errors import ConfigError
from pipelines.io.upgrade.formats import migrate

Config = dict[str, Any]

_HEADER = re.compile(r"^# Settings of `motion (extract|pretrain)`", re.MULTILINE)


def _make_defaults_explicit(config: Config) -> Config:
    """Format 0 to 1: write out the defaults of releases 0.13 to 0.15, except the wrong ones."""
    presets, datasets = _section(config, "presets"), _section(config, "datasets")
    for name in presets.keys() & datasets.keys():
        preset = _section(presets, name)
        if str(name).endswith("_extract") and preset.get("base") == "paper":
            _set_default(preset, ["motion", "flow", "source"], "tvl1")
        if str(name).endswith("_pretrain") and f"{name}_fitted" not in presets:
            _set_default(datasets, [name, "segment_seconds"], None)
            # The schedules of the preset `gpu` are for classifiers, and too short for pretraining.
            if preset.get("base") == "gpu" and not _has_length(preset):
                preset["base"] = "gpu_pretraining"
            # Release 0.14's default preset, `laptop_pretraining`, flips labelled clips, which is
            # wrong if left and right are classes. Switch to `cpu_pretraining`, but keep the old
            # camera model and sketch size.
            if preset.get("base") == "laptop_pretraining":
                preset["base"] = "cpu_pretraining"
                _set_default(preset, ["trajectories", "tracks", "camera_model"], "homography")
                _set_default(preset, ["encoding", "sketch", "size"], 512)
        if str(name).endswith("_pretrain"):
            _keep_networks(preset, is_scored=f"{name}_labelled" in datasets)
    return config


def _keep_networks(preset: Config, is_scored: bool) -> None:
    """Set the flow method and flips of earlier releases, so that no pretraining runs again.

    Training on labels does not get the flips back, since left and right may be classes.
    """
    if preset.get("base") not in ("cpu_pretraining", "gpu_pretraining"):
        return
    _set_default(preset, ["motion", "edges", "flow"], "tvl1")
    if is_scored:  # Only MotionFit, which needs labels, reads `motion.flow`.
        _set_default(preset, ["motion", "flow", "source"], "tvl1")
    if "horizontal_flip" not in _section(preset, "clips"):
        for recipe in ("modist", "video_ir_warmup", "video_la_idt_fixed", "video_la_idt"):
            _set_default(preset, ["pretraining", recipe, "clips", "horizontal_flip"], True)
    if preset["base"] == "gpu_pretraining":
        _set_default(preset, ["pretraining", "modist", "clips", "num_frames"], 8)


MIGRATIONS = (_make_defaults_explicit,)
FORMAT = len(MIGRATIONS)


def upgrade_settings(path: object, config: Config, text: str = "") -> Config:
    """Return a file's values in the current format. `text` is the raw file, for its header."""
    config = dict(config)
    stored_format = config.pop("format", 0 if _HEADER.search(text) else FORMAT)
    if type(stored_format) is not int or stored_format < 0:
        raise ConfigError(
            f"{path}: expected the file's format number in `format`, found {stored_format!r}; "
            "delete that line"
        )
    config = migrate(path, config, stored_format, MIGRATIONS)
    # Releases 0.4 to 0.15 added this key to the config.yaml of projects from release 0.1.
    config.pop("legacy_motion", None)
    for name in _section(config, "presets"):
        preset = _section(config["presets"], name)
        _section(preset, "motion").pop("export", None)  # For release 0.16's rule export_flow.
        if str(preset.pop("timed_pairs", "")).lower() == "false":  # Up to release 0.17.
            raise ConfigError(
                f"{path}: the preset {name} has `timed_pairs: false`, but students and video "
                "networks now always pair frames by time. Delete that line. Finished ones are then "
                "trained again, unless you use the profile `frozen`; exported models still work"
            )
    if str(config.pop("legacy_recipes", "")).lower() == "true":  # --config gives text.
        raise ConfigError(
            f"{path}: `legacy_recipes: true` asks for the recipes of release 0.9, which differed "
            "from the authors' code and no longer exist. Delete that line to train with the "
            "corrected ones; the finished networks stay in their folders"
        )
    return config


def _section(config: Config, key: str) -> Config:
    """Return `config[key]` if it is a mapping, else {}; validation reports a wrong type later."""
    section = config.get(key)
    return section if isinstance(section, dict) else {}


def _set_default(config: Config, keys: list[str], value: object) -> None:
    first, *others = keys
    if config.get(first) is None:
        config[first] = {} if others else value
    if others:
        _set_default(_section(config, first), others, value)


def _has_length(section: Config) -> bool:
    """Return whether the user has set the length of a schedule."""
    return "length" in section or any(_has_length(_section(section, key)) for key in section)

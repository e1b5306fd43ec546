"""Legacy (0.9): a project that has trained with the former full-size recipes keeps them.

A project records the version of its recipes. One from before that is recognised by its hashes.
"""

import re
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

from pipelines.io.errors import ConfigError
from pipelines.io.provenance import project_folder
from pipelines.plan.stage import SETTINGS, SETTINGS_FOLDER, Stage, write_if_changed
from pipelines.runner.legacy import has_records
from pipelines.settings.load import read_settings, without_warnings
from pipelines.settings.presets import Presets
from pipelines.settings.sections import Section, leaves
from pipelines.settings.storage import COMPACT_CODECS

VERSION_FILE = SETTINGS_FOLDER / "recipes_version.txt"
FORMER_VERSION, VERSION = "0.9", "0.10"
# Legacy (0.10): the record of the former version.
MARKER = SETTINGS_FOLDER / "legacy_recipes.txt"
TRAINING_FOLDERS = ("training/*", "pretraining", "evaluation")
NOTICE = (
    "This project has trained with the papers' recipes of version 0.9 or earlier, and keeps them. "
    "To train again with the corrected ones, add `legacy_recipes: false` to config.yaml; `true` "
    "hides this notice."
)


def keeps_former_recipes(config: Section) -> bool:
    """Return whether `legacy_recipes` is not configured, and the project's results call for it."""
    if config.get("legacy_recipes") is not None:
        return False
    versions = _trained_versions(config)
    if len(versions) > 1:
        raise ConfigError(
            "legacy_recipes: this project has full-size trainings of version 0.9 or earlier and "
            "later ones, and no record of which recipes to use. Add `legacy_recipes: true` to "
            "config.yaml for the former ones, or `false` for the corrected ones"
        )
    return FORMER_VERSION in versions


def record_version(config: Section) -> None:
    """Record the version of the project's recipes, once.

    It follows from the results alone, since `legacy_recipes` may be set for only one run. Earlier
    trainings that are not recognised leave it open: they may belong to another --configfile.
    """
    if VERSION_FILE.exists():
        return
    if _trained_versions(config) == {FORMER_VERSION}:
        write_if_changed(VERSION_FILE, f"{FORMER_VERSION}\n")
    elif not (config.get("legacy_recipes") or _trained_frames()[0] or any(_unhashed_names())):
        write_if_changed(VERSION_FILE, f"{VERSION}\n")


def _trained_versions(config: Section) -> set[str]:
    """Return the recorded version, or else those of an older project's full-size trainings."""
    if VERSION_FILE.exists():
        return {VERSION_FILE.read_text("utf-8").strip()}
    if MARKER.exists():
        return {FORMER_VERSION}
    (earlier, later), names = _trained_frames(), {*_unhashed_names()}
    if not earlier and not names:
        return set()
    with without_warnings():
        settings = read_settings(config, project_folder() / "workflow")
    names |= {settings.targets[name]["preset"] for name in names if name in settings.targets}
    full_size = {*_full_size_frames(settings.presets)}
    versions = {VERSION} if later & full_size else set()
    if earlier & full_size or any(map(settings.presets.is_full_size, names)):
        versions.add(FORMER_VERSION)
    return versions


def _full_size_frames(presets: Presets) -> Iterator[str]:
    """Yield the hashes of the frames on which the full-size presets train.

    No small preset has these. Unlike a training's own hash, they need no dataset, and are the same
    with any profile, recipe or optimiser.
    """
    stored_sizes = []  # A row of a table may have any.
    for path in Path("results/frames").glob(f"*/{SETTINGS}"):
        with suppress(ValueError, KeyError):
            stored_sizes.append(Stage.read(path).settings["frames"]["size"])
    for name in filter(presets.is_full_size, presets):
        for preset in presets[name], presets.layered(name).unedited.values:
            sizes = [size for key, size in leaves(preset) if key.endswith(".frame_size") and size]
            for size in preset["frames"]["size"], *sizes, *stored_sizes:
                plain = {"frames": preset["frames"] | {"size": size}}
                for settings in plain, plain | {"codec": COMPACT_CODECS["frames"]}:
                    yield Stage(settings, "decode_frames").address()


def _trained_frames() -> tuple[set[str], set[str]]:
    """Return the hashes of the frames of trainings begun up to release 0.9, and of later ones."""
    earlier, later = set[str](), set[str]()
    for folder in TRAINING_FOLDERS:
        for path in Path("results").glob(f"{folder}/*/{SETTINGS}"):
            if any(file != path and file.is_file() for file in path.parent.rglob("[!.]*")):
                with suppress(ValueError, KeyError):  # It is damaged, or no training.
                    stage = Stage.read(path)
                    # Every later release writes this key, whatever its value.
                    is_later = "nesterov" in stage.settings["recipe"]["optimizer"]
                    (later if is_later else earlier).add(stage.made_from["index"])
    return earlier, later


def _unhashed_names() -> Iterator[str]:
    """Yield the presets and targets after which 0.1 and 0.2 have named the trainings' folders."""
    for pattern in TRAINING_FOLDERS if has_records() else ():
        for folder in Path("results").glob(f"{pattern}/*"):
            if any(folder.rglob(".provenance/*history.parquet.json")):
                yield re.sub("-[0-9a-f]{8}$", "", folder.name)  # A row's is paper-1a2b3c4d.

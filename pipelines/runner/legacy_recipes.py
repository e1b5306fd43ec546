"""Legacy (0.9): a project that has trained with the former full-size recipes keeps them."""

import json
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

from pipelines.io.errors import PipelineError
from pipelines.io.parquet import read_stamp
from pipelines.plan.stage import SETTINGS, SETTINGS_FOLDER, Stage, write_if_changed
from pipelines.runner.legacy import has_records
from pipelines.settings.clips import ClipConfig
from pipelines.settings.sections import Section

# A run rewrites the settings files by which such a project is recognised, so it leaves this one.
MARKER = SETTINGS_FOLDER / "legacy_recipes.txt"
NOTICE = (
    "This project has trained with the papers' recipes of version 0.9 or earlier, and keeps them. "
    "To train again with the corrected ones, add `legacy_recipes: false` to config.yaml; `true` "
    "hides this notice."
)


def keeps_former_recipes(config: Section) -> bool:
    """Return whether `legacy_recipes` is not configured, and the project's results call for it."""
    if config.get("legacy_recipes") is not None:
        return False
    return MARKER.exists() or any(map(_is_former_recipe, _stored_settings()))


def remember() -> None:
    """Mark a project by its results alone, since `legacy_recipes` may be set for only one run."""
    if keeps_former_recipes({}):
        write_if_changed(MARKER, f"{NOTICE}\n")


def _stored_settings() -> Iterator[Section]:
    """Yield the settings of the finished and interrupted jobs in the folders of trainings."""
    for folder in ("training/*", "pretraining", "evaluation"):
        for path in Path("results").glob(f"{folder}/*/{SETTINGS}"):
            if any(file != path and file.is_file() for file in path.parent.rglob("[!.]*")):
                with suppress(ValueError, KeyError):  # A damaged file is written again.
                    yield Stage.read(path).settings
    if has_records():  # Versions 0.1 and 0.2 wrote no settings files.
        for path in Path("results").rglob("*history.parquet"):
            with suppress(PipelineError):
                yield json.loads(read_stamp(path)["config"])


def _is_former_recipe(settings: Section) -> bool:
    recipe = settings.get("recipe", {})
    optimizer, clips = recipe.get("optimizer"), settings.get("clips") or recipe.get("clips")
    if not optimizer or not clips or "nesterov" in optimizer:  # That key came after 0.9.
        return False
    # Results don't name their preset. The papers' presets have none of these traits, and a user may
    # have edited one.
    small_traits = (
        optimizer["name"] == "adamw",
        clips["flow_scale_px"] != ClipConfig().flow_scale_px,
        settings.get("backbone") in ("tiny3d", "r2plus1d-tiny"),
    )
    return sum(small_traits) < 2

"""Actual and minimum schedule lengths of the trainings of `motion pretrain`."""

import math
from collections.abc import Iterator
from fractions import Fraction
from functools import cache
from typing import NamedTuple

import msgspec
import numpy as np

from pipelines.runner.offline import read_quietly
from pipelines.settings.row_settings import RowSettings
from pipelines.settings.sections import Section, at_path, is_known, is_within
from pipelines.settings.training import RecipeConfig, ValidationConfig, scaled_drops

# Each training runs for at least as many steps as in this preset, whose schedules were chosen for
# this many clips.
REFERENCE_PRESET, REFERENCE_CLIPS = "laptop_pretraining", 873
KINETICS_CLIPS = 240_000
MIN_EPOCHS = 5
TEACHER, STUDENT = "training.motion_teacher", "training.self_training"


class Training(NamedTuple):
    """One training of a method; `num_clips` excludes the held-out clips."""

    row: RowSettings
    key: str  # Dotted key of the recipe, such as `pretraining.mosi`.
    recipe: RecipeConfig
    num_clips: int

    @property
    def num_steps(self) -> int:
        return self.num_steps_at(self.recipe.schedule.length)

    def num_steps_at(self, length: int) -> int:
        return math.ceil(length * self._steps_per_unit)

    @property
    def num_epochs(self) -> float:
        return self.num_steps * self.recipe.videos_per_step / self.num_clips

    @property
    def has_edited_length(self) -> bool:
        return self._is_edited("length") or self._is_edited("unit")

    @property
    def min_steps(self) -> int:
        if self.row.variant.preset.built_in == "smoke":
            return 0
        min_steps = math.ceil(MIN_EPOCHS * self.num_clips / self.recipe.videos_per_step)
        reference, key = _built_in(REFERENCE_PRESET), f"{self.key}.schedule.length"
        return max(min_steps, at_path(reference, key)) if is_known(reference, key) else min_steps

    @property
    def is_short(self) -> bool:
        return self.num_steps < self.min_steps

    @property
    def min_length(self) -> int:
        """`min_steps` in the schedule's unit."""
        return math.ceil(self.min_steps / self._steps_per_unit)

    def scaled(self, scale: float) -> int:
        """Return the length times `scale`, but at least `min_length`; a user-set length stays."""
        schedule = self.recipe.schedule
        if self.has_edited_length:
            return schedule.length
        # Shortening leaves at least half of the schedule after a warm-up that the user has set.
        room = min(schedule.length, math.ceil(2 * schedule.warmup)) * self._is_edited("warmup")
        return max(1, room, self.min_length, round(scale * schedule.length))

    def rescheduled(self, scale: float) -> Section:
        """Return overrides that fit the schedule to its `scaled` length; user-set values stay."""
        length = self.scaled(scale)
        values = self._resized(length) if length != self.recipe.schedule.length else {}
        return self._overrides({key: values[key] for key in values if not self._is_edited(key)})

    def as_pilot(self, num_steps: int) -> Section:
        """Return overrides for `num_steps` steps, in whole epochs if needed, and one validation."""
        length = math.ceil(num_steps / self._steps_per_unit)
        return self._overrides(self._resized(length) | {"validate_every": length})

    def _resized(self, length: int) -> Section:
        schedule, factor = self.recipe.schedule, length / self.recipe.schedule.length
        validate_every = max(1, round(factor * schedule.validate_every))
        values: Section = {"length": length, "validate_every": validate_every}
        if schedule.warmup:
            whole = round(factor * schedule.warmup)
            values["warmup"] = whole if 0 < whole < length else min(1, factor) * schedule.warmup
        if schedule.decay == "step" and schedule.drops:
            values["drops"] = scaled_drops(schedule.drops, factor)
        return values

    def _overrides(self, values: Section) -> Section:
        return {f"{self.key}.schedule.{name}": value for name, value in values.items()}

    def moved_drops(self) -> Section:
        """Return an override that moves the default learning rate drops to fit an edited length."""
        schedule, key = self.recipe.schedule, f"{self.key}.schedule"
        if schedule.decay != "step" or self._is_edited("drops"):
            return {}
        built_in = at_path(self.row.variant.preset.unedited.values, key)
        drops = scaled_drops(built_in["drops"], schedule.length / built_in["length"])
        return {f"{key}.drops": drops} if drops else {}

    def describe(self, num_stored_frames: int) -> str:
        """Describe the number of steps, and of passes over the clips and over all frames."""
        text = (
            f"{self.key}: {self.num_steps:,} steps of {self.recipe.videos_per_step} clips, which "
            f"draws each of {self.num_clips:,} clips {_rounded(self.num_epochs)} times"
        )
        # The teacher is trained on the labelled clips, so passes over the unlabelled frames don't
        # apply.
        if self.key == TEACHER:
            return text
        values = at_path(self.row.values, self.key)
        frames_per_draw = self.recipe.clips_per_video * values["clips"]["num_frames"]
        if values.get("objective") == "mosi":
            frames_per_draw = 1
        frames_seen = self.num_steps * self.recipe.videos_per_step * frames_per_draw
        return f"{text} and sees the footage {_rounded(frames_seen / num_stored_frames)} times"

    @property
    def _steps_per_unit(self) -> Fraction:
        return self.recipe.schedule.steps_per_unit(self.num_clips, self.recipe.videos_per_step)

    def _is_edited(self, name: str) -> bool:
        return self.row.origin(f"{self.key}.schedule.{name}").is_edit


def trainings_of(row: RowSettings, num_clips: int, num_labelled: int) -> Iterator[Training]:
    """Yield a method's trainings in execution order; omit the teacher without labelled clips."""
    keys = [key for key in row.usage.sections if is_within(key, ("pretraining", "training"))]
    if TEACHER not in keys:
        # Put the trainings in execution order: `keys` lists each recipe before the recipe that
        # supplies its initial weights.
        keys.reverse()
    for key in keys:
        values = at_path(row.values, key)
        common = {name: values[name] for name in RecipeConfig.__struct_fields__}
        recipe = msgspec.convert(common, RecipeConfig)
        validation = ValidationConfig(**values.get("validation", row.values["validation"]))
        held_out = validation.fraction
        if key == STUDENT:
            held_out = recipe.held_fraction(validation)
        elif key != TEACHER and row.usage.disabled_by(f"{key}.validation.fraction"):
            held_out = 0.0
        if count := (num_labelled if key == TEACHER else num_clips):
            yield Training(row, key, recipe, max(1, count - round(held_out * count)))


def num_clusters(key: str, num_clips: int) -> int:
    """Interpolate a number of clusters between `REFERENCE_PRESET` and the paper, on log scales."""
    counts = [at_path(_built_in(preset), key) for preset in (REFERENCE_PRESET, "paper")]
    sizes = np.log([REFERENCE_CLIPS, KINETICS_CLIPS])
    return round(math.exp(np.interp(math.log(num_clips), sizes, np.log(counts))))


@cache
def _built_in(preset: str) -> Section:
    return read_quietly([]).presets.layered(preset).unedited.values


def _rounded(number: float) -> str:
    return f"{number:,.0f}" if number >= 10 else f"{number:.2g}"

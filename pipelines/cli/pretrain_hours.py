"""`motion pretrain --hours`: scale the pretraining schedules, so that the run ends in time.

A dry run of the shortest useful schedules gives the time of all other jobs. The time of a step is
then measured by a pilot, since the forecast knows neither this GPU nor the machine's load.
"""

import logging
import math
import shutil
import time
from collections import ChainMap
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import NamedTuple

import pandas as pd
import psutil

from pipelines.cli.pretrain_schedules import TEACHER, Training, trainings_of
from pipelines.cli.pretrain_settings import SettingsFile, fitted
from pipelines.io.atomic import write_text
from pipelines.io.errors import ConfigError
from pipelines.runner import launch
from pipelines.runner.costs.durations import duration
from pipelines.runner.plan.stage import ADDRESS, SETTINGS, SETTINGS_FOLDER, Stage
from pipelines.settings.sections import nested

RULES = "pretrain", "self_train"  # Their trainings are scaled.
FOLDERS = "results/pretraining", "results/training/self_training"
# A pilot has this share of the shortest useful schedule, and at least this many steps.
PILOT_SHARE, MIN_PILOT_STEPS = 0.05, 40
# After the pilot, a run is refused only if its shortest schedules exceed its hours by this factor.
MAX_OVERRUN = 1.2
MIN_SCALE, MAX_SCALE = 1e-6, 1e6

Make = Callable[[Path, Path], None]  # Builds a file with the settings in a second one.

log = logging.getLogger(__name__)


class Times(NamedTuple):
    """Seconds of a pretraining step, of all other jobs, and of the fine-tunings among those."""

    step: float
    other: float
    tuning: float

    def with_step(self, step: float) -> Times:
        """Return the times on a machine whose trainings all differ as much as this step."""
        return Times(step, self.other + self.tuning * (step / self.step - 1), self.tuning)


class Fitting:
    """Fits one method's trainings to its hours in `file`, which is not `fitted` yet."""

    def __init__(self, file: SettingsFile, method: str, num_clips: int, num_labelled: int) -> None:
        self._file, self._method, self._counts = file, method, (num_clips, num_labelled)
        trainings = trainings_of(file.row(method), num_clips, num_labelled)
        self._trainings = [training for training in trainings if training.key != TEACHER]
        self._hours: float = file.time_budget(method)["hours"]
        if all(training.has_edited_length for training in self._trainings):
            raise ConfigError(
                f"{file.path}: expected either hours or {self._trainings[-1].key}.schedule.length, "
                f"found both. Remove that length, or --hours and the target's time_budgets.{method}"
            )

    def scale(self, options: Sequence[str], make: Make | None) -> float:
        """Return the factor of the default lengths at which the run takes its hours.

        `options` name the run's results and machine. A dry run has no `make`, and so no pilot.
        """
        address = ADDRESS.findall(self._at(1).models(self._method)[0].as_posix())[0]
        name = f"{self._file.name}-{address}-{self._counts[0]}_clips-{self._hours:g}_hours.txt"
        record = SETTINGS_FOLDER / "time_budgets" / name  # It outlasts the settings file.
        if record.exists() and self._has_begun(scale := float(record.read_text("utf-8"))):
            return scale
        times = self._forecast(options)
        pilot_seconds = times.step * sum(map(_pilot_steps, self._trainings))
        # This refuses too few hours before the preprocessing.
        scale = self._solve(times._replace(other=times.other + pilot_seconds), 0.0, 1.0)
        if make:
            self._at(scale).save()
            step_seconds = self._time_pilot(make)
            times = self._forecast(options)
            log.info("The pilot's steps took %.2g times their forecast", step_seconds / times.step)
            times = times.with_step(step_seconds)
            scale = self._solve(times, time.time() - psutil.Process().create_time(), MAX_OVERRUN)
        write_text(record, f"{scale}\n")
        return scale

    def _has_begun(self, scale: float) -> bool:
        """Return whether the first scaled training has taken steps, with any profile."""
        first = next(training for training in self._trainings if not training.has_edited_length)
        paths = (path for folder in FOLDERS for path in Path(folder).glob(f"*/{SETTINGS}"))
        return any(
            Stage.read(path).settings["recipe"]["schedule"]["length"] == first.scaled(scale)
            for path in paths
            if any(path.parent.glob(f"*/{self._file.name}.*/**/steps.csv"))
        )

    def _num_steps(self, scale: float) -> int:
        return sum(training.num_steps_at(training.scaled(scale)) for training in self._trainings)

    def _solve(self, times: Times, elapsed: float, max_overrun: float) -> float:
        hours = self._hours
        least = elapsed + times.other + times.step * self._num_steps(0)
        if least > max_overrun * 3600 * hours:
            unit = 10 ** (math.floor(math.log10(least / 3600)) - 1)
            raise ConfigError(
                f"--hours: expected at least {math.ceil(least / 3600 / unit) * unit:g}, found "
                f"{hours:g}. A useful pretraining takes "
                f"{duration(times.step * self._num_steps(0))}, and all other work "
                f"{duration(elapsed + times.other)}"
            )
        num_steps = (3600 * hours - elapsed - times.other) / times.step
        # Bisect on a logarithmic scale. Lengths that are fixed or at their minimum don't follow.
        low, high = MIN_SCALE, MAX_SCALE
        while high > 1.001 * low:
            middle = math.sqrt(low * high)
            low, high = (middle, high) if self._num_steps(middle) <= num_steps else (low, middle)
        return float(f"{low:.4g}")

    def _at(self, scale: float) -> SettingsFile:
        return fitted(self._file.with_time_budget(self._method, {"scale": scale}), *self._counts)

    def _forecast(self, options: Sequence[str]) -> Times:
        path = self._at(MIN_SCALE).save_for_one_run()
        # A finished training of these lengths must count too.
        seconds, by_rule = launch.forecast([*options, "--configfile", str(path), "-R", *RULES])
        jobs = [job for rule in RULES for job in by_rule.get(rule, ())]
        if len(jobs) > len(self._trainings):
            raise ConfigError(
                f"--hours: expected one network to pretrain, found several. In {self._file.path}, "
                "set the target's pretraining_seed to 0, and remove the rows that you added to "
                "its leaderboard"
            )
        pretraining, tuning = sum(jobs), sum(by_rule.get("finetune", ()))
        if not pretraining:
            raise ConfigError("--hours: this network has no forecast; set its schedule's length")
        other = seconds - pretraining
        return Times(pretraining / self._num_steps(0), other, min(other, tuning))

    def _time_pilot(self, make: Make) -> float:
        """Preprocess the videos, train briefly, and return the mean seconds of a step."""
        log.info(
            "After the preprocessing, a short pilot times the training; its network is deleted"
        )
        pilots = (training.as_pilot(_pilot_steps(training)) for training in self._trainings)
        changes, name = nested(dict(ChainMap(*pilots))), f"{self._file.name}_fitted"
        # The user's preset needs them too, since its values outrank the fitted ones.
        presets = dict.fromkeys([name, self._file.values["presets"][name]["base"]], changes)
        file = self._at(1).changed({"presets": presets})
        models = file.models(self._method)
        new_models = [model for model in models if not model.exists()]
        link = ADDRESS.sub(file.resolved()[0]["preset"], models[0].as_posix(), count=1)
        make(Path(link), file.save_for_one_run())
        # The first steps start the loader, and choose the GPU's kernels.
        steps = [pd.read_csv(model.with_name("steps.csv"))["seconds"] for model in models]
        for model in new_models:
            shutil.rmtree(model.parent)
            # Without its settings, the next run does not take the pilot for finished work.
            stage = next(folder for folder in model.parents if ADDRESS.fullmatch(folder.name))
            if not any(stage.rglob("*.pt")):
                shutil.rmtree(stage)
        return float(pd.concat(seconds[len(seconds) // 2 :] for seconds in steps).mean())


def _pilot_steps(training: Training) -> int:
    return max(MIN_PILOT_STEPS, round(PILOT_SHARE * training.min_steps))

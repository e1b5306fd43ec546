"""Try the user's code and checkpoints that waiting jobs need, before the first job starts.

This is no rule, since other jobs would go on after its failure. It has a process of its own, so
that the code gets a job's environment and can't affect Snakemake.
"""

import logging
import os
import re
import subprocess
import sys
from collections.abc import Iterable, Mapping

from pipelines.io.errors import ConfigError
from pipelines.plan.job import Job
from pipelines.plan.stage import ADDRESS, Stage, Stages, scratch_file
from pipelines.runner.installation import check_commands
from pipelines.settings.sections import Section, canonical

log = logging.getLogger(__name__)

COMMAND = "pipelines.evaluation.try_stages"
_LOGGED = re.compile(r"^\d\d:\d\d:\d\d (INFO|WARNING|ERROR) (\w+Error: )?", re.MULTILINE)


def try_stages(
    stages: Stages, jobs: Iterable[Job], environment: Mapping[str, str], with_weights: bool = True
) -> None:
    """Raise a ConfigError with the output of a failed trial. Dry runs read no checkpoint."""
    waiting = dict.fromkeys(
        stages[job.wildcards["stage"]] for job in jobs if "stage" in job.wildcards
    )
    trials = {}
    for stage in waiting:
        is_checkpoint = with_weights and "weights" in stage.settings
        if "backbone" in stage.settings and (stage.code or is_checkpoint):
            trial = _trial(stages, stage)
            trials[canonical(trial)] = trial
    if not trials:
        return
    check_commands([COMMAND])
    process = subprocess.run(
        [sys.executable, "-m", COMMAND, scratch_file(canonical({"trials": [*trials.values()]}))],
        env={**os.environ, **environment, "PYTHONBREAKPOINT": "0"},
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        encoding="utf-8",
        errors="replace",
        check=False,
    )
    output = _LOGGED.sub("", process.stdout).rstrip()
    if process.returncode:
        reason = output or f"your code ended its process with exit code {process.returncode}"
        raise ConfigError(f"{reason}\nThis was a trial on random clips; no job has started.")
    for line in dict.fromkeys(output.splitlines()):
        log.info("%s", line)


def _trial(stages: Stages, stage: Stage) -> Section:
    """Return a stage's `Trial`, which all seeds and splits share."""
    settings = {key: value for key, value in stage.settings.items() if key not in ("seed", "split")}
    trial: Section = {"settings": settings, "code": stage.code}
    if edges := stage.made_from.get("edges"):
        trial["edge_kind"] = stages[edges].settings["edges"]["kind"]
    if teacher := stage.made_from.get("teacher_model") or stage.made_from.get("network"):
        trial["teacher"] = stages[ADDRESS.findall(teacher)[0]].settings["backbone"]
    return trial

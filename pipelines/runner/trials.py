"""Before the first job: try the GPU and the user's code and checkpoints.

These checks are not Snakemake rules, since other jobs would continue after one had failed. Each
runs in a subprocess with the jobs' environment, so it can't affect Snakemake.
"""

import logging
import os
import re
import subprocess
import sys
from collections import defaultdict
from collections.abc import Iterable, Mapping

from pipelines.io import gpu_slots
from pipelines.io.errors import ConfigError
from pipelines.runner.costs.schedule import Demand
from pipelines.runner.installation import check_commands
from pipelines.runner.plan.job import Job
from pipelines.runner.plan.stage import ADDRESS, Stage, Stages, scratch_file
from pipelines.settings.sections import Section, canonical

log = logging.getLogger(__name__)

_LOGGED = re.compile(r"^\d\d:\d\d:\d\d (INFO|WARNING|ERROR) (\w+Error: )?", re.MULTILINE)


def try_stages(
    stages: Stages,
    jobs: Iterable[Job],
    compute: Section,
    environment: Mapping[str, str],
    is_dry: bool,
    is_for_other_gpu: bool,
) -> None:
    """Test the user's code and checkpoints on random clips; raise a ConfigError on a failure.

    Dry runs read no checkpoint. `is_for_other_gpu` means that the jobs may get a GPU, although this
    test runs without one.
    """
    waiting = dict.fromkeys(
        stages[job.wildcards["stage"]] if "stage" in job.wildcards else job.stage
        for job in jobs
        if "stage" in job.wildcards or job.name == "draw_attention"
    )
    trials = {}
    for stage in waiting:
        is_checkpoint = not is_dry and "weights" in stage.settings
        if "backbone" in stage.settings and (stage.code or is_checkpoint):
            trial = _trial(stages, stage)
            trials[canonical(trial)] = trial
        elif stage.command == "draw_attention":
            for name, code in stage.code.items():
                settings = {"backbone": name, "clips": stage.settings["clips"]}
                trials[name] = {"settings": settings, "code": {name: code}}
        if not is_dry and (checkpoint := _initial_checkpoint(stages, stage)):
            clips = stage.settings.get("clips") or stage.settings["recipe"]["clips"]
            frames = stages[stage.made_from["index"]].settings["frames"]
            trial = {
                "settings": {"clips": clips, "frames": frames},
                "code": {},
                "checkpoint": checkpoint,
            }
            trials[canonical(trial)] = trial
    # Test unrelated code files in separate processes, as the jobs do: each file may import a
    # different module of the same name, such as `utils`.
    groups = defaultdict[frozenset[str], list[Section]](list)
    for trial in trials.values():
        groups[frozenset(code["path"] for code in trial["code"].values())].append(trial)
    lines: list[str] = []
    for group in groups.values():
        arguments = {
            "trials": group,
            "num_processes": compute["num_nodes"] * compute["num_processes"],
            "is_for_other_gpu": is_for_other_gpu,
        }
        exit_code, output = _run("pipelines.papers.evaluation.try_stages", arguments, environment)
        if exit_code:
            reason = output or f"your code ended its process with exit code {exit_code}"
            raise ConfigError(f"{reason}\nThis was a trial on random clips; no job has started.")
        lines += output.splitlines()
    for line in dict.fromkeys(lines):
        log.info("%s", line)


def choose_device(
    jobs: Mapping[Job, Demand], compute: Section, environment: Mapping[str, str], is_here: bool
) -> str:
    """Return the jobs' device, or raise a ConfigError if a run that needs a GPU has none.

    With `auto`, a GPU that PyTorch can't use gives a warning. The GPU is tested only if the jobs
    run in this environment (`is_here`); otherwise each job tests its own.
    """
    device = compute["device"]
    precisions = _training_precisions(jobs)
    half = sorted(precisions - {"auto", "float32"})
    if half and device == "cpu":
        raise ConfigError(
            f"precision {half[0]} needs a GPU, but compute.device is cpu. For a CPU, add --config "
            "set=training.common.precision=float32"
        )
    has_gpu_job = any(demand.needs.gpus for demand in jobs.values())
    is_needed = device == "cuda" or bool(half)
    # Without a visible GPU, `auto` may still find one, as on WSL or a Mac.
    if not (is_here and has_gpu_job and (is_needed or gpu_slots.visible_gpus())):
        return device
    num_gpus = compute["num_processes"] if precisions else 1
    reason = _why_gpus_fail(num_gpus, precisions, environment)
    if not reason:
        return "cuda"
    if half:
        reason += f"\n`precision: {half[0]}` needs a GPU, so also set that key to float32."
    if is_needed:
        raise ConfigError(f"{reason}\nNo job has started.")
    log.warning("This run uses the CPU: %s", reason)
    return "cpu"


def _training_precisions(jobs: Iterable[Job]) -> set[str]:
    stages = (job.stage for job in jobs if "stage" in job.wildcards)
    return {stage.settings["recipe"]["precision"] for stage in stages if "recipe" in stage.settings}


def _why_gpus_fail(num_gpus: int, precisions: set[str], environment: Mapping[str, str]) -> str:
    """Try the GPUs in float32 and in `precisions`; return "" if they work."""
    # The check must not wait for a GPU that another run holds.
    variables = {name: value for name, value in environment.items() if name != gpu_slots.VARIABLE}
    arguments = {"precisions": sorted({"float32", *precisions}), "num_gpus": num_gpus}
    exit_code, output = _run("pipelines.models.check_device", arguments, variables)
    if not exit_code:
        return ""
    return output or f"PyTorch ended with exit code {exit_code} when it tried the GPU"


def _run(command: str, arguments: Section, environment: Mapping[str, str]) -> tuple[int, str]:
    """Run a command; return its exit code, and its output without the log's prefixes."""
    check_commands([command])
    process = subprocess.run(
        [sys.executable, "-m", command, scratch_file(canonical(arguments))],
        env={**os.environ, **environment, "PYTHONBREAKPOINT": "0"},
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        encoding="utf-8",
        errors="replace",
        check=False,
    )
    return process.returncode, _LOGGED.sub("", process.stdout).rstrip()


def _initial_checkpoint(stages: Stages, stage: Stage) -> str:
    """Return the imported `model.pt` of this project that initialises an RGB stage, or ""."""
    if stage.settings.get("modality") == "flow":
        return ""
    for address in stages.keys() & ADDRESS.findall(stage.made_from.get("init_from") or ""):
        if stages[address].settings.get("layout") == "ours":
            return str(stages[address].settings["weights"])
    return ""


def _trial(stages: Stages, stage: Stage) -> Section:
    """Describe the test of a stage's code. Seed and split are omitted, so repeats share a test."""
    settings = {key: value for key, value in stage.settings.items() if key not in ("seed", "split")}
    trial: Section = {"settings": settings, "code": stage.code}
    if edges := stage.made_from.get("edges"):
        trial["edge_kind"] = stages[edges].settings["edges"]["kind"]
    if teacher := stage.made_from.get("teacher_model") or stage.made_from.get("network"):
        trial["teacher"] = stages[ADDRESS.findall(teacher)[0]].settings["backbone"]
    return trial

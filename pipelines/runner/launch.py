"""Launch Snakemake with this project's Snakefile and profile, from any folder."""

import importlib.metadata
import importlib.util
import json
import os
import subprocess
import sys
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from subprocess import PIPE, STDOUT
from tempfile import TemporaryDirectory
from typing import NoReturn

from pipelines.io.errors import ConfigError
from pipelines.io.provenance import NAME, is_installed, origin, project_folder
from pipelines.io.system import command_line, replace_process, run_in_foreground

START = (sys.executable, "-m", "pipelines.runner.start")
# Environment variable with a file, to which a dry run writes its forecast in seconds.
FORECAST_FILE = "PIPELINE_FORECAST_FILE"
# Options of `motion train --force`: every rule that reads clips or fits a model. --forceall
# would also delete and download the encoder, which fails offline.
RETRAIN = (
    *("--forcerun", "probe_videos", "decode_frames", "describe_motion", "describe_looks"),
    *("encode_videos", "learn_classifiers", "classify_videos", "learn_events"),
    *("label_with_teacher", "export_model", "train_student", "finetune", "pretrain"),
    *("train_teacher", "self_train", "distill_motion", "train_supervised", "learn_fast_detector"),
)


def run_here(options: Sequence[str]) -> NoReturn:
    """Replace this process with the workflow, so that Ctrl-C and `kill` reach it."""
    replace_process(command(options), environment())


def run_or_exit(options: Sequence[str]) -> None:
    """Run the workflow; if it fails, exit with its code, since it has printed the cause."""
    if exit_code := run_in_foreground(command(options), environment()):
        sys.exit(exit_code)


def forecast(options: Sequence[str]) -> tuple[float, dict[str, list[float]]]:
    """Return the seconds that a silent dry run forecasts: in all, and for each job by rule."""
    with TemporaryDirectory() as folder:
        path = Path(folder, "forecast.json")
        variables = environment() | {FORECAST_FILE: str(path)}
        answer = subprocess.run(
            command(["-n", *options]), env=variables, stdout=PIPE, stderr=STDOUT, check=False
        )
        if answer.returncode:
            sys.exit(answer.stdout.decode(errors="replace"))
        seconds, by_rule = json.loads(path.read_bytes())
    return seconds, by_rule


def command(options: Sequence[str]) -> list[str]:
    check_packages()
    folder = project_folder() / "workflow"
    # The user's options come last, and so override these.
    ours = ["--snakefile", folder / "Snakefile", "--workflow-profile", folder / "profiles/default"]
    return [*START, *map(str, ours), *options]


def environment() -> dict[str, str]:
    """Return the environment for Snakemake: UTF-8 mode, and no imports from the working folder."""
    return os.environ | {"PYTHONSAFEPATH": "1", "PYTHONUTF8": "1"}


def check_packages() -> None:
    """Raise a ConfigError if a package that every run needs has a version that does not work."""
    if unfit := unfit_packages(has_extras=False):
        raise ConfigError(unfit)


def unfit_packages(has_extras: bool = True) -> str:
    """Return a message on installed packages with incompatible versions, or "".

    pip only warns when installing another program downgrades one of our dependencies.
    """
    from packaging.requirements import Requirement

    unfit = {}
    for line in importlib.metadata.requires(NAME) or ():
        wanted = Requirement(line)
        if wanted.marker and not has_extras:
            continue
        with suppress(importlib.metadata.PackageNotFoundError):
            version = importlib.metadata.version(wanted.name)
            if not wanted.specifier.contains(version, prereleases=True):
                unfit[f"{wanted.name} {version}"] = f"{wanted.name}{wanted.specifier}"
    if not unfit:
        return ""
    return (
        f"expected {', '.join(unfit.values())}, found {', '.join(unfit)}. Run: "
        f"{pip_install(*unfit.values())}, or install this program into an environment of its own"
    )


def missing_packages(error: ModuleNotFoundError) -> str:
    """Return installation advice for a missing package of the extra `[train]`."""
    if str(error.name).startswith("pipelines"):
        raise error
    return (
        f"this needs {error.name}, which the small installation leaves out. For networks, "
        f"published encoders, ONNX export and the papers' tables (7 GB), {install_command()}"
    )


def install_command() -> str:
    """Return the command that installs `[train]` from the source of this installation."""
    if not is_installed():
        return "run `make setup` in the project's folder, and `. .venv/bin/activate`"
    source = origin()
    url = source.get("url", "FOLDER_OR_ADDRESS_OF_THE_PROJECT")
    if version := source.get("vcs_info"):
        url = f"{version['vcs']}+{url}@{version['commit_id']}"
    return f"run: {pip_install(f'{NAME}[train] @ {url}')}"


def pip_install(*requirements: str) -> str:
    """Return the command that installs into this environment, which has no pip if uv made it."""
    has_pip = importlib.util.find_spec("pip")
    installer = ["pip", "install"] if has_pip else ["uv", "pip", "install", "-p", sys.executable]
    return command_line([*installer, *requirements])

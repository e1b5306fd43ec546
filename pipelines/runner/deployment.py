"""Support for `--sdm conda`, with the pinned packages; other deployment methods are unused."""

import logging
import shlex
from pathlib import Path

from snakemake.settings.types import DeploymentMethod

from pipelines.io.atomic import write_text
from pipelines.io.errors import ConfigError
from pipelines.io.file_identity import digest_of
from pipelines.io.provenance import is_installed, project_folder
from pipelines.runner.plan.job import Snakemake

PINS, RECIPE, SCRIPT = "envs/requirements.txt", "envs/pipeline.yaml", "envs/pipeline.post-deploy.sh"
COPIES = Path(".snakemake/environments")

log = logging.getLogger(__name__)


def uses_conda(workflow: Snakemake) -> bool:
    return DeploymentMethod.CONDA in workflow.deployment_settings.deployment_method


def conda_recipe(workflow: Snakemake) -> str:
    """Return the environment file for the rules' directive `conda`.

    Snakemake identifies an environment by the content of its recipe and post-deploy script, and
    runs that script in the working folder. So we give Snakemake copies of both files, and write the
    digest and absolute path of the pinned requirements into the copied script.
    """
    root = project_folder()
    if not uses_conda(workflow):
        return f"../{RECIPE}"
    pins = (root / PINS).read_bytes()
    script = (
        (root / SCRIPT)
        .read_text("utf-8")
        .replace(f"-r {PINS}", f"-r {shlex.quote(str(root / PINS))}")
    )
    script += f"# Pins: {digest_of(pins)}\n"
    recipe = (root / RECIPE).read_text("utf-8")
    folder = COPIES.absolute() / digest_of((recipe + script).encode())[:16]
    for name, text in ((SCRIPT, script), (RECIPE, recipe)):
        if not (path := folder / Path(name).name).exists():
            write_text(path, text)
    return str(path)


def check_deployment(workflow: Snakemake) -> None:
    """Refuse --sdm conda outside a clone, and warn that --sdm apptainer has no effect."""
    if uses_conda(workflow) and is_installed():
        raise ConfigError(
            "--sdm conda needs a clone: its environment would lack this package. Omit that option, "
            "or `use-conda` in your profile; the jobs then use this installation"
        )
    if DeploymentMethod.APPTAINER in workflow.deployment_settings.deployment_method:
        log.warning(
            "--sdm apptainer: this workflow's rules name no container, so its jobs run on the "
            "host. To use one, run the whole command in it; see docs/installation.md."
        )

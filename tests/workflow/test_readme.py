"""Commands and settings that README and docs show can be given."""

import re
import shlex

import pytest
import yaml

from pipelines.cli.main import build_parser
from pipelines.settings.load import read_settings
from pipelines.settings.sections import merged
from tests.workflow.workspace import REPOSITORY

PAGES = [REPOSITORY / "README.md", *sorted((REPOSITORY / "docs").glob("*.md"))]


def shown_commands(program: str) -> list[list[str]]:
    """Arguments of a program in all ```sh blocks, continued lines joined, comments dropped."""
    commands = []
    for page in PAGES:
        blocks = re.findall(r"^```sh\n(.*?)^```", page.read_text(), re.MULTILINE | re.DOTALL)
        lines = "".join(blocks).replace("\\\n", " ").splitlines()
        commands += [shlex.split(line, comments=True) for line in lines if line.startswith(program)]
    return [command[1:] for command in commands if command[:1] == [program]]


def test_snakemake_commands_can_be_given(workspace):
    (demo, *_) = [
        command for command in shown_commands("snakemake") if "results/demo_table5.csv" in command
    ]

    answer = workspace().snakemake(*demo, "-n")

    assert answer.returncode == 0, answer.stdout
    assert "build_table5" in answer.stdout


def test_motion_commands_can_be_given():
    commands = shown_commands("motion")

    assert {"train", "predict", "label", "make"} <= {command[0] for command in commands}
    for command in commands:
        build_parser().parse_args(command)


@pytest.mark.parametrize("page", PAGES, ids=lambda page: page.stem)
def test_shown_overlays_are_valid(page):
    config = {"datasets": {name: {"root": name} for name in ("mine", "pool")}}
    blocks = re.findall(r"^```yaml\n(.*?)^```", page.read_text(), re.MULTILINE | re.DOTALL)

    for block in blocks:
        read_settings(merged(config, yaml.safe_load(block)), REPOSITORY / "workflow")

"""Every rule shows its command, and the workflow uses nothing private of Snakemake."""

import re
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]
TEXT = "\n".join(path.read_text() for path in sorted(ROOT.glob("rules/*.smk")))
RULES = dict(re.findall(r"^(?:rule|checkpoint) (\w+):\n((?:[ \t].*\n|\n)*)", TEXT, re.MULTILINE))


def test_every_rule_is_found():
    assert len(RULES) == len(re.findall(r"^    shell:", TEXT, re.MULTILINE)) > 0


@pytest.mark.parametrize("name", RULES)
def test_a_rule_runs_the_command_of_its_name(name):
    (folder, command) = re.search(r"-m pipelines\.(\w+)\.(\S+)", RULES[name]).groups()

    assert command in (name, "{params.command}")
    assert any((ROOT / "pipelines" / folder).glob(f"{name}*.py"))


@pytest.mark.parametrize("name", RULES)
def test_only_trainings_run_in_several_processes(name):
    assert ("$PIPELINE_TORCHRUN" in RULES[name]) == ("--history {output" in RULES[name])


@pytest.mark.parametrize("name", RULES)
def test_a_rule_runs_again_when_the_version_of_its_command_rises(name):
    assert re.search(rf'settings_of\(\w+\.{name}\)|results_version\("{name}"\)', RULES[name])


def test_no_private_member_is_used():
    paths = [*ROOT.glob("pipelines/plan/*.py"), *ROOT.glob("pipelines/runner/*.py")]
    text = TEXT + "".join(path.read_text() for path in paths)

    assert re.findall(r"\b(?!self\b|os\b)\w+\._(?!replace|asdict|fields)[a-z]\w+", text) == []

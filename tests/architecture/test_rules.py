"""Every rule shows its command, and Snakemake is patched in one file only."""

import ast
import re
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]
TEXT = "\n".join(path.read_text() for path in sorted(ROOT.glob("rules/*.smk")))
RULES = dict(re.findall(r"^(?:rule|checkpoint) (\w+):\n((?:[ \t].*\n|\n)*)", TEXT, re.MULTILINE))
# These run another rule's command, so that its `RESULTS_VERSION` invalidates their results too.
SHARED_COMMANDS = {"learn_fast_detector": "learn_events", "export_fast_model": "export_finder"}


def test_every_rule_is_found():
    assert len(RULES) == len(re.findall(r"^    shell:", TEXT, re.MULTILINE)) > 0


@pytest.mark.parametrize(("name", "text"), RULES.items(), ids=RULES)
def test_a_rule_has_the_usual_form(name, text):
    folder, module = re.search(r"-m pipelines\.([\w.]+)\.(\w+|{params.command})", text).groups()
    assert module in (name, "{params.command}")
    package = ROOT.joinpath("pipelines", *folder.split("."))
    assert any(package.glob(f"{SHARED_COMMANDS.get(name, name)}*.py"))

    assert re.search(rf'log:\s+"logs/\w+/{name}/', text)
    assert re.search(rf'benchmark:\s+"benchmarks/\w+/{name}/', text)
    assert re.search(r"conda:\s+ENVIRONMENT", text)

    command = "".join(re.findall(r'^ +"(.*)"$', text.partition("    shell:")[2], re.MULTILINE))
    assert command.startswith("python ")
    assert re.findall(r"[&|<>;$`*%]", command) == []  # It runs without a shell.
    # Only trainings run in several processes.
    assert ("{params.torchrun}" in text) == ("--history {output" in text)
    # It runs again when the version of its command rises.
    assert re.search(rf'settings_of\([\w.]+\.{name}\)|results_version\("{name}"\)', text)


def test_no_private_member_is_used():
    paths = [*ROOT.glob("pipelines/runner/plan/*.py"), *ROOT.glob("pipelines/runner/*.py")]
    text = TEXT + "".join(path.read_text() for path in paths)

    private = re.findall(r"\b(?!self\b|os\b)\w+\._(?!replace|asdict|fields)[a-z]\w+", text)
    # The patch `keep_one_timer` has no public member to replace.
    assert private == ["scheduler._open_jobs", "JobScheduler._schedule_reevalutation"]


# Variables and attributes that hold Snakemake's objects.
SNAKEMAKE_OBJECTS = {"workflow", "rule", "dag", "scheduler", "persistence", "modifier"}
MUTATORS = {"setattr", "delattr", "patch", "addHandler", "removeHandler", "addFilter"}


def patches_in(source, objects=SNAKEMAKE_OBJECTS):
    """Return the statements that modify something imported from Snakemake, or its objects."""
    tree, names = ast.parse(source), set(objects)
    for node in ast.walk(tree):
        if isinstance(node, ast.Import | ast.ImportFrom):
            names |= {
                alias.asname or alias.name.partition(".")[0]
                for alias in node.names
                if (getattr(node, "module", None) or alias.name).startswith("snakemake")
            }
    modified = []
    for node in ast.walk(tree):
        if isinstance(node, ast.Attribute) and not isinstance(node.ctx, ast.Load):
            modified.append((node, node.value))
        elif isinstance(node, ast.Call) and ast.unparse(node.func).rpartition(".")[2] in MUTATORS:
            modified += [(node, part) for part in (node.func, *node.args[:1])]
    return [
        ast.unparse(node)
        for node, owner in modified
        if names & {name.lstrip("_") for name in re.findall(r"\w+", ast.unparse(owner))}
    ]


@pytest.mark.parametrize(
    "source",
    [
        "from snakemake.common import configfile as c\nc.open = open",
        "import snakemake.shell\nsetattr(snakemake.shell, 'x', 1)",
        "self._old, self._workflow.execute = 1, 2",
        "workflow.get_rule(name).docstring = ''",
        "from snakemake.logging import logger\nlogger.addFilter(f)",
    ],
)
def test_patches_are_recognised(source):
    assert patches_in(source)


def test_snakemake_is_patched_in_one_file_and_at_most_eight_times():
    # Each public function is a patch, also if it leaves the assignment to a helper.
    source = (ROOT / "pipelines/runner/snakemake_patches.py").read_text("utf-8")
    assert 0 < len(re.findall(r"^def [a-z]", source, re.MULTILINE)) <= 8
    offenders = [
        f"{path.name}: {patch}"
        for path in ROOT.glob("pipelines/**/*.py")
        if path.name != "snakemake_patches.py"
        and "snakemake" in (source := path.read_text("utf-8")).lower()
        for patch in patches_in(source)
    ]
    # Rule files are not Python, so look for any assignment to an attribute.
    rules = TEXT + (ROOT / "workflow/Snakefile").read_text("utf-8")
    offenders += re.findall(r"^\s*[\w.]+(?:\(.*\))?\.\w+ [|+]?= .*|setattr.*", rules, re.MULTILINE)
    assert offenders == []


def test_only_the_documented_modules_modify_a_job_or_a_record():
    modules = {
        path.stem
        for path in ROOT.glob("pipelines/runner/*.py")
        if ": Snakemake" in (source := path.read_text("utf-8"))
        and patches_in(source, {"job", "record", "settings"})
    }

    # `snakemake_run` only formats a log record's message.
    assert modules == {
        "snakemake_patches",
        "snakemake_run",
        "time_limits",
        "reuse",
        "jobs",
        "slurm",
        "cores",
        "shard_groups",
    }


@pytest.mark.parametrize("path", sorted(ROOT.glob("workflow/profiles/*/*.yaml")))
def test_profiles_contain_no_python(path):
    assert "__use_yte__" not in path.read_text("utf-8")

"""What docs/architecture.md says about modules, checked over every file of the package."""

import ast
import re
from collections import Counter
from functools import cache
from graphlib import TopologicalSorter
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
PACKAGE = ROOT / "pipelines"
# The manifest is the one table that every stage reads; it declares its schema where the records
# are, so it is a store in all but name.
STORES = {"pipelines.video.datasets.manifest"}
FILE_FORMATS = {"h5py", "pyarrow", "hdf5plugin"}


@cache
def modules() -> dict[str, ast.Module]:
    """Parsed tree of each module but the packages' `__init__`, by dotted name."""
    return {
        ".".join(path.relative_to(ROOT).with_suffix("").parts): ast.parse(path.read_text())
        for path in sorted(PACKAGE.rglob("*.py"))
        if path.name != "__init__.py"
    }


@cache
def commands() -> frozenset[str]:
    """Modules that can be run: those with a `__main__` guard."""
    return frozenset(
        name
        for name, tree in modules().items()
        if any(isinstance(n, ast.If) and "__main__" in ast.unparse(n.test) for n in tree.body)
    )


@cache
def imported(tree: ast.Module) -> set[str]:
    """Dotted names of what a module imports, members included."""
    names: set[str] = set()
    for node in ast.walk(tree):
        if isinstance(node, ast.Import):
            names |= {alias.name for alias in node.names}
        elif isinstance(node, ast.ImportFrom):
            base = "." * node.level + (node.module or "")
            names |= {base} | {f"{base}.{alias.name}" for alias in node.names}
    return names


def calls(tree: ast.Module) -> list[str]:
    return [ast.unparse(node.func) for node in ast.walk(tree) if isinstance(node, ast.Call)]


def is_io(name: str) -> bool:
    return name.startswith("pipelines.io.")


def test_planning_has_no_import_cycle():
    names = {name for name in modules() if name.startswith("pipelines.runner.")}
    graph = {name: imported(modules()[name]) & names for name in names}
    # A cycle raises CycleError; imports under TYPE_CHECKING count.
    assert {*TopologicalSorter(graph).static_order()} == names


def test_a_commands_name_identifies_its_module():
    counts = Counter(name.rpartition(".")[2] for name in modules())
    assert [name for name in commands() if counts[name.rpartition(".")[2]] > 1] == []


def test_no_command_imports_itself():
    # As `__main__` and under its own name its classes would be different ones.
    graph = {name: imported(tree) & modules().keys() for name, tree in modules().items()}
    offenders = []
    for command in commands():
        seen, waiting = set(), [command]
        while waiting:
            used = graph[waiting.pop()]
            waiting += used - seen
            seen |= used
        offenders += [command] if command in seen else []
    assert offenders == []


def test_knowledge_reads_no_command_line_and_no_file_format():
    offenders = []
    for name in modules().keys() - commands():
        roots = {used.split(".")[0] for used in imported(modules()[name])}
        if is_io(name):
            continue
        if "argparse" in roots and not name.startswith(("pipelines.cli.", "pipelines.runner.")):
            offenders.append(f"{name} imports argparse")
        if not name.endswith("_store") and name not in STORES:
            offenders += [f"{name} imports {used}" for used in roots & FILE_FORMATS]
    assert sorted(offenders) == []


def test_no_global_randomness():
    explicit = {"default_rng", "Generator", "SeedSequence", "PCG64", "Philox"}
    offenders = []
    for name, tree in modules().items():
        if name == "pipelines.papers.pretraining.pretrain_own":
            continue  # It seeds the global generators for users' code.
        drawn = [re.fullmatch(r"np\.random\.(\w+)", call) for call in calls(tree)]
        offenders += [f"{name}: {d[0]}" for d in drawn if d and d[1] not in explicit]
        offenders += [f"{name} imports random" for used in imported(tree) if used == "random"]
    assert offenders == []


def test_no_path_of_one_machine():
    mark = re.compile(r"""["'\s=](/home|/root|/Users|/work|/scratch)/""")
    folders = ("pipelines", "rules", "workflow", "tests", "envs", ".ci")
    files = [p for f in folders for p in (ROOT / f).rglob("*") if p.is_file()]
    # Compiled modules name the paths of their sources.
    files = [path for path in files if "__pycache__" not in path.parts]
    files += [ROOT / name for name in ("Makefile", "pyproject.toml", "config.yaml")]
    text = {path: path.read_text() for path in files if path.suffix not in (".png", ".xz")}
    offenders = [str(p.relative_to(ROOT)) for p, content in text.items() if mark.search(content)]
    assert offenders == []


def test_the_map_has_every_package():
    mapped = re.findall(r"`(\w+)/`", (PACKAGE / "README.md").read_text("utf-8"))

    assert {*mapped} == {file.parent.name for file in PACKAGE.glob("*/**/__init__.py")}

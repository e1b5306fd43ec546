"""Detect missing optional packages by scanning the imports of commands, without importing them."""

import importlib.util
import re
import sys
from collections.abc import Iterable

from pipelines.io.errors import ConfigError
from pipelines.io.provenance import PACKAGE
from pipelines.runner.launch import missing_packages

# Matches top-level imports only; imports inside functions are optional.
IMPORT = re.compile(r"^(?:import ([\w.]+)|from ([\w.]+) import (\([^)]*\)|.+))", re.MULTILINE)


def check_commands(modules: Iterable[str]) -> None:
    """Raise a ConfigError that says what to install, if one of these modules can't be imported."""
    for package in sorted(
        imported_packages(modules) - {*sys.stdlib_module_names}, key=_torch_first
    ):
        if importlib.util.find_spec(package) is None:
            raise ConfigError(missing_packages(ModuleNotFoundError(name=package)))


def _torch_first(package: str) -> tuple[bool, str]:
    return package != "torch", package


def imported_packages(modules: Iterable[str]) -> set[str]:
    """Return the external packages that the given modules import, directly or indirectly.

    >>> "torch" in imported_packages(["pipelines.papers.training.finetune"])
    True
    """
    waiting, seen = [*modules], set[str]()
    while waiting:
        module = waiting.pop()
        path = PACKAGE.parent.joinpath(*module.split(".")).with_suffix(".py")
        if module not in seen and module.startswith("pipelines.") and path.is_file():
            for plain, source, names in IMPORT.findall(path.read_text("utf-8")):
                # A name after `import` may be a module, too.
                waiting += [plain or source, *(f"{source}.{x}" for x in re.findall(r"\w+", names))]
        seen.add(module)
    return {module.partition(".")[0] for module in seen} - {"pipelines"}

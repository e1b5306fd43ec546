"""A user's tables, in `tables/` of the working folder.

That folder may hold unrelated files. So a file is read only if its table is requested, and its name
never changes what another result's path means.
"""

import re
from collections.abc import Collection, Iterable, Mapping
from pathlib import Path

from pipelines.io.errors import ConfigError
from pipelines.papers.tables.definition import defines_table, yaml_files

FOLDER = Path("tables")
PAGES = ("summary", "all_tables")
# Other results named `results/{name}_{ending}`.
ENDINGS = (*PAGES, "plan", "label_next", "sweep", "recordings", "counts")


def own_tables(built_in: Collection[str]) -> dict[str, Path]:
    """Return the user's table files by name, without those whose name is not allowed."""
    return {name: path for name, path in yaml_files(FOLDER).items() if not _fault(name, built_in)}


def _fault(name: str, built_in: Collection[str]) -> str:
    if not re.fullmatch("[a-z][a-z0-9_]*", name):
        return "a table's name has lower-case letters, digits and _, and starts with a letter"
    if name in built_in:
        return f"{name} is a built-in table, from which yours can inherit with `base: {name}`"
    for ending in ENDINGS:
        if f"_{name}".endswith(f"_{ending}"):
            return f"names that end in {ending} are those of other results"
    return ""


def name_pattern(name: str, tables: Iterable[str], targets: Iterable[str]) -> str:
    """Return a regex for a user's table name that doesn't match the end of a longer name.

    >>> name_pattern("claims", ["paper_claims"], ["demo", "demo_claims"])
    'claims(?<!_paper_claims)(?<!/demo_claims)'
    """
    longer = [f"_{other}" for other in (*tables, *ENDINGS) if other.endswith(f"_{name}")]
    longer += [f"/{target}" for target in targets if target.endswith(f"_{name}")]
    return name + "".join(f"(?<!{text})" for text in longer)


def check_request(
    path: str, wildcards: Mapping[str, str], built_in: Collection[str], targets: Iterable[str]
) -> None:
    """Refuse a requested path that could mean both a user's table and another result.

    `wildcards` are those of the job that makes `path`.
    """
    stem = path.rpartition(".")[0]
    for name, file in yaml_files(FOLDER).items():
        results = [f"results/{target}_{name}" for target in targets]
        is_figure = stem.startswith("results/figures/") and wildcards.get("table") == name
        is_named = is_figure or stem in results or re.sub("_(runs|counts)$", "", stem) in results
        if not is_named or not defines_table(file):
            continue
        fault = _fault(name, built_in)
        if not fault and wildcards and name not in (wildcards.get("table"), wildcards.get("page")):
            fault = f"{path} is already the name of another result"
        if fault:
            raise ConfigError(f"{file.as_posix()}: {fault}; rename the file")

"""The table of files in docs/artifacts.md, matched against the files of a real run."""

import re
from functools import cache
from pathlib import Path

from pipelines.runner.plan.rules import wildcard_patterns
from pipelines.runner.plan.stage import ADDRESS
from tests.contract.write_artifacts import OWN_LAYOUTS, PAGE, ROOT, File

ROW = r"^\| `(results/\S+)` \| (\S+) \| \[?([^]|]+)\S* \|$"
FILES = [File(*row) for row in re.findall(ROW, PAGE.read_text(), re.MULTILINE)]
TABLES = {path.stem for path in ROOT.glob("workflow/tables/*.yaml")}
WILDCARDS = wildcard_patterns(sorted(TABLES), [])
# Listed explicitly so that `smoke_label_next` does not match as a target.
WILDCARDS["target"] = "action_smoke|days|smoke|rates-random-00"
WILDCARDS["dataset"] += "(?<!_budget)"
WILDCARDS["hash"] = WILDCARDS["stage"]


def matches(file: File, path: str) -> bool:
    pattern = re.sub(r"{(\w+)}", lambda wildcard: f"({WILDCARDS[wildcard[1]]})", file.path)
    if file.rule == "build_table" and "{table}" in file.path:
        pattern = f"(?!.*_({'|'.join(OWN_LAYOUTS)})){pattern}"
    return re.fullmatch(pattern, path) is not None


@cache
def results(produced: Path) -> list[str]:
    """List the documented paths of all results; content-hashed files count by their links."""
    files = (path for path in (produced / "results").rglob("*") if path.is_file())
    names = [path.relative_to(produced).as_posix() for path in files]
    live = r"/(history\.csv|steps\.csv|batch\.png)"
    undocumented = f"/videos/|/\\.|{ADDRESS.pattern}|/settings/|{live}"
    unlinked = r"results/(step_features/\w+/part|events/(?!.*/\.))"
    return sorted(n for n in names if re.match(unlinked, n) or not re.search(undocumented, n))


def examples(produced: Path, file: File) -> list[Path]:
    return [produced / path for path in results(produced) if matches(file, path)]

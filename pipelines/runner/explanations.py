"""Print a run's results, and explain requests for files that no rule makes."""

import difflib
import html
import json
import re
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from pathlib import Path

from rich.console import Console
from rich.table import Table
from rich.text import Text

from pipelines.io.csv_rows import CsvRow, read_table
from pipelines.io.csv_rows import Table as CsvTable
from pipelines.io.errors import did_you_mean, listed
from pipelines.io.provenance import project_folder
from pipelines.papers.tables.definition import read_definition
from pipelines.papers.tables.scope import for_display, shared_remarks, without_remarks
from pipelines.runner.plan import artifacts
from pipelines.settings.methods import as_built

# A printed table omits a column with a cell longer than this, unless it is in `MAIN_COLUMNS`.
LONGEST_CELL = 16
MAX_FILES = 5
MAX_NAMED_ROWS = 8
# Columns by importance; a narrow terminal drops the last ones first.
MAIN_COLUMNS = (
    *("verdict", "effect"),
    *("measure", "mean", "top1_mean", "published", "published_top1", "status"),
    *("low", "high", "p_holm"),
)
# A report's <meta> description is within this many characters of its start.
HEAD_CHARACTERS = 2000


def show_results(console: Console, files: Iterable[str]) -> None:
    """Print each report's summary or table, then the output paths and the next command."""
    made = _without_models_of_reports(sorted(map(Path, files)))
    described = {path: text for path in made if (text := _description(path))}
    for text in described.values():
        console.print(Text(text, style="bold"), soft_wrap=True)
    csv_paths = dict.fromkeys(path.with_suffix(".csv") for path in made if path not in described)
    # A table of events can have millions of rows.
    tables = [path for path in csv_paths if path.is_file() and path.parts[1:2] != ("events",)]
    for table in tables:
        if len(tables) > 1:
            console.print(Text(f"{table}:"), soft_wrap=True)
        content, not_run = _without_rows_not_run(table)
        console.print(_as_text(content, console.width))
        for line in filter(None, [not_run, *_remarks(content)]):
            console.print(Text(line), soft_wrap=True)
    lines = [str(path) for path in made[:MAX_FILES] if path.suffix != ".html"]
    if len(made) > MAX_FILES:
        lines.append(f"and {len(made) - MAX_FILES} more files")
    for stem in dict.fromkeys(path.with_suffix("") for path in made):
        lines += _other_formats(stem, made)
        lines += _next_commands(stem, described.get(stem.with_suffix(".html"), ""))
    for line in lines:
        console.print(Text(line, style="bold"), soft_wrap=True)


def _without_models_of_reports(paths: Sequence[Path]) -> list[Path]:
    """Omit the model files of reports, since `_next_commands` already mentions those models."""
    stems = [path.with_suffix("") for path in paths if path.suffix == ".html"]
    folders = {Path(f"{stem}_{kind}") for stem in stems for kind in ("model", "student", "fast")}
    return [path for path in paths if path.parent not in folders]


def _other_formats(stem: Path, made: Sequence[Path]) -> Iterator[str]:
    """Yield the HTML or Markdown file to open, and a warning if the LaTeX file is stale."""
    page, markdown, latex = map(stem.with_suffix, (".html", ".md", ".tex"))
    if page in made or _is_current(page, markdown):
        yield f"Open {page}"
    elif markdown.is_file():
        yield f"Open {markdown}"
    if latex.is_file() and latex not in made and not _is_current(latex, markdown):
        yield f"{latex} is older than its table; request it again"


def _is_current(page: Path, markdown: Path) -> bool:
    if not page.is_file() or page.parts[1:2] == ("events",):
        return False
    return not markdown.is_file() or page.stat().st_mtime >= markdown.stat().st_mtime


def _next_commands(stem: Path, summary: str) -> Iterator[str]:
    model = stem.with_name(f"{stem.name}_model")
    config = model / "config.json"
    if config.is_file():
        kinds = {member["type"] for member in json.loads(config.read_bytes())["members"]}
        if "events" in kinds:
            yield f"Detect events: motion find {model} RECORDINGS"
        else:
            yield f"Classify new clips: motion predict {model} VIDEOS"
    if "The fast model" in summary:
        yield f"With the fast model: motion find {stem}_fast RECORDINGS"
    if "The student" in summary:
        yield (
            f"With the student: motion predict {stem}_student VIDEOS. For other programs: "
            f"{stem}_student/model.onnx"
        )


def _description(page: Path) -> str:
    """Return the <meta> description of an HTML report; "" for other files."""
    if page.suffix != ".html":
        return ""
    with page.open(encoding="utf-8") as text:
        written = re.search(
            r'<meta name="description" content="([^"]*)">', text.read(HEAD_CHARACTERS)
        )
    return html.unescape(written[1]) if written else ""


def _without_rows_not_run(path: Path) -> tuple[CsvTable, str]:
    table = read_table(path)
    if not {"status", "reason"} <= {*table.columns}:
        return table, ""
    titles = {}
    if path.stem.endswith("_table5") and table.columns[0] == "method":
        defined = read_definition(project_folder() / "workflow/tables/table5.yaml").rows_by_key()
        backbones = {row.values["method"]: row.values.get("backbone", "") for row in table.rows}
        titles = {key: as_built(row.name, backbones.get(key, "")) for key, row in defined.items()}
    rows, not_run = for_display([row.values for row in table.rows], titles)
    return table._replace(rows=[CsvRow(*row) for row in enumerate(rows)]), not_run


def _remarks(table: CsvTable) -> list[str]:
    """Return one line per distinct remark in the column `reason`, with the rows it applies to."""
    if not {"status", "reason"} <= {*table.columns}:
        return []
    rows = [row.values for row in table.rows]
    shared = shared_remarks([row["reason"] for row in rows if row["status"] == "measured"])
    names: dict[str, dict[str, None]] = defaultdict(dict)
    for row in rows:
        for remark in filter(None, without_remarks(row["reason"], shared).split("; ")):
            names[remark][row[table.columns[0]]] = None
    by_rows = defaultdict(list, {"All measured rows": shared} if shared else {})
    for remark, row_names in names.items():
        by_rows[listed([*row_names], MAX_NAMED_ROWS)].append(remark)
    return [f"{row_names}: {'; '.join(remarks)}" for row_names, remarks in by_rows.items()]


def _as_text(table: CsvTable, width: int) -> Table:
    """Return the columns that fit side by side: `MAIN_COLUMNS`, then numbers, then words."""
    # The reasons are printed below the table.
    headers = [name for name in table.columns if name != "reason" or "status" not in table.columns]
    columns = [(name, *(row.values[name] for row in table.rows)) for name in headers]
    fitting: list[Sequence[str]] = []
    main = (table.columns[0], *MAIN_COLUMNS)

    def rank(cells: Sequence[str]) -> int:
        if cells[0] in main:
            return main.index(cells[0])
        return len(main) if _is_numeric(cells) else len(main) + 1

    # The first column is always shown.
    for column in sorted(columns, key=rank):
        limit = width if column[0] in main else LONGEST_CELL
        needed = max(map(len, column)) + 2
        if not fitting or (any(column[1:]) and needed <= min(width, limit + 2)):
            fitting.append(column)
            width -= needed
    interval = [column for column in fitting if column[0] in ("low", "high")]
    if len(interval) == 1:
        fitting.remove(interval[0])
    in_order = [column for column in columns if column in fitting]
    shown = Table.grid(padding=(0, 2))
    for column in in_order:
        shown.add_column(justify="right" if _is_numeric(column) else "left", no_wrap=True)
    names, *rows = zip(*in_order, strict=True)
    shown.add_row(*map(Text, names), style="bold")
    for row in rows:
        shown.add_row(*map(Text, row))
    return shown


def _is_numeric(column: Sequence[str]) -> bool:
    return all(cell.lstrip("+-").replace(".", "", 1).isdigit() for cell in column[1:] if cell)


# A pattern is a rule's output with wildcards in braces, such as `results/frames/{preset}/...`.
# The values of these two wildcards may contain slashes.
SPANNING = ("{run}", "{video}")
MAX_PATTERNS = 5
MAX_GUESSES = 3

_WILDCARD = re.compile(r"{(\w+)}")


def explain(
    path: str, patterns: Iterable[str], names: Mapping[str, Sequence[str]], targets: Sequence[str]
) -> str:
    """Explain why no rule makes a file, with the valid choices and the closest match.

    `patterns` are the outputs of all rules. `names` lists the values of the wildcards that have a
    fixed set, such as all tables for `page`. `targets` lists the configured targets.
    """
    if path.startswith("/"):
        return f"{path}: expected a path relative to the working folder, such as results/NAME.csv"
    candidates = sorted(set(_filled(patterns, names)))
    asked = path.split("/")
    is_folder = any(pattern.startswith(f"{path}/") for pattern in candidates)
    if not is_folder and (len(asked) == 1 or (asked[0] == "results" and len(asked) == 2)):
        suffix = "tex" if path.endswith(".tex") else "html|csv"
        results = [file for file in candidates if re.fullmatch(rf"results/[^/]+\.({suffix})", file)]
        return f"{path}: no such file or rule{_meant(asked[-1], results, targets)}"
    for depth, name in enumerate(asked):
        fitting = [pattern for pattern in candidates if _fits(name, pattern.split("/"), depth)]
        if not fitting:
            return _no_such_name(asked, depth, candidates)
        candidates = fitting
    return _no_such_file(path, candidates)


def suggest_artifacts(path: str) -> str:
    """Return advice on artifacts if an unknown path seems to ask for one, or else ""."""
    words = "artifact|frame|flow|edge|fisher|vector|feature|pseudo|/motion|/encoding|/clustering"
    return f"\n{artifacts.ADVICE}" if re.search(words, path, re.IGNORECASE) else ""


def _meant(name: str, patterns: Iterable[str], targets: Sequence[str]) -> str:
    stem = name.partition(".")[0]
    owners = [target for target in targets if f"{stem}_".startswith(f"{target}_")]
    hint = "" if owners else ". A target of your own needs --configfile"
    owners = sorted(owners, key=len)[-1:] or difflib.get_close_matches(stem, targets, n=1)
    files = [file for file in _filled(patterns, {"target": owners or targets}) if "{" not in file]
    # A target's main results have the shortest names. A report comes before its table.
    files.sort(key=lambda file: (len(file.partition(".")[0]), not file.endswith(".html"), file))
    near = difflib.get_close_matches(f"results/{name}", files, n=MAX_GUESSES, cutoff=0.8)
    guesses = files if stem in owners else [*near, *files] if owners else near
    if not guesses:
        return (
            f"; ask for results/TARGET.csv, where TARGET is one of {', '.join(targets)}; a target "
            "of your own needs --configfile"
        )
    first, *more = list(dict.fromkeys(guesses))[:MAX_GUESSES]
    return f"; did you mean {first}?" + (
        f" There are also {', '.join(more)}{hint}" if more else hint.removeprefix(".")
    )


def _no_such_file(path: str, patterns: Sequence[str]) -> str:
    called = listed(patterns, MAX_PATTERNS)
    text = f"{path}: no rule makes such a file; files there are called {called}"
    if "{source}" in called:
        text += ". A source is DATASET.SPLIT: ucf101.split1, or pool.all for unlabelled videos"
    return text


def _no_such_name(asked: Sequence[str], depth: int, patterns: Sequence[str]) -> str:
    """List the valid names at the first path component that matches no rule."""
    parts = [pattern.split("/") for pattern in patterns]
    is_last = depth == len(asked) - 1
    choices = {p[depth] for p in parts if len(p) > depth and (is_last or len(p) > depth + 1)}
    path, name = "/".join(asked), asked[depth]
    if not choices:
        return _no_such_file(path, patterns)
    parent = "/".join(asked[:depth]) or "the working folder"
    return (
        f"{path}: rules make no {name!r} in {parent}; choices: {', '.join(sorted(choices))}"
        f"{did_you_mean(name, choices)}"
    )


def _fits(name: str, pattern: Sequence[str], depth: int) -> bool:
    if any(wildcard in part for part in pattern[: depth + 1] for wildcard in SPANNING):
        return True
    if depth >= len(pattern):
        return False
    texts = _WILDCARD.split(pattern[depth])[::2]
    return re.fullmatch(".+".join(map(re.escape, texts)), name) is not None


def _filled(patterns: Iterable[str], names: Mapping[str, Sequence[str]]) -> list[str]:
    paths = [*patterns]
    for wildcard, values in names.items():
        field = f"{{{wildcard}}}"
        paths = [p.replace(field, v) for p in paths for v in (values if field in p else [""])]
    return paths

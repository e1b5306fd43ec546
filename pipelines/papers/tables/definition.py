"""Table definitions: rows of methods with preset overrides, measures, and published values.

Each table is a file `<table>.yaml` with the keys of `TableDefinition`, in `workflow/tables/` or in
`tables/` of the working folder. Keys of `RowDefinition` at the top level are defaults for all rows.
`each` repeats every row per entry:
`{16: {changes: ...}, 32: {changes: ...}}` turns a row `random` into `random_16` and `random_32`.
`vary` repeats one row per value of a setting (`pipelines.papers.tables.ablation`).
`base` names a table to inherit missing keys from.

`changes` overrides the target's preset, with plain or relative values
(`pipelines.settings.relative`).

A setup, `setups/<setup>.yaml` in either folder, holds overrides that several tables share, such as
a paper's recipe. `changes` and setups may also have two special keys, which select some of their
overrides by a list of paths or sections, or by `all`:

- `keys_by_preset: {demo: [clips], gpu: all}` selects the overrides that a preset gets. An unlisted
  preset follows its nearest listed base; without one, it gets all.
- `defines_row` selects the overrides that outrank the user's settings. The default is the
  `changes` of a row or of `each`. In a user's file, all overrides do, including a row's setups.
"""

import itertools
import re
from collections import ChainMap
from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import cache
from pathlib import Path
from typing import Annotated, Any, Literal, NamedTuple

import msgspec

from pipelines.io.errors import ConfigError, check_one_of
from pipelines.papers.tables.ablation import implied_figure, varied_rows
from pipelines.settings.checks import converted
from pipelines.settings.config_file import read_mapping
from pipelines.settings.evaluation import CurveDefinition
from pipelines.settings.layers import Change
from pipelines.settings.sections import Section, is_within


@cache
def transcript() -> dict[tuple[str, str, str, str], float]:
    """Return the published values by paper, table, row and column."""
    papers = msgspec.yaml.decode(Path(__file__).with_name("published_results.yaml").read_bytes())
    return {
        (paper, table, row, column): float(value)
        for paper, tables in papers.items()
        for table, rows in tables.items()
        for row, values in rows.items()
        for column, value in zip(rows["columns"], values, strict=True)
        if row != "columns" and value is not None
    }


Name = Annotated[str, msgspec.Meta(pattern="^[a-z][a-z0-9_]*$")]
# recall_5 is R@5, map is frame-mAP, and gain is the difference to a baseline row.
_MEASURES = "top1|top5|pretext_top1|percent_of_supervised|gain|map|recall_[0-9]+"
Measure = Annotated[str, msgspec.Meta(pattern=f"^({_MEASURES})$")]
RELATIVE_MEASURES = ("gain", "percent_of_supervised")
Percent = Annotated[int, msgspec.Meta(ge=1, le=100)]
# Location in published_results.yaml: a column name, or (row, column) to read from another row.
Column = str | tuple[str, str]
# Preset overrides by dotted path: a value, or `{times: ...}`.
Changes = dict[str, Any]
# In a row's `source`, this name stands for the target's own dataset.
TARGET = "target"
# The layout sets what one line of the CSV file holds: one measure of a row (`measures`), one method
# (`table5` and `leaderboard`), or one row's gain over another (`claims`).
Layout = Literal["measures", "table5", "leaderboard", "claims"]
BY_METHOD = ("table5", "leaderboard")


def main_measure(measures: Sequence[str]) -> str:
    """Return the metric by which a table row is compared with its baseline.

    >>> main_measure(["pretext_top1", "top1"]), main_measure(["recall_1", "recall_5", "gain"])
    ('top1', 'recall_1')
    """
    absolute_measures = [name for name in measures if name not in RELATIVE_MEASURES]
    if "top1" in measures or not absolute_measures:
        return "top1"
    return absolute_measures[0]


class Cell(NamedTuple):
    """Key of a value in published_results.yaml."""

    paper: str
    table: str
    row: str
    column: str


class Printed(NamedTuple):
    """A published value of a method that is not implemented here."""

    row: str
    measure: str
    column: str
    value: float


class Context(NamedTuple):
    """What is needed to read a table definition: the folders to search, and the rows' preset."""

    folders: Sequence[Path]  # Folders of table definitions; the last is the built-in one.
    skipped_setups: Mapping[str, str]  # The setups to ignore, each with a note for its rows.
    presets: Sequence[str]  # The rows' preset and its bases, nearest first.


Selection = Literal["all"] | tuple[str, ...]


class Selections(msgspec.Struct):
    """The keys `keys_by_preset` and `defines_row`; see the module's docstring."""

    keys_by_preset: dict[str, Selection] = {}
    defines_row: Selection | None = None


class RowDefinition(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    name: str  # Unique within the table.
    method: Name  # A row of Table 5, a baseline or a recipe of the preset.
    title: str = ""  # Display name in LaTeX; by default the method's, plus `name` if ambiguous.
    # Distinguishes rows with the same title. If all rows have one, headings become LaTeX columns.
    heading: str = ""
    stem: str = ""  # Derived: `name` without its suffix for `heading`.
    is_own: bool = False  # Derived: whether a user wrote the row.
    varied_from: str = ""  # Derived: the row whose `vary` generated this one.
    changes: tuple[Change, ...] = ()  # Preset overrides, including those of the row's `setups`.
    # Overrides by target dataset; they take precedence over `changes`.
    changes_on: dict[str, tuple[Change, ...]] = {}
    omitted: tuple[Change, ...] = ()  # Derived: the overrides that `keys_by_preset` excludes.
    on_encoder: bool = False  # Whether the row trains the target's published encoder.
    protocol: str = ""  # Evaluation protocol; "" for the preset's.
    protocols: dict[str, str] = {}  # Replaces `protocol`, by target dataset.
    # Pretraining datasets (``target`` is the target's dataset); None keeps the target's `source`.
    source: tuple[str, ...] | None = None
    # Percentage of the source's videos, selected by id.
    source_percent: Percent = 100
    # If the videos of `source` are missing and the target has a custom source, use this percentage
    # of the custom source instead. With None, the row is not measured in that case.
    substitute_percent: Percent | None = None
    # Number of random label subsets in few-label rows (`evaluation.labels`), one run each.
    draws: Annotated[int, msgspec.Meta(ge=1)] = 1
    measures: tuple[Measure, ...] = ("top1",)  # Metrics to report, one table line each.
    gain_over: str = ""  # Baseline row of the measure `gain`.
    supervised: str = "supervised"  # Reference row of the measure `percent_of_supervised`.
    printed: str = ""  # The row's name in the paper, if it has one.
    table: str = ""  # The table's name in the paper; "" for `TableDefinition.printed`.
    # Target's dataset -> measure -> the paper's column.
    columns: dict[str, dict[Measure, Column]] = {}
    unavailable: str = ""  # Why the row can never be measured, or "".
    note: str = ""  # Shown in the column `reason`; in Table 5, only with a published value.
    caption: str = ""  # Describes the training data, for Table 5's report.
    additional_labels: str = ""  # Labels beyond the target's, for Table 5 and the leaderboard.

    @property
    def values(self) -> Changes:
        """The values of `changes` by dotted path."""
        return {change.key: change.value for change in self.changes}

    def judged_by(self, dataset: str) -> str:
        """Return the evaluation protocol for a target on `dataset`."""
        return self.protocols.get(dataset, self.protocol)


class ClaimDefinition(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """A claim that one row of a table scores higher than another, in its `main_measure`."""

    text: str
    table: str
    row: str  # A row's name; in Table 5, its method.
    gain_over: str
    # The published scores of `row` and `gain_over`; by default their values on UCF101, if any.
    published: tuple[Cell, Cell] | None = None
    note: str = ""


class TableDefinition(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    title: str
    rows: tuple[RowDefinition, ...]
    layout: Layout = "measures"  # Defaults to "claims" if there are claims and no rows.
    # Rows that Table 5 and the leaderboard show only if the target selects their method.
    references: tuple[RowDefinition, ...] = ()
    claims: tuple[ClaimDefinition, ...] = ()  # For the layout `claims`, instead of rows.
    paper: str = ""  # Key in published_results.yaml; "" if no paper has this table.
    printed: str = ""  # The table's name in the paper; "" without published values.
    # The target's splits to use; most ablations in the papers use the first.
    splits: Literal["first", "all"] = "first"
    # Maps a target's preset to the preset that this table's rows start from instead.
    presets: dict[str, str] = {}
    # Maps a target to another one, whose videos, preset and seeds this table uses instead.
    targets: dict[str, str] = {}
    columns: dict[str, dict[Measure, Column]] = {}  # Default of `RowDefinition.columns`.
    quotes_others: bool = True  # Whether to list the paper's results of other methods.
    in_all_tables: bool = True  # Whether `all_tables` and a paper's cost estimate include it.
    figure: CurveDefinition | None = None  # How to plot the rows as curves, if at all.

    def key(self, row: RowDefinition) -> str:
        """Return the name that identifies a row in the CSV file's first column."""
        return row.method if self.layout in BY_METHOD else row.name

    def rows_by_key(self) -> dict[str, RowDefinition]:
        return {self.key(row): row for row in (*self.rows, *self.references)}

    def cells(self, row: RowDefinition, dataset: str) -> dict[str, Cell]:
        """Return the keys of a row's published values, by measure."""
        by_column = {}
        for measure, column in row.columns.get(dataset, {}).items():
            printed, name = (row.printed, column) if isinstance(column, str) else column
            by_column[measure] = Cell(self.paper, row.table or self.printed, printed, name)
        return by_column

    def published(self, row: RowDefinition, dataset: str) -> dict[str, float]:
        """Return a row's published values by measure, for a target on `dataset`."""
        printed = transcript()
        cells = self.cells(row, dataset)
        return {measure: printed[cell] for measure, cell in cells.items() if cell in printed}

    def others(self, dataset: str, implemented: Iterable[RowDefinition] = ()) -> list[Printed]:
        """Return the paper's results for methods that are neither rows here nor `implemented`."""
        rows = [*self.rows, *implemented]
        # Collect our rows' published values on all datasets, since a paper may print a method once
        # per dataset.
        ours = {
            cell
            for row in rows
            for other_column in row.columns
            for cell in self.cells(row, other_column).values()
        }
        names = {row.printed for row in rows} | {cell.row for cell in ours}
        columns = self.columns.get(dataset, {})
        wanted = {(self.printed, column): measure for measure, column in columns.items()}
        for row in self.rows:
            for measure, cell in self.cells(row, dataset).items():
                wanted.setdefault((cell.table, cell.column), measure)
        return [
            Printed(row, wanted[table, column], column, value)
            for (paper, table, row, column), value in transcript().items()
            if paper == self.paper and (table, column) in wanted and row not in names
        ]


def yaml_files(folder: Path) -> dict[str, Path]:
    paths = [*folder.glob("[!.]*.yml"), *folder.glob("[!.]*.yaml")]
    return dict(sorted({path.stem: path for path in paths if path.is_file()}.items()))


def defines_table(path: Path) -> bool:
    """Return whether a YAML file has the keys of a table, even if it has a syntax error."""
    text = path.read_bytes().replace(b"\0", b"")  # UTF-16 has a NUL beside each letter.
    keys = {*re.findall(rb"\b(\w+)\W?:", text)}
    return b"base" in keys or {b"title", b"rows", b"method"} <= keys or b"gain_over" in keys


def find_file(key: str, name: str, folders: Sequence[Path]) -> Path:
    """Find a table's or setup's file in `folders`. Refuse a user's file with a built-in name."""
    by_folder = [*map(yaml_files, folders)]
    check_one_of(key, name, sorted({stem for files in by_folder for stem in files}))
    paths = [files[name] for files in by_folder if name in files]
    if len(paths) > 1 and (key == "setup" or defines_table(paths[0])):
        raise ConfigError(f"{key}: {name} is also built in; rename {paths[0].as_posix()}")
    return paths[-1]


def read_definition(
    path: Path,
    skipped_setups: Mapping[str, str] | None = None,
    built_in: Path | None = None,
    presets: Sequence[str] = (),
) -> TableDefinition:
    """Read and check a table definition, ignoring the setups named in `skipped_setups`.

    A user's table also finds its base and its setups in the folder `built_in`. `presets` are the
    rows' preset and its bases, nearest first.
    """
    folders = [*dict.fromkeys([path.parent, built_in or path.parent])]
    context = Context(folders, skipped_setups or {}, presets)
    try:
        content: Section = {}
        for file, written in _read_with_bases(path, folders):
            content |= _with_sources(written, file, context)
        variants, table_keys = (
            content.pop("each", {"": {}}),
            {*TableDefinition.__struct_fields__} - {"columns"},
        )
        defaults = {key: content.pop(key) for key in {*content} - table_keys}
        for key in ("rows", "references"):
            content[key] = [*_rows(content.get(key, ()), variants, defaults, context)]
        if "figure" not in written and (figure := implied_figure(content["rows"])):
            content["figure"] = figure
        for key in ("rows", "references"):
            content[key] = varied_rows(content[key])
    except ConfigError as error:
        if str(error).startswith(str(path)):
            raise
        raise ConfigError(f"{path}: {error}") from error
    if content.get("claims") and not content["rows"]:
        content.setdefault("layout", "claims")
    content["columns"] = defaults.get("columns", {})
    definition = converted(content, TableDefinition, "", file=str(path))
    _check_table(path, definition)
    return definition


def _check_table(path: Path, definition: TableDefinition) -> None:
    if definition.rows and (definition.claims or definition.layout == "claims"):
        raise ConfigError(f"{path}: found both rows and claims; move the claims to their own file")
    if not (definition.rows or definition.claims or definition.layout in BY_METHOD):
        raise ConfigError(f"{path}: expected `rows` or `claims`, found neither; see docs/tables.md")
    names = [*map(definition.key, (*definition.rows, *definition.references))]
    twice = sorted({name for name in names if names.count(name) > 1})
    if twice:
        raise ConfigError(f"{path}: rows {', '.join(twice)} are defined twice; use unique names")
    for row in definition.rows:
        _check_row(f"{path}: row {row.name}", definition, row, names)
    for number, claim in enumerate(definition.claims, start=1):
        for cell in claim.published or ():
            _check_cell(f"{path}: claim {number}, published", cell)
    if definition.figure is not None:
        _check_figure(f"{path}: figure", definition.figure, definition.rows)


def reported_datasets(path: Path) -> set[str]:
    """Return the datasets that a table's paper reports, without checking its rows.

    An invalid file has none; `read_definition` reports the error if the table is built.
    """
    try:
        content = ChainMap(*(written for _, written in _read_with_bases(path, [path.parent])[::-1]))
        parts = [content, *content["rows"], *content.get("each", {}).values()]
        return {name for part in parts for name in part.get("columns", {})}
    except ConfigError, KeyError:
        return set()


class _RowShape(msgspec.Struct):
    """The keys of a row whose types are checked early, before defaults are merged in."""

    setups: tuple[str, ...] = ()
    changes: Changes = {}
    changes_on: dict[str, Changes] = {}
    vary: dict[str, Any] = {}
    measures: tuple[str, ...] = ()
    columns: dict[str, dict[str, Any]] = {}
    note: str = ""


class _TableShape(_RowShape):
    base: str = ""
    rows: tuple[_RowShape, ...] = ()
    references: tuple[_RowShape, ...] = ()
    each: dict[Any, _RowShape] = {}


def _read_with_bases(
    path: Path, folders: Sequence[Path], heirs: Sequence[Path] = ()
) -> list[tuple[Path, Section]]:
    """Read the tables that a definition inherits from, farthest first, then the definition."""
    if path in heirs:
        raise ConfigError(f"base: {path.stem} inherits from itself; name another table")
    content = read_mapping(path)
    try:
        msgspec.convert(content, _TableShape)
    except msgspec.ValidationError as error:
        raise ConfigError(f"{path}: {error}") from error
    if base := content.pop("base", ""):
        bases = _read_with_bases(find_file("base", base, folders), folders, [*heirs, path])
        return [*bases, (path, content)]
    return [(path, content)]


def _with_sources(part: Section, file: Path, context: Context, is_row: bool = False) -> Section:
    """Convert the `changes` of a table or a row to `Change` records."""
    part = dict(part)
    if "changes" in part:
        part["changes"], part["omitted"] = _read_changes(part["changes"], file, context, is_row)
    if "changes_on" in part:
        part["changes_on"] = {
            dataset: _read_changes(changes, file, context)[0]
            for dataset, changes in part["changes_on"].items()
        }
    if "vary" in part:
        part["vary"] = _read_varied(part["vary"], file, context)
    if is_row:
        return part | {"is_own_row": not file.is_relative_to(context.folders[-1])}
    for key in {"rows", "references"} & {*part}:
        part[key] = [_with_sources(row, file, context, is_row=True) for row in part[key]]
    if "each" in part:
        variants = part["each"].items()
        part["each"] = {name: _with_sources(row, file, context, True) for name, row in variants}
    return part


def _read_changes(
    written: Changes, file: Path, context: Context, is_row: bool = False
) -> tuple[list[Change], list[Change]]:
    """Parse overrides, and split them by `keys_by_preset` into applied and omitted ones."""
    keys = {key: written[key] for key in Selections.__struct_fields__ if key in written}
    selections = converted(keys, Selections, "", file=str(file))
    by_preset, defining = selections.keys_by_preset, selections.defines_row
    applying = next((by_preset[name] for name in context.presets if name in by_preset), "all")
    built_in = context.folders[-1]
    is_edit = not file.is_relative_to(built_in)
    if is_edit or (is_row and defining is None):
        defining = "all"
    source = (file if is_edit else "workflow/tables" / file.relative_to(built_in)).as_posix()
    changes, omitted = list[Change](), list[Change]()
    for path, value in written.items():
        if path not in keys:
            is_defining = defining == "all" or is_within(path, defining or ())
            change = Change(path, value, source, "row" if is_defining else "recipe", is_edit)
            (changes if applying == "all" or is_within(path, applying) else omitted).append(change)
    return changes, omitted


def _read_varied(written: Changes, file: Path, context: Context) -> list[Change]:
    key, values = next(iter(written.items()), ("", None))
    is_path = key not in Selections.__struct_fields__
    if len(written) != 1 or not is_path or not isinstance(values, list) or not values:
        raise ConfigError(
            "vary: expected one setting with a list of values, such as {clips.num_frames: "
            f"[8, 16]}}, found {written}; give each further setting a row of its own"
        )
    return [_read_changes({key: value}, file, context, is_row=True)[0][0] for value in values]


def _read_setup(name: str, context: Context) -> tuple[list[Change], list[Change]]:
    path = find_file("setup", name, [folder / "setups" for folder in context.folders])
    return _read_changes(read_mapping(path), path, context)


def _rows(
    rows: Iterable[Section], variants: Mapping[str, Section], defaults: Section, context: Context
) -> Iterator[Section]:
    """Yield each row once per entry of `each`, with the table's defaults filled in."""
    defaults = _over({"measures": ["top1"], "columns": {}}, defaults, context)
    for row, (ending, more) in itertools.product(rows, variants.items()):
        complete = _over(_over(defaults, more, context), row, context)
        for key in ("name", "gain_over") if ending else ():
            complete |= {key: f"{row[key]}_{ending}"} if key in row else {}
        complete |= {"stem": row.get("name", ""), "is_own": row["is_own_row"]}
        if ending and ("heading" not in more or "vary" in complete):
            complete |= {"stem": complete.get("name", ""), "heading": row.get("heading", "")}
            if "title" in row:
                label = more.get("title") or more.get("heading") or ending
                complete["title"] = f"{row['title']}, {label}"
        if "columns" not in row:
            complete["columns"] = {
                dataset: {measure: by[measure] for measure in complete["measures"] if measure in by}
                for dataset, by in complete["columns"].items()
                if "printed" in row
            }
        yield complete


def _over(defaults: Section, specific: Section, context: Context) -> Section:
    """Merge a row over its defaults; `changes` and `note` accumulate."""
    names = specific.get("setups", ())
    changes, omitted = [*defaults.get("changes", ())], [*defaults.get("omitted", ())]
    for name in names:
        if name not in context.skipped_setups:
            setup_changes, setup_omitted = _read_setup(name, context)
            # In a row that the user wrote, the overrides of a setup file outrank the user's
            # presets.
            if specific.get("is_own_row"):
                setup_changes = [change._replace(kind="row") for change in setup_changes]
            changes += setup_changes
            omitted += setup_omitted
    changes += specific.get("changes", ())
    omitted += specific.get("omitted", ())
    notes = specific.get("note"), defaults.get("note"), *map(context.skipped_setups.get, names)
    note = "; ".join(filter(None, notes))
    combined = defaults | specific | {"changes": changes, "omitted": omitted, "note": note}
    if "protocol" in specific and "protocols" not in specific:
        combined["protocols"] = {}
    used = "setups", "is_own_row"
    return {key: combined[key] for key in combined if key not in used}


def _check_figure(place: str, figure: CurveDefinition, rows: tuple[RowDefinition, ...]) -> None:
    measures = {row.name: row.measures for row in rows}
    for name in figure.rows():
        check_one_of(f"{place}, row", name, measures)
        for measure in figure.measures:
            check_one_of(f"{place}, measure of row {name}", measure, measures[name])


def _check_row(place: str, table: TableDefinition, row: RowDefinition, names: list[str]) -> None:
    if table.layout in BY_METHOD and row.measures != ("top1",):
        raise ConfigError(f"{place}: this layout has only top1; remove `measures`")
    if "gain" in row.measures:
        check_one_of(f"{place}: gain_over", row.gain_over, names)
    for dataset in row.columns:
        for measure, cell in table.cells(row, dataset).items():
            check_one_of(f"{place}: measure of a column", measure, row.measures)
            _check_cell(place, cell)


def _check_cell(place: str, cell: Cell) -> None:
    check_one_of(f"{place}: paper", cell.paper, sorted({key[0] for key in transcript()}))
    tables = {key[1] for key in transcript() if key[0] == cell.paper}
    check_one_of(f"{place}: {cell.paper}, table", cell.table, sorted(tables))
    printed = [key for key in transcript() if key[:2] == cell[:2]]
    source = f"{place}: {cell.paper}, {cell.table}"
    check_one_of(f"{source}, row", cell.row, sorted({key[2] for key in printed}))
    check_one_of(f"{source}, column", cell.column, sorted({key[3] for key in printed}))

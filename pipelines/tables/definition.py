"""What a table is: rows of recipes and changes, columns of measures, and what the paper prints.

A table is data, one file `workflow/tables/<table>.yaml` with the keys of `TableDefinition`. Keys
of `RowDefinition` hold there for all rows that say nothing else. With `each`, every row is made
once for each entry of it: `{16: {changes: ...}, 32: {changes: ...}}` makes `random_16` and
`random_32` of a row `random`. What a table does not say stands in the one that it names as `base`.

Values in `changes` replace those of the target's preset; ``{times: 2}`` multiplies the preset's
own, so that one definition serves every preset, from 16 frames of the paper to 4 of a smoke test;
``{times: 0.128, at_least: 2}`` bounds the product. ``{from: r2plus1d-18, to: r2d3d-18}`` exchanges
the paper preset's value alone; a preset that has another one, such as the demo's, keeps it. Of a
section `from` may name some keys: where all of them are as there, those of `to` take their places.

A setup is changes that several tables make, such as a paper's fine-tuning: one file
`workflow/tables/setups/<setup>.yaml` of dotted paths and values.
"""

import itertools
from collections.abc import Iterable, Iterator, Mapping
from functools import cache
from pathlib import Path
from typing import Annotated, Any, Literal, NamedTuple

import msgspec

from pipelines.io.errors import ConfigError, check_one_of
from pipelines.settings.evaluation import CurveDefinition
from pipelines.settings.sections import Section, at_path, is_known, merged


@cache
def transcript() -> dict[tuple[str, str, str, str], float]:
    """Numbers as papers print them, by paper, table, row and column."""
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
# What a line is about; recall_5 is R@5, map frame-mAP, gain stands above another row.
_MEASURES = "top1|top5|pretext_top1|percent_of_supervised|gain|map|recall_[0-9]+"
Measure = Annotated[str, msgspec.Meta(pattern=f"^({_MEASURES})$")]
# A column of the transcript, or its row and column where the row is not the one of `printed`.
Column = str | tuple[str, str]
# Dotted path in a preset -> value, factor or exchange.
Changes = dict[str, Any]
# In place of a dataset in a source: the target's own.
TARGET = "target"


class Cell(NamedTuple):
    """Where the transcript has a value: keys of its columns."""

    paper: str
    table: str
    row: str
    column: str


class Printed(NamedTuple):
    """A value of somebody else's row."""

    row: str
    measure: str
    column: str
    value: float


class RowDefinition(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    name: Name  # of the row, one of its kind in the table
    method: Name  # a row of Table 5, a control or a recipe of the preset
    changes: Changes = {}  # dotted path in the preset -> value, factor or exchange
    # Target's dataset -> changes for it alone, laid over all others.
    changes_on: dict[str, Changes] = {}
    on_encoder: bool = False  # whether its network is the target's published encoder, trained on
    protocol: str = ""  # how it is judged, an entry of `protocols`; "" for the preset's own way
    protocols: dict[str, str] = {}  # target's dataset -> how it is judged there instead
    # Datasets as in a target's `source`, ``target`` for the target's own; None for the target's.
    source: tuple[str, ...] | None = None
    # Share of that source's videos, chosen by their ids.
    source_percent: Annotated[int, msgspec.Meta(ge=1, le=100)] = 100
    # So many random draws of the labels, each a run of its own, where the row knows few of them
    # (`evaluation.labels`).
    draws: Annotated[int, msgspec.Meta(ge=1)] = 1
    measures: tuple[Measure, ...] = ("top1",)  # one line of the table each
    gain_over: str = ""  # row that `gain` is counted from
    supervised: str = "supervised"  # row that `percent_of_supervised` is a share of
    printed: str = ""  # the paper's name of the row; "" where it prints none
    table: str = ""  # the paper's name of the table; "" for that of `TableDefinition`
    # Target's dataset -> measure -> the paper's column.
    columns: dict[str, dict[Measure, Column]] = {}
    unavailable: str = ""  # why it cannot be measured at all; "" where it can
    note: str = ""  # what a reader must know

    def judged_by(self, dataset: str) -> str:
        """Protocol for a target on `dataset`."""
        return self.protocols.get(dataset, self.protocol)


class TableDefinition(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    title: str
    rows: tuple[RowDefinition, ...]
    paper: str = ""  # of the transcript; "" for a table that no paper has
    printed: str = ""  # the table's name there; "" where it prints no value
    # "first" of the target's, as most ablations of the papers, or "all".
    splits: Literal["first", "all"] = "first"
    # Target's preset -> the one that rows differ from in its place.
    presets: dict[str, str] = {}
    # Target -> the one whose videos, preset and seeds the table uses instead.
    targets: dict[str, str] = {}
    columns: dict[str, dict[Measure, Column]] = {}  # as of a row
    figure: CurveDefinition | None = None  # its rows as curves; None where they are none

    def cells(self, row: RowDefinition, dataset: str) -> dict[str, Cell]:
        """Measure -> where the transcript has the value of a row."""
        by_column = {}
        for measure, column in row.columns.get(dataset, {}).items():
            printed, name = (row.printed, column) if isinstance(column, str) else column
            by_column[measure] = Cell(self.paper, row.table or self.printed, printed, name)
        return by_column

    def published(self, row: RowDefinition, dataset: str) -> dict[str, float]:
        """Printed values of a row by measure, for a target on `dataset`."""
        printed = transcript()
        cells = self.cells(row, dataset)
        return {measure: printed[cell] for measure, cell in cells.items() if cell in printed}

    def others(self, dataset: str) -> list[Printed]:
        """Printed values in our columns of rows that are not ours."""
        # Of any dataset: a paper may print each dataset's value in a row of its own.
        ours = {
            cell
            for row in self.rows
            for other_column in row.columns
            for cell in self.cells(row, other_column).values()
        }
        names = {row.printed for row in self.rows} | {cell.row for cell in ours}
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


def read_definition(path: Path) -> TableDefinition:
    try:
        content = _told(path)
        variants, table_keys = (
            content.pop("each", {"": {}}),
            {*TableDefinition.__struct_fields__} - {"columns"},
        )
        usual = {key: content.pop(key) for key in {*content} - table_keys}
        content["rows"] = [*_rows(content.get("rows", ()), variants, usual, path.parent / "setups")]
        definition = msgspec.convert(
            content | {"columns": usual.get("columns", {})}, TableDefinition
        )
    except (msgspec.ValidationError, ConfigError) as error:
        raise ConfigError(f"{path}: {error}") from error
    names = [row.name for row in definition.rows]
    twice = sorted({name for name in names if names.count(name) > 1})
    if twice:
        raise ConfigError(f"{path}: rows {', '.join(twice)} stand in it twice; give each a name")
    for row in definition.rows:
        _check_row(f"{path}: row {row.name}", definition, row, names)
    if definition.figure is not None:
        _check_figure(f"{path}: figure", definition.figure, definition.rows)
    return definition


def read_header(path: Path) -> tuple[str, set[str]]:
    """Return a table's title and the datasets that its paper reports, without checking its rows.

    An invalid file has none; `read_definition` explains its error when the table is asked for.
    """
    try:
        content = _told(path)
        parts = [content, *content["rows"], *content.get("each", {}).values()]
        return content["title"], {name for part in parts for name in part.get("columns", {})}
    except (msgspec.MsgspecError, ConfigError, KeyError, TypeError, AttributeError):
        return "", set()


def _told(path: Path) -> Section:
    """What a file says, over what its base does."""
    content = msgspec.yaml.decode(path.read_bytes(), type=dict[str, Any])
    if base := content.pop("base", ""):
        check_one_of("base", base, sorted(other.stem for other in path.parent.glob("*.yaml")))
        return _told(path.with_name(f"{base}.yaml")) | content
    return content


def _rows(
    rows: Iterable[Section], variants: Mapping[str, Section], usual: Section, setups: Path
) -> Iterator[Section]:
    """Rows with what is usual in their table, each of them once for every entry of `variants`."""
    usual = _over({"measures": ["top1"], "columns": {}}, usual, setups)
    for row, (ending, more) in itertools.product(rows, variants.items()):
        complete = _over(_over(usual, more, setups), row, setups)
        for key in ("name", "gain_over") if ending else ():
            complete |= {key: f"{row[key]}_{ending}"} if key in row else {}
        if "columns" not in row:
            complete["columns"] = {
                dataset: {measure: by[measure] for measure in complete["measures"] if measure in by}
                for dataset, by in complete["columns"].items()
                if "printed" in row
            }
        yield complete


def _over(usual: Section, specific: Section, setups: Path) -> Section:
    """What is said over what is usual: changes add up, and so do notes."""
    changes = with_setups(setups, specific.get("setups", ()), specific.get("changes", {}))
    note = "; ".join(filter(None, (specific.get("note"), usual.get("note"))))
    combined = usual | specific | {"changes": usual.get("changes", {}) | changes, "note": note}
    if "protocol" in specific and "protocols" not in specific:
        combined["protocols"] = {}
    return {key: value for key, value in combined.items() if key != "setups"}


def _check_figure(place: str, figure: CurveDefinition, rows: tuple[RowDefinition, ...]) -> None:
    measures = {row.name: row.measures for row in rows}
    for name in figure.rows():
        check_one_of(f"{place}, row", name, measures)
        for measure in figure.measures:
            check_one_of(f"{place}, measure of row {name}", measure, measures[name])


def _check_row(place: str, table: TableDefinition, row: RowDefinition, names: list[str]) -> None:
    if "gain" in row.measures:
        check_one_of(f"{place}: gain_over", row.gain_over, names)
    for dataset in row.columns:
        for measure, cell in table.cells(row, dataset).items():
            check_one_of(f"{place}: measure of a column", measure, row.measures)
            printed = [key for key in transcript() if key[:2] == cell[:2]]
            source = f"{place}: {cell.paper}, {cell.table}"
            check_one_of(f"{source}, row", cell.row, sorted({key[2] for key in printed}))
            check_one_of(f"{source}, column", cell.column, sorted({key[3] for key in printed}))


def with_setups(folder: Path, setups: Iterable[str], changes: Changes) -> Changes:
    """Changes laid over those of some setups in a folder, the later over the former."""
    available = sorted(path.stem for path in folder.glob("*.yaml"))
    from_setups: Changes = {}
    for name in setups:
        check_one_of("setup", name, available)
        path = folder / f"{name}.yaml"
        try:
            from_setups |= msgspec.yaml.decode(path.read_bytes(), type=Changes)
        except msgspec.ValidationError as error:
            raise ConfigError(f"{path}: {error}") from error
    return from_setups | changes


def resolved(changes: Mapping[str, Any], preset: Section) -> Section:
    """A row's changes of a preset with the factors worked out; whole numbers stay whole."""
    result: Section = {}
    for path, value in changes.items():
        if not is_known(preset, path):
            raise ConfigError(f"{path}: the preset has no such key")
        current = at_path(preset, path)
        if isinstance(value, dict) and "times" in value and value.keys() <= {"times", "at_least"}:
            result[path] = _times(path, current, value["times"], value.get("at_least", 1))
        elif isinstance(value, dict) and value.keys() == {"from", "to"}:
            result |= _exchanged(path, current, value["from"], value["to"])
        else:
            result[path] = value
    return result


def _exchanged(path: str, current: Any, old: Any, new: Any) -> Section:  # noqa: ANN401 - any value
    """What takes the place of `old`; nothing where the preset has something else."""
    # Laid over the preset's value, an equal one changes nothing; a section may name some keys.
    if merged({path: current}, {path: old}) != {path: current}:
        return {}
    if isinstance(old, dict):
        return {f"{path}.{key}": value for key, value in new.items()}
    return {path: new}


def _times(path: str, current: Any, factor: float, least: float) -> Any:  # noqa: ANN401 - any value
    if isinstance(current, list):
        return [_times(path, item, factor, least) for item in current]
    if isinstance(current, bool) or not isinstance(current, int | float):
        raise ConfigError(f"{path}: times needs a number, the preset has {current!r}")
    return max(least, round(current * factor)) if isinstance(current, int) else current * factor

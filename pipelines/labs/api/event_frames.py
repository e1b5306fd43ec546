"""Events as a pandas DataFrame, whose `attrs` replace the sidecar file of a CSV table."""

import json
import os
import re
from datetime import timedelta
from decimal import Decimal
from pathlib import Path
from typing import TYPE_CHECKING, Any

import numpy as np
import pandas as pd

from pipelines.io.csv_rows import cell_text
from pipelines.io.errors import ConfigError, DatasetError
from pipelines.labs.annotations.columns import EVENT_COLUMNS, TIMES, event_columns, title
from pipelines.labs.annotations.event_files import read_file
from pipelines.labs.annotations.observation import Annotations
from pipelines.labs.annotations.observed_file import completed, describe_observed
from pipelines.labs.annotations.sheets import EventFile
from pipelines.labs.api.arguments import check_number
from pipelines.labs.studies.study import StudySource

if TYPE_CHECKING:
    from pipelines.labs.events.detections import Detections  # slow to load

_TYPES = {
    "video": str,
    "start": float,
    "end": float,
    "label": str,
    "probability": float,
    "subject": str,
}
_NAMES = ("video", "label", "subject", "group")


def events_frame(detections: Detections) -> pd.DataFrame:
    rows = [(one.video, *event) for one in detections.recordings for event in one.events]
    frame = pd.DataFrame(rows, columns=[*_TYPES]).astype(_TYPES).round({"start": 3, "end": 3})
    if not detections.has_subjects:
        del frame["subject"]
    sidecar = describe_observed(detections.observations(), detections.all_skipped())
    frame.attrs = {"skipped": {}, **json.loads(sidecar)}
    return frame


def make_source(argument: str, events: object, frame_rate: float | None) -> StudySource:
    """Return the source of events for a path, or for a DataFrame, which is checked like a CSV."""
    if frame_rate is not None:
        check_number("frame_rate", frame_rate)
    if isinstance(events, str | os.PathLike):
        return StudySource(Path(events), frame_rate=frame_rate)
    if not isinstance(events, pd.DataFrame):
        kind = f"{type(events).__module__}.{type(events).__name__}".removeprefix("builtins.")
        raise ConfigError(f"{argument}: expected a pandas DataFrame or a path, found {kind}")
    name = Path(f"DataFrame `{argument}`")

    def by_position(message: str) -> str:
        """Replace the CSV line numbers in an error message with DataFrame row positions."""
        return re.sub(rf"{name} line (\d+)", lambda n: f"{argument}.iloc[{int(n[1]) - 2}]", message)

    try:
        annotations = _read_frame(name, events, frame_rate)
    except DatasetError as error:
        raise DatasetError(by_position(str(error))) from None
    remarks = [*map(by_position, annotations.remarks)]
    return StudySource(name, annotations=annotations._replace(remarks=remarks))


def make_variable_file(variables: pd.DataFrame | str | Path | None) -> EventFile | None:
    if isinstance(variables, pd.DataFrame):
        titles, columns = _columns(variables)
        rows = [[*map(_variable_text, values)] for values in zip(*columns, strict=True)]
        return EventFile(Path("the DataFrame of variables"), rows=[titles, *rows])
    if not isinstance(variables, str | os.PathLike | None):
        raise ConfigError(
            f"variables: expected a DataFrame or a file, found {type(variables).__name__}"
        )
    return EventFile(Path(variables)) if variables else None


def _variable_text(value: object) -> str:
    """Format a cell without rounding it: a dose may be 1e-09."""
    if isinstance(value, float | np.floating) and not np.isnan(value):
        return str(value).removesuffix(".0")
    return _text(value)


def _read_frame(name: Path, frame: pd.DataFrame, frame_rate: float | None) -> Annotations:
    titles, columns = _columns(frame)
    roles, texts, remarks = event_columns(titles), [], []
    for role, values in zip(roles, columns, strict=True):
        if role in _NAMES and any(map(pd.api.types.is_list_like, values)):
            raise DatasetError(
                f"{name}: expected one {role} in each row, found lists; use DataFrame.explode"
            )
        texts.append([_text(value, is_name=role in _NAMES) for value in values])
        if role in ("video", "label") and (num_empty := texts[-1].count("")):
            remarks.append(
                f"{name}: {num_empty} rows have no {role}. Those with times continue the row "
                "above, like merged cells; to leave them out, use DataFrame.dropna"
            )
    annotations = read_file(EventFile(name, frame_rate, [titles, *zip(*texts, strict=True)]))
    if {"states", "points", "recordings"} <= frame.attrs.keys():
        metadata = {str(key): value for key, value in frame.attrs.items()}
        annotations = completed(name, annotations, metadata, f"the attrs of {name}")
    elif "probability" in roles:
        remarks.append(
            f"{name} lacks the attrs of find_events, so recordings, animals and classes without "
            "events are unknown. After a merge, restore them: merged.attrs = events.attrs"
        )
    return annotations._replace(remarks=[*annotations.remarks, *remarks])


def _columns(frame: pd.DataFrame) -> tuple[list[str], list[list[Any]]]:
    """Return the titles and values of the columns, including named index levels."""
    titles = _titles(frame.columns)
    columns = [[*frame.iloc[:, index].to_numpy()] for index in range(len(titles))]
    for level, name in enumerate(frame.index.names):
        values, text = frame.index.get_level_values(level), _text(name)
        is_row_id = text.casefold() == "id" and values.is_unique
        if text and not is_row_id and text.casefold() not in map(str.casefold, titles):
            titles.append(text)
            columns.append([*values.to_numpy()])
    return titles, columns


def _titles(columns: pd.Index[Any]) -> list[str]:
    """Flatten a MultiIndex header: use the level with the column names, and append time units."""
    levels = [[*map(_text, columns.get_level_values(level))] for level in range(columns.nlevels)]
    titles = max(levels, key=lambda level: len({*EVENT_COLUMNS} & {*event_columns(level)}))
    times = [index for index, role in enumerate(event_columns(titles)) if role in TIMES]
    for level in levels:
        # Ignore levels that aren't units, such as min and max after `DataFrame.agg`.
        if level is not titles and all(title(level[index]).unit for index in times):
            for index in times:
                titles[index] += f" ({level[index]})"
    return titles


def _text(value: Any, is_name: bool = True) -> str:  # noqa: ANN401 - any dtype
    """Format a cell as text: 1.0 becomes "1", and a duration gets its unit."""
    if pd.isna(value) is True:
        return ""
    if isinstance(value, timedelta | np.timedelta64):
        return f"{pd.Timedelta(value).total_seconds():.6f} s"
    if isinstance(value, float | np.floating | Decimal):
        if (number := round(float(value), 6)).is_integer():
            return str(int(number))
        # Use six decimals: with three, the point could be read as a thousands separator.
        return str(value) if is_name else f"{number:.6f}"
    return cell_text(os.fsdecode(value) if isinstance(value, bytes) else str(value))

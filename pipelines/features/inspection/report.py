"""The files that `motion inspect` writes: a self-contained page, and a CSV table."""

import posixpath
import re
from collections.abc import Iterable, Mapping
from functools import cache
from itertools import islice
from pathlib import Path
from typing import Any

import pandas as pd

from pipelines.features.inspection.findings import COLUMNS, STILL_REMARKS
from pipelines.features.inspection.geometry import SEED
from pipelines.features.reports.clips import encoded, rendered
from pipelines.features.reports.short_paths import SharedPaths
from pipelines.io.atomic import check_unedited, check_writable
from pipelines.io.csv_rows import Form, beginning_of, csv_bytes, has_columns
from pipelines.io.curated_table import KEEP, SPLIT, YES, cell_of, lower_case
from pipelines.io.errors import plural
from pipelines.io.progress import reported
from pipelines.io.written_files import check_output, check_replaceable, write_files
from pipelines.video.film_strip import film_strip
from pipelines.video.video_files import path_cell

TITLE = "What is in these videos"
PREVIEW_SIZE = (96, 128)  # height, width in px
# The most previews of each kind. The map gets what the other sections leave of `MAX_BYTES`.
NUM_GROUPS, NUM_FAULTS, NUM_OUTLIERS, NUM_CLUSTERS, NUM_MEMBERS = 30, 10, 10, 30, 5
MAX_BYTES = 25_000_000

type Figure = dict[str, Any]


def check_outputs(page: Path) -> None:
    check_replaceable(page, f"<title>{TITLE}</title>".encode())
    check_writable(table := page.with_suffix(".csv"))
    check_output(table, lambda path: has_columns(beginning_of(path), COLUMNS[:2], lower_case))


def write_outputs(
    page: Path, html: bytes, dataset: pd.DataFrame, form: Form, record: Mapping[str, Any]
) -> None:
    """Write the page, and the table in the `form` that it had when it was read."""
    cells, table = dataset.astype(str).where(dataset.notna(), ""), page.with_suffix(".csv")
    for column in ("video", "duplicate_of", "part_of"):
        cells[column] = [path and path_cell(cell_of(table, path)) for path in cells[column]]
    rows = (dict(zip(cells.columns, row, strict=True)) for row in cells.to_numpy())
    check_outputs(page)  # Hours may have passed since the first check.
    if form.digest:
        check_unedited(table, form.digest)
    write_files({table: csv_bytes([*cells], rows, form), page: html}, {table: record})


def summarise(findings: pd.DataFrame) -> str:
    num_copies, kinds = (findings["duplicate_of"] != "").sum(), _fault_kinds(findings)
    counts = [
        plural(findings["cluster"].nunique(), "cluster"),
        f"{num_copies} {'copy' if num_copies == 1 else 'copies'}",
        *(f"{count} {kind}" for kind, count in kinds.value_counts().items()),
    ]
    kept = findings[findings[KEEP] == YES].replace({SPLIT: {"": "unused"}})
    roles = [f"{count} {role}" for role, count in kept[SPLIT].value_counts().items()]
    return (
        f"{plural(len(findings), 'video')}: {', '.join(counts)}. Kept: {', '.join(roles) or 'none'}"
    )


def _fault_kinds(findings: pd.DataFrame) -> pd.Series[str]:
    """Return the remarks without their details, for the videos that have one."""
    return findings["remark"][findings["remark"] != ""].str.replace(r"(?s):.*", "", regex=True)


def _without_path(remark: str, path: str) -> str:
    """Shorten a remark for a caption, which already names the file."""
    if f": {path}:" in remark:
        return remark.replace(f": {path}:", ":", 1)
    return re.sub(rf"(?<= ){re.escape(path)}(?![^ :,])", "the file", remark, count=1)


class _Previews:
    def __init__(self) -> None:
        self._strip = cache(lambda path: encoded(film_strip(Path(path), PREVIEW_SIZE)))
        self._num_bytes = 0

    def figures(self, videos: pd.DataFrame) -> list[Figure]:
        """Return the videos' rows with a `film`, as many as the page has room for."""
        figures = []
        for row in reported(videos.to_dict("records"), "Making previews"):
            if self._num_bytes > MAX_BYTES:
                break
            film = self._strip(row["path"]) if Path(row["path"]).exists() else ""
            figures.append({**{str(key): cell for key, cell in row.items()}, "film": film})
            self._num_bytes += len(film) + len(row["video"].encode())
        return figures

    def sections(self, groups: Iterable[tuple[Any, pd.DataFrame]], count: int) -> list[Figure]:
        return [
            {"name": name, "size": len(videos), "figures": self.figures(videos.head(count))}
            for name, videos in groups
        ]


def render(findings: pd.DataFrame, by: str | None, is_table: bool) -> bytes:
    previews, folders = _Previews(), findings["video"].map(posixpath.dirname).replace("", ".")
    names = findings["video"].map(SharedPaths(findings["video"]).name)
    videos = findings.assign(
        name=names,
        folder=folders.map(SharedPaths(folders).name),
        remark=[*map(_without_path, findings["remark"], findings["video"], strict=True)],
        is_still=findings["remark"].isin(STILL_REMARKS),
        is_copy=findings["duplicate_of"] != "",
        group_size=findings.groupby("original")["video"].transform("size"),
    )
    distinct = videos[~videos["is_copy"] & videos["cluster"].notna()]
    copies = videos[videos["group_size"] > 1]
    copies = copies.sort_values(["group_size", "is_copy"], ascending=[False, True])
    groups = [*copies.groupby("original", sort=False)]
    parts = [
        (whole, pd.concat([videos[videos["video"] == whole], members]))
        for whole, members in islice(videos[videos["part_of"] != ""].groupby("part_of"), NUM_GROUPS)
    ]
    clusters = [*distinct.sort_values(["is_still", "distance"]).groupby("cluster")]
    moving = distinct[~distinct["is_still"]]  # The others are shown as faults.
    landmarks = distinct[distinct["is_landmark"].astype(bool)]
    content = {
        "title": TITLE,
        "summary": summarise(findings),
        "by": by,
        "is_table": is_table,
        "shape": f"{PREVIEW_SIZE[1]} / {PREVIEW_SIZE[0]}",
        "totals": {"groups": len(groups), "clusters": len(clusters), "points": len(distinct)},
        "outliers": previews.figures(moving.nlargest(NUM_OUTLIERS, "outlier_score")),
        "median_score": moving["outlier_score"].median(),
        "faults": previews.sections(videos.groupby(_fault_kinds(videos)), NUM_FAULTS),
        "clusters": previews.sections(clusters[:NUM_CLUSTERS], NUM_MEMBERS),
        "groups": previews.sections(groups[:NUM_GROUPS], NUM_MEMBERS),
        "parts": previews.sections(parts, NUM_MEMBERS),
        "num_wholes": len({*videos["part_of"]} - {""}),
        "points": previews.figures(landmarks.sample(frac=1, random_state=SEED)),
        "folders": landmarks["folder"].value_counts().index.tolist(),
    }
    return rendered(Path(__file__).with_suffix(".html"), content).encode()

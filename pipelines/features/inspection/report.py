"""The files that `motion inspect` writes: a self-contained page, and a CSV table."""

import posixpath
import re
from collections.abc import Iterable
from functools import cache
from pathlib import Path
from typing import Any

import pandas as pd

from pipelines.features.inspection.findings import COLUMNS, STILL_REMARKS
from pipelines.features.inspection.geometry import SEED
from pipelines.features.reports.clips import encoded, rendered
from pipelines.features.reports.short_paths import SharedPaths
from pipelines.io.csv_rows import csv_bytes
from pipelines.io.errors import plural
from pipelines.io.progress import reported
from pipelines.io.written_files import check_replaceable, write_files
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
    check_replaceable(page.with_suffix(".csv"), f"{','.join(COLUMNS)}\n".encode())


def write_outputs(page: Path, findings: pd.DataFrame, by: str | None, is_table: bool) -> None:
    cells = findings[[*COLUMNS]].astype(str).where(findings.notna(), "")
    for column in ("video", "duplicate_of"):
        cells[column] = [path and path_cell(path) for path in cells[column]]
    rows = (dict(zip(COLUMNS, row, strict=True)) for row in cells.to_numpy())
    html = _render(findings, by, is_table)
    contents = {page.with_suffix(".csv"): csv_bytes(COLUMNS, rows), page: html}
    check_outputs(page)  # Hours may have passed since the first check.
    write_files(contents)


def summarise(findings: pd.DataFrame) -> str:
    num_copies, kinds = (findings["duplicate_of"] != "").sum(), _fault_kinds(findings)
    counts = [
        plural(findings["cluster"].nunique(), "cluster"),
        f"{num_copies} {'copy' if num_copies == 1 else 'copies'}",
        *(f"{count} {kind}" for kind, count in kinds.value_counts().items()),
    ]
    return f"{plural(len(findings), 'video')}: {', '.join(counts)}"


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


def _render(findings: pd.DataFrame, by: str | None, is_table: bool) -> bytes:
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
        "points": previews.figures(landmarks.sample(frac=1, random_state=SEED)),
        "folders": landmarks["folder"].value_counts().index.tolist(),
    }
    return rendered(Path(__file__).with_suffix(".html"), content).encode()

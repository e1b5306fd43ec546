"""Nearest-neighbour search over video embeddings, and its report."""

import bisect
import logging
import math
from collections.abc import Iterable, Sequence
from functools import cache, partial
from itertools import compress
from pathlib import Path
from typing import NamedTuple

import numpy as np
import pandas as pd

from pipelines.features.embedding.table_store import Batch, FeatureTable, as_text, vectors_of
from pipelines.features.encoders.encoder import Embedding
from pipelines.features.encoders.encoder_names import is_published_encoder
from pipelines.features.reports.clips import encoded, rendered
from pipelines.features.reports.short_paths import SharedPaths
from pipelines.io.arrays import FloatArray
from pipelines.io.csv_rows import beginning_of, has_columns
from pipelines.io.errors import ConfigError, listed
from pipelines.io.parquet import read_columns
from pipelines.io.written_files import has_signature
from pipelines.models.encoder_files import family
from pipelines.models.hub import XCLIP
from pipelines.video.film_strip import film_strip
from pipelines.video.video_paths import locator
from pipelines.video.video_versions import Version, is_replaced

TITLE = "Similar videos"
PREVIEW_SIZE = (120, 160)  # height, width in px
HIT_COLUMNS = ("query", "rank")

log = logging.getLogger(__name__)


class Match(NamedTuple):
    """A query, or a retrieved video or segment with its cosine similarity to the query."""

    video: str  # A path, or the words of a query by text.
    start: float | None
    end: float | None
    predicted: str = ""  # A classifier's class.
    similarity: float = 1.0

    @property
    def caption(self) -> str:
        interval = "" if self.start is None else f", {self.start:g} to {self.end:g} s"
        return f"{as_text(self.video)}{interval}" + (
            f" ({self.predicted})" if self.predicted else ""
        )


class Ranking(NamedTuple):
    query: Match
    hits: list[Match]  # The most similar first.


class Results(NamedTuple):
    rankings: Sequence[Ranking]
    by: str | None = None
    are_texts: bool = False
    notes: Sequence[str] = ()  # Warnings, which the report repeats.
    left_out: Sequence[str] = ()  # Paths that only the notes have.


def search(
    queries: Sequence[Embedding],
    tables: Sequence[FeatureTable],
    num: int,
    by: str | None = None,
    are_texts: bool = False,
) -> Results:
    """Return the `num` most similar rows for each query, reading the tables batch by batch.

    The query's own file is left out, and so are videos that have changed since they were embedded.
    With `by`, only that half of the vectors counts. With `are_texts`, the queries are no files.
    """
    rankings = [
        Ranking(Match(query.video, None, None, query.class_cells().get("predicted", "")), [])
        for query in queries
    ]
    half_of = partial(tables[0].description.half_of, half=by)
    query_vectors = half_of(np.stack([query.embedding for query in queries]))
    collector = _HitCollector(num, are_texts)
    for table in tables:
        for batch in table.batches(["embedding", "predicted"]):
            cells = batch.drop_columns("embedding")
            similarities = query_vectors @ half_of(vectors_of(batch, table.path)).T
            for ranking, scores in zip(rankings, similarities, strict=True):
                collector.add(ranking, cells, scores)
    notes = []
    for ranking in compress(rankings, ~query_vectors.any(axis=1)):
        ranking.hits.clear()
        notes.append(f"{ranking.query.video} has no hits by motion, since nothing moves in it")
    if replaced := [path for (path, _), is_changed in collector.is_changed.items() if is_changed]:
        names = listed(replaced, 5)
        notes.append(f"Left out videos that have changed: {names}. Run motion embed again")
    for note in notes:
        log.warning("%s", note)
    return Results(rankings, by, are_texts, notes, replaced)


def is_text_model(model: str) -> bool:
    return is_published_encoder(model) and family(model) == "xclip"


def check_text_model(table: FeatureTable) -> None:
    """Refuse a table whose model can't embed a text, and name the command for a fitting one."""
    if is_text_model(model := table.description.name):
        return
    every = table.request_values().get("every_seconds")
    options = f" --every {every:g}s" if every else ""
    raise ConfigError(
        f"{table.path}: expected X-CLIP for --text, found {model or 'another model'}. If that is a "
        "folder with X-CLIP, give its present path as MODEL. Otherwise run "
        f"`motion embed {XCLIP} VIDEOS{options} -o xclip.parquet`, and search that table"
    )


class _HitCollector:
    """Keeps the best `num` rows. Only the videos of rows that get that far are checked."""

    def __init__(self, num: int, are_texts: bool) -> None:
        self._num, self._are_texts, self._locate = num, are_texts, locator()
        self.is_changed: dict[tuple[str, Version], bool] = {}
        self._added: set[object] = set()  # Several tables may have the same row.

    def add(self, ranking: Ranking, cells: Batch, scores: FloatArray) -> None:
        query, hits = ranking
        query_location = None if self._are_texts else self._locate(as_text(query.video))
        for index in np.argsort(-scores, kind="stable").tolist():
            if len(hits) == self._num and scores[index] <= hits[-1].similarity:
                return
            (row,) = cells.slice(index, 1).to_pylist()
            video, version = row["video"], Version(row["digest"], row["status"])
            if (video, version) not in self.is_changed:
                self.is_changed[video, version] = is_replaced(video, version)
            key = id(ranking), self._locate(video), row["start"], row["end"]
            if (
                not self.is_changed[video, version]
                and key[1] != query_location
                and key not in self._added
            ):
                self._added.add(key)
                hit = Match(video, *key[2:], row["predicted"] or "", float(scores[index]))
                bisect.insort(hits, hit, key=lambda hit: -hit.similarity)
                del hits[self._num :]


def hit_table(rankings: Iterable[Ranking]) -> pd.DataFrame:
    """Tabulate the hits. Only those of a classifier's table have the column `predicted`."""
    rows = [
        (as_text(query.video), rank, *hit)
        for query, hits in rankings
        for rank, hit in enumerate(hits, start=1)
    ]
    table = pd.DataFrame(rows, columns=[*HIT_COLUMNS, *Match._fields])
    table = table.astype({"start": float, "end": float})
    return table if table["predicted"].any() else table.drop(columns="predicted")


def is_hit_table(path: Path) -> bool:
    if path.suffix == ".csv":
        return has_columns(beginning_of(path), HIT_COLUMNS)
    return {*HIT_COLUMNS} <= {*read_columns(path)}


def is_search_page(path: Path) -> bool:
    return has_signature(path, f"<title>{TITLE}</title>".encode())


def search_page(results: Results) -> str:
    """Render a self-contained report with animated previews of each query and its neighbours."""
    preview = cache(film_strip)  # Queries share neighbours.
    videos = [match.video for query, hits in results.rankings for match in (query, *hits)]
    paths = SharedPaths([*videos, *results.left_out])

    def figure(video: Match, heading: str) -> tuple[str | None, str, str]:
        if results.are_texts and heading == "query":
            return None, heading, video.video
        strip = preview(Path(video.video), PREVIEW_SIZE, video.start or 0.0, video.end or math.inf)
        return encoded(strip), heading, video._replace(video=paths.name(video.video)).caption

    rows = [
        [figure(query, "query"), *(figure(hit, f"{hit.similarity:.3f}") for hit in hits)]
        for query, hits in results.rankings
    ]
    content = {
        "title": TITLE,
        "rows": rows,
        "by": results.by,
        "notes": [as_text(paths.rewrite(note)) for note in results.notes],
        "shape": f"{PREVIEW_SIZE[1]} / {PREVIEW_SIZE[0]}",
    }
    return rendered(Path(__file__).with_suffix(".html"), content)

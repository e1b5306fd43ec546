"""Nearest-neighbour search over video embeddings, and its report."""

import heapq
import logging
import math
from collections.abc import Iterable, Sequence
from functools import cache
from pathlib import Path
from typing import NamedTuple

import numpy as np

from pipelines.features.encoder import Embedding
from pipelines.features.reports.clips import encoded, rendered
from pipelines.features.table_store import FeatureTable
from pipelines.io.errors import listed
from pipelines.io.system import absolute
from pipelines.io.written_files import has_signature
from pipelines.video.film_strip import film_strip

TITLE = "Similar videos"
PREVIEW_SIZE = (120, 160)  # height, width in px

log = logging.getLogger(__name__)


class Match(NamedTuple):
    """A query, or a retrieved video or segment with its cosine similarity to the query."""

    video: str
    start: float | None
    end: float | None
    predicted: str = ""  # A classifier's class.
    similarity: float = 1.0

    @property
    def caption(self) -> str:
        interval = "" if self.start is None else f", {self.start:g} to {self.end:g} s"
        return f"{self.video}{interval}" + (f" ({self.predicted})" if self.predicted else "")


class Ranking(NamedTuple):
    query: Match
    hits: list[Match]  # The most similar first.


def search(queries: Sequence[Embedding], tables: Sequence[FeatureTable], num: int) -> list[Ranking]:
    """Return the `num` most similar rows for each query, excluding those of the query's file."""
    rankings = [
        Ranking(Match(query.video, None, None, query.class_cells().get("predicted", "")), [])
        for query in queries
    ]
    query_vectors = np.stack([query.embedding for query in queries])
    for table in tables:
        if replaced := table.replaced_videos():
            log.warning(
                f"{table.path}: left out videos that have changed: {listed(replaced, 5)}. Run "
                "motion embed again"
            )
        for batch in table.batches():
            rows = [*batch.rows()]
            for ranking, similarities in zip(
                rankings, query_vectors @ batch.vectors.T, strict=True
            ):
                excluded = {*map(absolute, [ranking.query.video, *replaced])}
                candidates = (
                    Match(row.video, row.start, row.end, getattr(row, "predicted", ""), similarity)
                    for row, similarity in zip(rows, similarities.tolist(), strict=True)
                    if absolute(row.video) not in excluded
                )
                hits = [*ranking.hits, *candidates]
                ranking.hits[:] = heapq.nlargest(num, hits, key=lambda hit: hit.similarity)
    return rankings


def is_search_page(path: Path) -> bool:
    return has_signature(path, f"<title>{TITLE}</title>".encode())


def search_page(rankings: Iterable[Ranking]) -> str:
    """Render a self-contained report with animated previews of each query and its neighbours."""
    preview = cache(film_strip)  # Queries share neighbours.

    def figure(video: Match, heading: str) -> tuple[str, str, str]:
        strip = preview(Path(video.video), PREVIEW_SIZE, video.start or 0.0, video.end or math.inf)
        return encoded(strip), heading, video.caption

    rows = [
        [figure(query, "query"), *(figure(hit, f"{hit.similarity:.3f}") for hit in hits)]
        for query, hits in rankings
    ]
    content = {"title": TITLE, "rows": rows, "shape": f"{PREVIEW_SIZE[1]} / {PREVIEW_SIZE[0]}"}
    return rendered(Path(__file__).with_suffix(".html"), content)

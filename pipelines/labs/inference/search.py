"""Nearest-neighbour search over video embeddings, and its report."""

import math
from collections import defaultdict
from collections.abc import Iterable, Sequence
from functools import cache
from pathlib import Path
from typing import NamedTuple

import numpy as np

from pipelines.features.reports.clips import encoded, rendered
from pipelines.io.system import absolute
from pipelines.io.written_files import has_signature
from pipelines.labs.inference.model import Prediction
from pipelines.video.film_strip import film_strip

TITLE = "Similar videos"
PREVIEW_SIZE = (120, 160)  # height, width in px


class Neighbour(NamedTuple):
    """A retrieved video and the cosine similarity of its embedding to the query."""

    video: Prediction
    similarity: float


class Index:
    def __init__(self, videos: Sequence[Prediction]) -> None:
        self._videos = videos
        self._embeddings = np.array([video.embedding for video in videos])
        self._rows_by_path = defaultdict[str, list[int]](list)
        for row, video in enumerate(videos):
            self._rows_by_path[absolute(video.video)].append(row)

    def nearest(self, query: Prediction, num: int) -> list[Neighbour]:
        """Return the `num` most similar videos, best first, excluding the query itself."""
        if not self._videos:
            return []
        similarity = self._embeddings @ query.embedding
        own_rows = self._rows_by_path.get(absolute(query.video), [])
        ranking = np.argsort(-similarity, kind="stable")
        best = ranking[~np.isin(ranking, own_rows)][:num].tolist()
        return [Neighbour(self._videos[row], float(similarity[row])) for row in best]


def caption(video: Prediction) -> str:
    interval = "" if video.start is None else f", {video.start:g} to {video.end:g} s"
    if not video.predicted:  # A pretrained network has no classes.
        return f"{video.video}{interval}"
    return f"{video.video}{interval} ({video.answer or video.remark})"


def is_search_page(path: Path) -> bool:
    return has_signature(path, f"<title>{TITLE}</title>".encode())


def search_page(matches: Iterable[tuple[Prediction, Sequence[Neighbour]]]) -> str:
    """Render a self-contained report with animated previews of each query and its neighbours."""
    preview = cache(film_strip)  # Queries share neighbours.

    def figure(video: Prediction, heading: str) -> tuple[str, str, str]:
        strip = preview(Path(video.video), PREVIEW_SIZE, video.start or 0.0, video.end or math.inf)
        return encoded(strip), heading, caption(video)

    rows = [
        [figure(query, "query"), *(figure(hit.video, f"{hit.similarity:.3f}") for hit in hits)]
        for query, hits in matches
    ]
    content = {"title": TITLE, "rows": rows, "shape": f"{PREVIEW_SIZE[1]} / {PREVIEW_SIZE[0]}"}
    return rendered(Path(__file__).with_suffix(".html"), content)

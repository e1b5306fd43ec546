"""Which videos look like another, and a page that shows them moving."""

import base64
import html
import math
import os
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import NamedTuple

import numpy as np

from pipelines.inference.model import Prediction
from pipelines.video.film_strip import NUM_FRAMES, film_strip

PICTURE_SIZE = (120, 160)  # height, width in px

STYLE = f"""
body {{ font-family: system-ui, sans-serif; margin: 2em; color: #222; }}
section {{ display: flex; flex-wrap: wrap; gap: 1em; margin: 2em 0; }}
figure {{ margin: 0; width: {PICTURE_SIZE[1]}px; font-size: 80%; overflow-wrap: anywhere; }}
figure:first-child {{ border-right: 3px solid #888; padding-right: 1em; }}
div {{ height: {PICTURE_SIZE[0]}px; overflow: hidden; background: #ddd; }}
img {{ animation: play 1.8s steps({NUM_FRAMES}) infinite; }}
@keyframes play {{ to {{ transform: translateX(-100%); }} }}
"""


class Neighbour(NamedTuple):
    """A video and how much it looks like a query: the cosine of their embeddings, 1 for equal."""

    video: Prediction
    similarity: float


def nearest(query: Prediction, indexed: Sequence[Prediction], num: int) -> list[Neighbour]:
    """The known videos that look most like a query, the nearest first; not the query itself."""
    own_path = os.path.abspath(query.video)  # noqa: PTH100 - without ..
    candidates = [video for video in indexed if os.path.abspath(video.video) != own_path]  # noqa: PTH100
    if not candidates:
        return []
    similarity = np.stack([video.embedding for video in candidates]) @ query.embedding
    best = np.argsort(-similarity, kind="stable")[:num].tolist()
    return [Neighbour(candidates[place], float(similarity[place])) for place in best]


def caption(video: Prediction) -> str:
    """Path, place in a recording, and class of a video."""
    place = "" if video.start is None else f", {video.start:g} to {video.end:g} s"
    return f"{video.video}{place} ({video.answer or video.remark})"


def search_page(matches: Iterable[tuple[Prediction, Sequence[Neighbour]]]) -> str:
    """A page that needs no other file: each query, then what was found, as moving pictures."""
    sections = [
        f"<section>{_figure(query, 'looked for')}"
        f"{''.join(_figure(hit.video, f'{hit.similarity:.3f}') for hit in neighbours)}</section>"
        for query, neighbours in matches
    ]
    return (
        '<!DOCTYPE html>\n<html lang="en"><head><meta charset="utf-8"><title>Similar videos</title>'
        f"<style>{STYLE}</style></head>\n<body><h1>Similar videos</h1>\n"
        "<p>On the left what was looked for, then what looks most like it; 1 is the same.</p>\n"
        f"{chr(10).join(sections)}\n</body></html>\n"
    )


def _figure(video: Prediction, heading: str) -> str:
    strip = film_strip(Path(video.video), PICTURE_SIZE, video.start or 0.0, video.end or math.inf)
    source = f"data:image/webp;base64,{base64.b64encode(strip).decode()}"
    film = f'<img src="{source}" alt="">' if strip else "cannot be read any more"
    text = f"<b>{heading}</b> {html.escape(caption(video))}"
    return f"<figure><div>{film}</div><figcaption>{text}</figcaption></figure>"

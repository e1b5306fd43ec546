"""Command: show test videos next to their nearest training videos in feature space.

This is the qualitative counterpart of MotionFit's section 4.5 and Table 7.
"""

from collections.abc import Mapping, Sequence
from pathlib import Path

import numpy as np
import pandas as pd

from pipelines.io.command import Files, log, run
from pipelines.papers.evaluation.prediction_store import read_retrieved
from pipelines.papers.figures import plotting
from pipelines.papers.figures.chosen_videos import check_tested
from pipelines.video.frame_store import FrameStore

NUM_QUERIES = 4
NUM_NEIGHBOURS = 5

RESULTS_VERSION = 3


class DrawRetrieval(plotting.FigureArguments, kw_only=True):
    index: Files
    frames: Files
    retrieved: Path
    videos: tuple[str, ...] = ()  # ids of the queries to show; by default see `select_queries`


def main(args: DrawRetrieval) -> None:
    frames = FrameStore(args.frames)
    retrieved = read_retrieved(args.retrieved)
    if args.videos:
        queries = chosen_queries(retrieved, args.videos)
    else:
        queries = select_queries(retrieved, NUM_QUERIES)
    num_neighbours = min(NUM_NEIGHBOURS, *map(len, retrieved["neighbours"]))
    shown = {*queries["video_id"]}.union(*(ids[:num_neighbours] for ids in queries["neighbours"]))
    pictures = {video_id: plotting.middle_frame(frames, video_id) for video_id in sorted(shown)}
    columns = ["query", *(f"rank {rank + 1}" for rank in range(num_neighbours))]
    title = f"{args.title}\nnearest training videos, with their class and distance"
    figure = plotting.draw_grid(retrieval_rows(queries, pictures, num_neighbours), columns, title)
    plotting.write_figure(figure, args)
    log.info("%s: %d of %d queries", args.png, len(queries), len(retrieved))


def chosen_queries(retrieved: pd.DataFrame, video_ids: Sequence[str]) -> pd.DataFrame:
    """Return one query per video, in the given order; for clip retrieval, its middle clip."""
    positions = retrieved.groupby("video_id").indices
    check_tested("figures.retrieval.videos", video_ids, positions)
    by_video = [positions[video_id] for video_id in video_ids]
    return retrieved.iloc[[clips[len(clips) // 2] for clips in by_video]]


def select_queries(retrieved: pd.DataFrame, num_queries: int) -> pd.DataFrame:
    """Select up to `num_queries` queries: half with a correct nearest neighbour, half without."""
    nearest = [labels[0] for labels in retrieved["neighbour_labels"]]
    is_correct = np.array(nearest, dtype=object) == retrieved["label"].to_numpy()
    parts = [retrieved[is_correct], retrieved[~is_correct]]
    return pd.concat(
        [part.iloc[plotting.spaced(part["video_id"].tolist(), num_queries // 2)] for part in parts]
    )


def retrieval_rows(
    queries: pd.DataFrame, pictures: Mapping[str, plotting.ImageArray], num_neighbours: int
) -> list[plotting.GridRow]:
    """Build an image row per query: the query, then its neighbours, captioned correct or wrong."""
    rows = []
    for query in queries.to_dict("records"):
        shown = [query["video_id"], *query["neighbours"][:num_neighbours]]
        verdicts = [
            "correct" if label == query["label"] else "wrong" for label in query["neighbour_labels"]
        ]
        neighbours = zip(verdicts, query["neighbour_labels"], query["distances"], strict=True)
        captions = [
            f"{label}\n{verdict}, {distance:.3f}" for verdict, label, distance in neighbours
        ]
        rows.append(
            plotting.GridRow(
                query["video_id"].rpartition("/")[2],
                [pictures[video_id] for video_id in shown],
                [str(query["label"]), *captions[:num_neighbours]],
            )
        )
    return rows


if __name__ == "__main__":
    run(main, DrawRetrieval)

"""Command: show test videos next to their nearest training videos in feature space.

This is the qualitative counterpart of MotionFit's section 4.5 and Table 7.
"""

from collections.abc import Mapping
from pathlib import Path

import numpy as np
import pandas as pd

from pipelines.evaluation.prediction_store import read_retrieved
from pipelines.figures import plotting
from pipelines.io.command import Files, log, run
from pipelines.video.frame_store import FrameStore

NUM_QUERIES = 8
NUM_NEIGHBOURS = 5


class DrawRetrieval(plotting.FigureArguments, kw_only=True):
    index: Files
    frames: Files
    retrieved: Path


def main(args: DrawRetrieval) -> None:
    """Draw up to NUM_QUERIES queries, half with a correct nearest neighbour and half without."""
    frames = FrameStore(args.frames)
    retrieved = read_retrieved(args.retrieved)
    queries = select_queries(retrieved, NUM_QUERIES)
    num_neighbours = min(NUM_NEIGHBOURS, *map(len, retrieved["neighbours"]))
    shown = {*queries["video_id"], *(v for neighbours in queries["neighbours"] for v in neighbours)}
    pictures = {video_id: plotting.middle_frame(frames, video_id) for video_id in sorted(shown)}
    columns = ["query", *(f"rank {rank + 1}" for rank in range(num_neighbours))]
    figure = plotting.draw_grid(
        retrieval_rows(queries, pictures, num_neighbours), columns, args.title
    )
    plotting.write_figure(figure, args)
    log.info("%s: %d of %d queries", args.png, len(queries), len(retrieved))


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
    """Build one row per query: its frame, then its neighbours', captioned correct or wrong."""
    rows = []
    for query in queries.to_dict("records"):
        shown = [query["video_id"], *query["neighbours"][:num_neighbours]]
        verdicts = [
            "correct" if label == query["label"] else "wrong" for label in query["neighbour_labels"]
        ]
        neighbours = zip(verdicts, query["neighbour_labels"], query["distances"], strict=True)
        captions = [
            f"{verdict}: {label}\ndistance {distance:.3f}"
            for verdict, label, distance in neighbours
        ]
        rows.append(
            plotting.GridRow(
                f"nearest\n{verdicts[0]}",
                [pictures[video_id] for video_id in shown],
                [str(query["label"]), *captions[:num_neighbours]],
            )
        )
    return rows


if __name__ == "__main__":
    run(main, DrawRetrieval)

"""An encoder without decoding, for tests of the outputs. A video is a text file `SEED ROWS`."""

from pathlib import Path

import numpy as np

from pipelines.features.embedding.embed_videos import Request, embed_into
from pipelines.features.embedding.feature_folder import FeatureFolder
from pipelines.features.embedding.growing_table import GrowingTable
from pipelines.features.encoders.encoder import Embedding, Encoder, Unusable
from pipelines.features.encoders.encoder_description import Description
from pipelines.io.arrays import unit
from pipelines.io.errors import UnreadableVideoError
from pipelines.video.video_paths import list_videos


def write_video(path, seed, num_rows=1):
    Path(path).parent.mkdir(parents=True, exist_ok=True)
    Path(path).write_text(f"{seed} {num_rows}")


def num_rows_of(path, every=1):
    content = Path(path).read_text().split()
    return int(content[1]) if every and len(content) == 2 else 1


def vectors_of(path, every=None):
    rng = np.random.default_rng(int(Path(path).read_text().split()[0]))
    return np.stack([*map(unit, rng.normal(size=(num_rows_of(path, every), 4)))])


class MadeUpEncoder(Encoder):
    """It lists the rows that it computes, and calls `before_row` before each."""

    description = Description("made_up", "1")
    encode = encode_window = None

    def __init__(self, before_row=lambda: None):
        self.before_row, self.computed = before_row, []

    def results(self, videos, every=None, shown=None, num_threads=None, num_known=None):
        for video in videos:
            try:
                vectors = vectors_of(video, every)
            except ValueError, OSError:
                yield Unusable(video, UnreadableVideoError("unreadable", video))
                continue
            for index in range((num_known or {}).get(video, 0), len(vectors)):
                self.before_row()
                self.computed.append((video, index))
                times = {"start": index * every, "end": (index + 1) * every} if every else {}
                yield Embedding(video, vectors[index], **times)


def embed(paths, out, every=None, encoder=None, shown=None):
    """Do what `motion embed` does; return the computed rows."""
    encoder, paths = encoder or MadeUpEncoder(), paths.split()
    request, videos = Request(encoder, every, shown), list_videos(paths)
    if not out.endswith(".parquet"):
        embed_into(folder := FeatureFolder(Path(out), request, videos, paths), videos)
        folder.remove_replaced()
        return encoder.computed
    with GrowingTable(Path(out), request) as table:
        embed_into(table, videos)
        table.merge()
    return encoder.computed

"""Arrays on disk: features of clips or of parts of videos, and what is computed once."""

import json
import zipfile
import zlib
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass
from itertools import chain
from pathlib import Path
from typing import Annotated, Any

import numpy as np
import safetensors.numpy
from numpy.typing import NDArray

from pipelines.io import hdf5
from pipelines.io.arrays import Arrays
from pipelines.io.atomic import atomic_path
from pipelines.io.errors import PipelineError

ARTIFACT = "features"
VERSION = 1
RULE = "extract_features"

# A chunk has 1 MB at 512 features, so a read touches few chunks and a checksum covers little.
_CHUNK_ROWS = 512


class FeaturesLayout(hdf5.VideoRowsLayout):
    """Rows of features for each video. What a row is depends on the folder in `results/`.

    - `clustering/features/`: a densely sampled clip, as the global average pool of the backbone,
      not normalised.
    - `descriptors/`: one of 24 equal parts of the video's time, with optical flow and edges of what
      moves in 12 x 16 parts of the picture (`pipelines.features.motion_volume`). 24 more rows
      hold the same for the part of the picture with most motion, cut out and enlarged
      (`pipelines.features.motion_crop`). Motion is measured in frames 60 px high. A project that
      has motion from frames of 120 px, or without that part, keeps making it that way until you
      delete the folder, so that all of it can be compared.
    - `encoders/`: what a published encoder sees in one of up to 8 x 4 x 4 parts of time, height and
      width, as float16 (`pipelines.features.frozen_encoder`).
    - `looks/`: the same in one of 4 x 4 x 4 parts, from four frames, as float16
      (`pipelines.features.appearance`).
    - `recordings/`: a fifth of a second, with its motion by direction in the whole picture and
      around the place of most motion, as float16 (`pipelines.features.motion_windows`).
    - `matches/`: one way to compare motion, with a column for each video in the file's order
      (`pipelines.classifiers.motion_match`). Four rows leave out mirror images, the next four
      include them, and eight more compare the moving parts.
    """

    first_frame: Annotated[np.int64, "rows"]  # First stored frame of a clip; ascending in a video.
    last_frame: Annotated[np.int64, "rows"]  # Last stored frame of the clip.
    features: Annotated[np.float32 | np.float16, "rows, features"]  # The features.


@dataclass(frozen=True)
class VideoFeatures:
    """Clips of one video in temporal order, or units of several clips."""

    video_id: str
    first_frame: NDArray[np.int64]  # (T,), inclusive
    last_frame: NDArray[np.int64]  # (T,), inclusive
    features: NDArray[np.floating]  # (T, D)


def write_features(
    path: Path,
    videos: Iterable[VideoFeatures],
    num_features: int | None,
    stamp: Mapping[str, str],
    kind: type[np.floating] = np.float32,
) -> None:
    """Write one shard, video by video as they come.

    Without videos the shard is empty. `kind` is that of the stored numbers; where the number of
    features is None, the first video has as many as all.
    """
    first = next(videos := iter(videos), None)
    videos = chain([first] if first else [], videos)
    if num_features is None:
        num_features = first.features.shape[1] if first else 0
    with hdf5.create(path, ARTIFACT, VERSION, stamp) as target:
        features = hdf5.create_rows(target, "features", (num_features,), kind, _CHUNK_ROWS)
        first_frame = hdf5.create_rows(target, "first_frame", (), np.int64, _CHUNK_ROWS)
        last_frame = hdf5.create_rows(target, "last_frame", (), np.int64, _CHUNK_ROWS)
        counts: dict[str, int] = {}
        for video in videos:
            if not np.isfinite(video.features).all():
                raise PipelineError(
                    f"{video.video_id}: features are not finite; the model that made them has "
                    "diverged, train it again"
                )
            hdf5.append_rows(features, video.features)
            hdf5.append_rows(first_frame, video.first_frame)
            hdf5.append_rows(last_frame, video.last_frame)
            counts[video.video_id] = len(video.features)
        hdf5.write_video_rows(target, counts)


def read_features(*paths: Path) -> Iterator[VideoFeatures]:
    """Read shards video by video, in file order."""
    for path in paths:
        with hdf5.open_checked(path, ARTIFACT, VERSION, RULE) as source:
            # An open dataset caches the chunk that it read last.
            columns = [source[name] for name in ("first_frame", "last_frame", "features")]
            for video_id, rows in hdf5.read_video_rows(source).items():
                yield VideoFeatures(video_id, *(column[rows] for column in columns))


DAMAGED = (ValueError, KeyError, EOFError, zipfile.BadZipFile, zlib.error)


def kept_arrays(path: Path, compute: Callable[[], Arrays]) -> Arrays:
    """Arrays of a file; where it is not there or damaged they are computed, and written."""
    try:
        with path.open("rb") as file, np.load(file, allow_pickle=False) as archive:
            return {name: archive[name] for name in archive.files}
    except (FileNotFoundError, *DAMAGED):
        arrays = compute()
    # This is `np.savez_compressed` at zlib's fastest level.
    with (
        atomic_path(path) as partial,
        zipfile.ZipFile(partial, "w", zipfile.ZIP_DEFLATED, compresslevel=1) as archive,
    ):
        for name, array in arrays.items():
            with archive.open(f"{name}.npy", "w", force_zip64=True) as member:
                np.save(member, array, allow_pickle=False)
    return arrays


def packed(arrays: Mapping[str, NDArray[Any]], about: Mapping[str, str]) -> bytes:
    """A safetensors file of arrays and some text about them; equal ones give equal bytes.

    The library writes the texts in an order of chance, so the header is written again: its length
    in 8 bytes, then JSON that ends with blanks to a multiple of 8 bytes.
    """
    content = safetensors.numpy.save(dict(arrays), dict(about))
    end = 8 + int.from_bytes(content[:8], "little")
    header = json.loads(content[8:end])
    header["__metadata__"] = dict(sorted(about.items()))
    text = json.dumps(header, separators=(",", ":")).encode()
    text += b" " * (-len(text) % 8)
    return len(text).to_bytes(8, "little") + text + content[end:]

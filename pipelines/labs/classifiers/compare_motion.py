"""Command: precompute the pairwise motion similarities of videos, for reuse across runs."""

from collections.abc import Sequence

import numpy as np

from pipelines.features.descriptors.motion_grid import SHAPE, in_parts
from pipelines.io.arrays import FloatArray
from pipelines.io.command import Arguments, Files, Output, run
from pipelines.io.features_store import (
    CACHES,
    VideoFeatures,
    cached_arrays,
    read_features,
    write_features,
)
from pipelines.io.file_identity import digest_of
from pipelines.io.progress import Progress
from pipelines.labs.classifiers import motion_match

# Similarities do not depend on labels, so relabelling reuses this cache.
CACHE = CACHES["compare_motion"]


class CompareMotion(Arguments):
    features: Files
    out: Output


def main(args: CompareMotion) -> None:
    """Write each video's similarities to all videos, one row per similarity measure."""
    volumes = {
        video.video_id: video.features.reshape(-1, *SHAPE)
        for video in read_features(*args.features)
    }
    stamp = args.stamp()
    digests = {name: digest_of(volume.tobytes()) for name, volume in volumes.items()}
    names = sorted(volumes, key=digests.__getitem__)
    key = digest_of("".join(digests[name] for name in names).encode())
    cached = cached_arrays(
        CACHE / stamp["code"] / f"{key}.npz",
        lambda: {"matches": all_matches([volumes[name] for name in names])},
    )
    matches = cached["matches"].astype(np.float32)
    rows = np.arange(len(matches))
    columns = (VideoFeatures(name, rows, rows, matches[:, n]) for n, name in enumerate(names))
    write_features(args.out, columns, len(names), stamp)


def all_matches(videos: Sequence[FloatArray]) -> FloatArray:
    """Return 4 cross-correlations of V videos, without and with mirroring; shape (8, V, V).

    If the videos have a motion crop, 8 matrices for the crop follow the 8 for the full frame.
    """
    if not videos:
        return np.empty((0, 0, 0), np.float32)
    views, per_view = motion_match.by_view(videos), []
    with Progress("compare motion", len(views) * len(videos), "videos") as progress:
        for volumes in views:
            parts = np.concatenate([in_parts(volume[None])[0] for volume in volumes])
            references, chunks = (
                motion_match.references_of(parts, motion_match.mixture(volumes)),
                [],
            )
            for start in range(0, len(volumes), motion_match.CHUNK):
                matches = motion_match.both_matches(
                    volumes[start : start + motion_match.CHUNK], references
                )
                chunks.append(matches.reshape(-1, *matches.shape[2:]))
                progress.advance(matches.shape[2])
            per_view.append(np.concatenate(chunks, axis=1))
    return np.concatenate(per_view)


if __name__ == "__main__":
    run(main, CompareMotion)

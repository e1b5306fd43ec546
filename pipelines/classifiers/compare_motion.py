"""Command: how well the motion of videos matches, in all pairs, for all trainings on them."""

from collections.abc import Sequence
from pathlib import Path

import numpy as np

from pipelines.classifiers import motion_match
from pipelines.features.motion_grid import SHAPE
from pipelines.io.arrays import FloatArray
from pipelines.io.atomic import digest_of
from pipelines.io.command import Arguments, Files, Output, run
from pipelines.io.features_store import VideoFeatures, kept_arrays, read_features, write_features
from pipelines.io.progress import Progress

# The matches are kept here, so that new labels for the same videos cost nothing.
KEPT = Path("scratch/matches")


class CompareMotion(Arguments):
    features: Files
    out: Output


def main(args: CompareMotion) -> None:
    """Write a row for each comparison of a video, with a column for each of the videos."""
    volumes = {
        video.video_id: video.features.reshape(-1, *SHAPE)
        for video in read_features(*args.features)
    }
    marks = args.stamp()
    digests = {name: digest_of(volume.tobytes()) for name, volume in volumes.items()}
    names = sorted(volumes, key=digests.__getitem__)
    key = digest_of("".join(digests[name] for name in names).encode())
    kept = kept_arrays(
        KEPT / marks["code"] / f"{key}.npz",
        lambda: {"matches": all_matches([volumes[name] for name in names])},
    )
    matches = kept["matches"].astype(np.float32)
    rows = np.arange(len(matches))
    columns = (VideoFeatures(name, rows, rows, matches[:, n]) for n, name in enumerate(names))
    write_features(args.out, columns, len(names), marks)


def all_matches(videos: Sequence[FloatArray]) -> FloatArray:
    """All comparisons without mirror images, then with them, (2 (C - 1), V, V).

    Of videos whose moving part is described, too, those of the whole picture come first.
    """
    if not videos:
        return np.empty((0, 0, 0), np.float32)
    views, every = motion_match.by_view(videos), []
    with Progress("compare motion", len(views) * len(videos), "videos") as progress:
        for volumes in views:
            parts = np.concatenate([motion_match.in_parts(volume[None])[0] for volume in volumes])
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
            every.append(np.concatenate(chunks, axis=1))
    return np.concatenate(every)


if __name__ == "__main__":
    run(main, CompareMotion)

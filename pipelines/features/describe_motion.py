"""Command: the motion volumes of one shard's videos."""

from pathlib import Path

import numpy as np
from numpy.typing import NDArray

from pipelines.features.motion_crop import read_both
from pipelines.features.motion_grid import MOTION, SHAPE
from pipelines.features.motion_volume import are_few_frames, read_motion
from pipelines.io.command import run
from pipelines.settings.values import LEGACY_MOTION_HEIGHT
from pipelines.video.probed_files import ProbedFile, read_probed
from pipelines.video.shards import VideoArguments, write_shard_features

# Volumes are kept here, in a folder for each version of the code and each size of frames.
KEPT = Path("scratch/motion")
# Each part of time has so many numbers.
NUM_FEATURES = int(np.prod(SHAPE[1:]))


class DescribeMotion(VideoArguments):
    ids: frozenset[str]
    motion_height: int = LEGACY_MOTION_HEIGHT  # Motion is found in frames this many px high.
    moving_part: bool = False  # If set, the part with most motion is described, too.
    threads: int = 1  # Each thread describes one video at a time.


def main(args: DescribeMotion) -> None:
    """Describe every video; record those that cannot be used, and those without motion."""
    marks = args.stamp()

    def read(path: Path) -> NDArray[np.float32]:
        volume = read_both(path) if args.moving_part else read_motion(path, args.motion_height)
        return volume.reshape(-1, NUM_FEATURES)

    videos = [video for video in read_probed(args.videos) if video.video_id in args.ids]
    kept = KEPT / marks["code"] / f"{args.motion_height}{'-part' if args.moving_part else ''}"
    write_shard_features(
        args, videos, read, NUM_FEATURES, kept, marks, np.float32, args.threads, _remark
    )


def _remark(video: ProbedFile, volume: NDArray[np.floating]) -> str:
    """Why motion says nothing of a video, if so."""
    if not volume.reshape(-1, *SHAPE)[..., MOTION].any():
        return "nothing moves"
    is_short = are_few_frames(video.fps, video.duration_seconds)
    return f"only {video.num_frames} frames" if is_short else ""


if __name__ == "__main__":
    run(main, DescribeMotion)

"""Command: extract the motion volumes of one shard's videos."""

from pathlib import Path

import numpy as np
from numpy.typing import NDArray

from pipelines.features.descriptors.motion_crop import read_both
from pipelines.features.descriptors.motion_grid import MOTION, SHAPE
from pipelines.features.descriptors.motion_volume import are_few_frames, read_motion
from pipelines.io.command import run
from pipelines.io.features_store import CACHES
from pipelines.settings.values import MOTION_HEIGHT
from pipelines.video.probed_files import ProbedFile, read_probed
from pipelines.video.shards import VideoArguments, write_shard_features

# Feature cache, with one folder per results version and frame size.
CACHE = CACHES["describe_motion"]
# Features per time bin.
NUM_FEATURES = int(np.prod(SHAPE[1:]))


class DescribeMotion(VideoArguments):
    ids: frozenset[str]
    motion_height: int = MOTION_HEIGHT  # Frame height for optical flow, in px.
    moving_part: bool = False  # Also extract the volume of the motion crop.
    threads: int = 1  # Number of videos processed in parallel.


def main(args: DescribeMotion) -> None:
    stamp = args.stamp()

    def read(path: Path) -> NDArray[np.float32]:
        volume = read_both(path) if args.moving_part else read_motion(path, args.motion_height)
        return volume.reshape(-1, NUM_FEATURES)

    videos = [video for video in read_probed(args.videos) if video.video_id in args.ids]
    cache = CACHE / stamp["code"] / f"{args.motion_height}{'-part' if args.moving_part else ''}"
    write_shard_features(
        args, videos, read, NUM_FEATURES, cache, stamp, np.float32, args.threads, _remark
    )


def _remark(video: ProbedFile, volume: NDArray[np.floating]) -> str:
    """Return the reason why a video's motion features are uninformative, or ""."""
    if not volume.reshape(-1, *SHAPE)[..., MOTION].any():
        return "nothing moves"
    is_short = are_few_frames(video.fps, video.duration_seconds)
    return f"only {video.num_frames} frames" if is_short else ""


if __name__ == "__main__":
    run(main, DescribeMotion)

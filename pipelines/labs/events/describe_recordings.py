"""Command: compute per-step motion features for one shard of recordings.

Legacy (0.2): no other job reads the output, but it is a documented result.
"""

from pathlib import Path

import numpy as np
from numpy.typing import NDArray

from pipelines.io.command import run
from pipelines.io.features_store import CACHES
from pipelines.labs.datasets.recordings import Recording, in_seconds
from pipelines.labs.features.motion_windows import NUM_SUMMARY
from pipelines.labs.features.step_features import read_step_features
from pipelines.labs.features.step_settings import StepSettings
from pipelines.video.probed_files import read_list, read_probed
from pipelines.video.shards import VideoArguments, write_shard_features

# Feature cache, with a folder per code version.
KEPT = CACHES["describe_recordings"]


class DescribeRecordings(VideoArguments):
    recordings: Path  # list of `Recording`, to validate event times before the slow part
    threads: int = 1  # per recording


def main(args: DescribeRecordings) -> None:
    marks = args.stamp()

    def read(path: Path) -> NDArray[np.float16]:
        blocks = read_step_features(path, StepSettings(), num_threads=args.threads)
        return np.concatenate([block["motion"][0] for block in blocks])

    videos = read_probed(args.videos)
    files = {video.path: video for video in videos}
    for recording in read_list(args.recordings, Recording):
        if file := files.get(recording.path):
            in_seconds(recording, file.duration_seconds, args.root / recording.path)
    write_shard_features(args, videos, read, NUM_SUMMARY, KEPT / marks["code"], marks)


if __name__ == "__main__":
    run(main, DescribeRecordings)

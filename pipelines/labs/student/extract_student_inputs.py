"""Command: store the outputs of the student's fixed layers for a shard's videos."""

import json
from pathlib import Path

from msgspec.structs import replace
from torch import from_numpy

from pipelines.io.command import Output, run
from pipelines.io.errors import ConfigError
from pipelines.io.features_store import CACHES
from pipelines.io.file_identity import sampled_digest
from pipelines.labs.inference.student_member import NUM_PAIRS, read_pairs
from pipelines.labs.student.network import appearance_features, motion_maps
from pipelines.models.image_network import ImageNetwork
from pipelines.video.probed_files import read_probed
from pipelines.video.shards import Features, VideoArguments, write_shard_features

# Training samples from three times as many frame pairs as testing, which takes every third one.
NUM_STORED_PAIRS = 3 * NUM_PAIRS
TESTED_PAIRS = slice(1, None, 3)


class ExtractStudentInputs(VideoArguments, kw_only=True):
    network: Path  # Output of `fetch_image_network`.
    side_px: int
    timed_pairs: bool = False
    ids: Path | None = None  # JSON list of the videos to process; by default, all.
    appearance: Output  # Pooled features of the image network; `out` has the motion maps.


def main(args: ExtractStudentInputs) -> None:
    network = ImageNetwork(args.network)
    if not network.is_convolutional(args.side_px):
        raise ConfigError(
            f"image_teacher.network: the student needs a CNN, found {network.name}; remove that key"
        )

    def motion(path: Path) -> Features:
        pairs = read_pairs(path, args.timed_pairs, NUM_STORED_PAIRS)
        return motion_maps(from_numpy(pairs)).flatten(1).half().numpy()

    def appearance(path: Path) -> Features:
        pairs = read_pairs(path, args.timed_pairs)
        return appearance_features(network, args.side_px, from_numpy(pairs)).numpy()

    videos, stamp = read_probed(args.videos), args.stamp()
    if args.ids:
        wanted = set(json.loads(args.ids.read_bytes()))
        videos = [video for video in videos if video.video_id in wanted]
    suffix = "-timed" if args.timed_pairs else ""
    for out, read, name in (
        (args.out, motion, "motion"),
        (args.appearance, appearance, f"{sampled_digest(args.network)}-{args.side_px}"),
    ):
        cache = CACHES["extract_student_inputs"] / f"{stamp['code']}-{name}{suffix}"
        write_shard_features(replace(args, out=out), videos, read, None, cache, stamp)


if __name__ == "__main__":
    run(main, ExtractStudentInputs)

"""Command: what a published encoder sees in one shard's videos."""

from pathlib import Path

from pipelines.classifiers.frozen_encoder import FrozenEncoder
from pipelines.io.atomic import digest_of
from pipelines.io.command import run
from pipelines.models.device import device
from pipelines.models.encoder_files import own_weights
from pipelines.settings.sections import canonical
from pipelines.video.probed_files import read_probed
from pipelines.video.shards import VideoArguments, write_shard_features

# Features are kept here, in a folder for each encoder and version of the code.
KEPT = Path("scratch/encoded")


class EncodeVideos(VideoArguments):
    encoder: str  # This is a folder, or a name on huggingface.co.


def main(args: EncodeVideos) -> None:
    encoder = FrozenEncoder(args.encoder, device())
    marks = args.stamp()
    made_by = canonical([marks["code"], args.encoder, own_weights(args.encoder)])
    kept = KEPT / digest_of(made_by.encode())[:16]
    write_shard_features(args, read_probed(args.videos), encoder.encode_file, None, kept, marks)


if __name__ == "__main__":
    run(main, EncodeVideos)

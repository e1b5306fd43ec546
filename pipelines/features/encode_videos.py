"""Command: what a published encoder sees in one shard's videos."""

from pathlib import Path

from pipelines.features.frozen_encoder import FrozenEncoder
from pipelines.io.atomic import digest_of
from pipelines.io.command import run
from pipelines.models.device import device
from pipelines.models.encoder_files import EncoderInput, own_weights
from pipelines.settings.sections import canonical
from pipelines.video.probed_files import read_probed
from pipelines.video.shards import VideoArguments, write_shard_features

# Features are kept here, in a folder for each encoder and version of the code.
KEPT = Path("scratch/encoded")


class EncodeVideos(VideoArguments):
    encoder: str  # This is a folder, or a name on huggingface.co.
    encoder_frames: int | None = None  # None means the publisher's.
    encoder_px: int | None = None


def main(args: EncodeVideos) -> None:
    shown = EncoderInput(args.encoder_frames, args.encoder_px)
    encoder = FrozenEncoder(args.encoder, device(), shown)
    marks = args.stamp()
    sizes = shown.settings().items()
    made_by = canonical([marks["code"], args.encoder, own_weights(args.encoder), *sizes])
    kept = KEPT / digest_of(made_by.encode())[:16]
    write_shard_features(args, read_probed(args.videos), encoder.encode_file, None, kept, marks)


if __name__ == "__main__":
    run(main, EncodeVideos)

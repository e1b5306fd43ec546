"""Command: extract a frozen encoder's features of one shard's videos."""

from pipelines.features.encoders.frozen_encoder import FrozenEncoder
from pipelines.io.command import run
from pipelines.io.features_store import CACHES
from pipelines.io.file_identity import digest_of
from pipelines.models.device import device
from pipelines.models.encoder_files import EncoderInput, local_digests
from pipelines.settings.sections import canonical
from pipelines.video.probed_files import read_probed
from pipelines.video.shards import VideoArguments, write_shard_features

# Feature cache, with one folder per encoder and results version.
CACHE = CACHES["encode_videos"]


class EncodeVideos(VideoArguments):
    encoder: str  # Local folder, or name on huggingface.co.
    encoder_frames: int | None = None  # Input frames; None for the encoder's default.
    encoder_px: int | None = None


def main(args: EncodeVideos) -> None:
    input_size = EncoderInput(args.encoder_frames, args.encoder_px)
    encoder = FrozenEncoder(args.encoder, device(), input_size)
    stamp = args.stamp()
    sizes = input_size.settings().items()
    cache_key = canonical([stamp["code"], args.encoder, local_digests(args.encoder), *sizes])
    cache = CACHE / digest_of(cache_key.encode())[:16]
    write_shard_features(args, read_probed(args.videos), encoder.encode_file, None, cache, stamp)


if __name__ == "__main__":
    run(main, EncodeVideos)

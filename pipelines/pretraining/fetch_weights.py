"""Command: download RAFT's and published encoders' weights into their libraries' caches."""

from pathlib import Path

from pipelines.flow.raft import published_checkpoint
from pipelines.io.command import Arguments, run
from pipelines.models.encoder_files import folder_or_name, read_processor
from pipelines.models.published_encoder import load_encoder


class FetchWeights(Arguments):
    raft_variants: tuple[str, ...] = ()
    encoders: tuple[str, ...] = ()  # Names on huggingface.co.


def main(args: FetchWeights) -> None:
    for encoder in args.encoders:
        if not Path(folder_or_name(encoder)).is_dir():
            read_processor(encoder)
            load_encoder(encoder)  # Only transformers knows which files have the weights.
    for variant in args.raft_variants:
        published_checkpoint(variant)


if __name__ == "__main__":
    run(main, FetchWeights)

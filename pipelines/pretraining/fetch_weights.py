"""Command: download RAFT's and published encoders' weights into their libraries' caches."""

from pathlib import Path

from pipelines.flow.raft import published_checkpoint
from pipelines.io.atomic import write_text
from pipelines.io.command import Arguments, Output, run
from pipelines.models.encoder_files import folder_or_name, read_processor
from pipelines.models.published_encoder import load_encoder


class FetchWeights(Arguments):
    name: str  # An encoder's OWNER/NAME on huggingface.co, or raft-VARIANT.
    out: Output  # Empty flag file.


def main(args: FetchWeights) -> None:
    if "/" not in args.name:
        published_checkpoint(args.name.removeprefix("raft-"))
    elif not Path(folder_or_name(args.name)).is_dir():
        read_processor(args.name)
        load_encoder(args.name)  # Only transformers knows which files have the weights.
    write_text(args.out, "")


if __name__ == "__main__":
    run(main, FetchWeights)

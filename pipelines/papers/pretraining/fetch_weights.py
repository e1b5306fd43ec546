"""Command: download RAFT's and published encoders' weights into their libraries' caches."""

from pathlib import Path
from typing import Literal

from pipelines.features.encoders.builtin import Builtin
from pipelines.features.encoders.encoder_names import BUILTIN
from pipelines.io.atomic import write_text
from pipelines.io.command import Arguments, Output, run
from pipelines.io.errors import ConfigError
from pipelines.models.encoder_files import folder_or_name, read_processor


class FetchWeights(Arguments):
    name: str  # An encoder's OWNER/NAME on huggingface.co, or raft-VARIANT.
    out: Output  # Empty file that marks the job as done.
    need: Literal["required", "optional"] = "required"  # If optional, the download may fail.


def main(args: FetchWeights) -> None:
    try:
        _fetch(args.name)
    except ConfigError:
        if args.need == "required":
            raise
    write_text(args.out, "")


def _fetch(name: str) -> None:
    """Import PyTorch only for the weights that need it, which those of `builtin` don't."""
    if name == BUILTIN:
        Builtin()
    elif "/" not in name:
        from pipelines.features.flow.raft import published_checkpoint

        published_checkpoint(name.removeprefix("raft-"))
    elif not Path(folder_or_name(name)).is_dir():
        from pipelines.models.published_encoder import load_encoder

        read_processor(name)
        load_encoder(name)  # Only transformers knows which files have the weights.


if __name__ == "__main__":
    run(main, FetchWeights)

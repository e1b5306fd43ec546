"""Command: download the DINOv2 encoder for appearance features, and store it in float16 or int8."""

from pathlib import Path
from typing import Any

import numpy as np
import safetensors.numpy
from numpy.typing import NDArray
from safetensors import SafetensorError
from tqdm import tqdm

from pipelines.io.atomic import write_bytes
from pipelines.io.command import Arguments, Output, run
from pipelines.io.errors import ConfigError, ContractError
from pipelines.io.progress import Progress
from pipelines.models.dinov2_int8 import quantise
from pipelines.models.encoder_files import licence, read_config, unavailable
from pipelines.models.hub import fetched, size_to_fetch
from pipelines.settings.values import LooksPrecision

WEIGHTS = "model.safetensors"
# The mask token is only used in pretraining, so it is not stored.
UNUSED = "embeddings.mask_token"
ADVICE = 'To train on motion alone, set `looks: ""` in the preset'


class FetchEncoder(Arguments):
    encoder: str  # Local folder of a DINOv2, or its name on huggingface.co.
    out: Output  # Weights, as .safetensors.
    looks_precision: LooksPrecision = "float32"  # Precision at inference.


def main(args: FetchEncoder) -> None:
    try:
        config = read_config(args.encoder)
    except ConfigError as error:
        raise ConfigError(f"{error}. {ADVICE}") from error
    if config["model_type"] != "dinov2" or config.get("use_swiglu_ffn"):
        raise ConfigError(
            f"looks: expected a DINOv2 such as facebook/dinov2-small, found {args.encoder} of type "
            f"{config['model_type']}"
        )
    try:
        path = download_weights(args.encoder)
    except OSError as error:
        raise ConfigError(f"{unavailable(args.encoder, error)}. {ADVICE}") from error
    metadata = {
        "encoder": args.encoder,
        "licence": licence(args.encoder),
        "num_heads": str(config["num_attention_heads"]),
    }
    tensors = read_weights(path, args.looks_precision)
    write_bytes(args.out, safetensors.numpy.save(tensors, {**args.stamp(), **metadata}))


def read_weights(path: Path, precision: LooksPrecision) -> dict[str, NDArray[Any]]:
    """Read published DINOv2 weights as float16, and quantise them for the precision int8."""
    try:
        weights = safetensors.numpy.load_file(path)
    except SafetensorError as error:
        raise ContractError(f"{path} is damaged ({error}); fetch it again") from error
    tensors = {name: array.astype(np.float16) for name, array in weights.items() if name != UNUSED}
    return quantise(tensors) if precision == "int8" else tensors


def download_weights(encoder: str) -> Path:
    """Return the file of an encoder's weights, or raise an OSError."""
    size = size_to_fetch(encoder, WEIGHTS)
    if not size:
        return fetched(encoder, WEIGHTS)
    with Progress(f"download {encoder}", round(size / 1e6), "MB") as progress:

        class Bar(tqdm):  # type: ignore[misc]
            """Forward tqdm updates to `progress`. The hub may create two bars for one file."""

            def __init__(self, *args: Any, **kwargs: Any) -> None:  # noqa: ANN401 - tqdm's
                super().__init__(*args, **{**kwargs, "disable": True})
                self.bytes = 0

            def update(self, n: float = 1) -> None:
                self.bytes += int(n)
                progress.reach(round(self.bytes / 1e6))

        return fetched(encoder, WEIGHTS, Bar)


if __name__ == "__main__":
    run(main, FetchEncoder)

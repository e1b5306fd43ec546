"""Command: download an image classifier of the library timm, and store it as one file."""

import json

import safetensors.numpy
from safetensors import SafetensorError

from pipelines.io.atomic import write_bytes
from pipelines.io.command import Arguments, Output, run
from pipelines.io.errors import ConfigError
from pipelines.io.features_store import packed
from pipelines.models.hub import fetched, size_to_fetch, split_revision

CONFIG, WEIGHTS = "config.json", "model.safetensors"


class FetchImageNetwork(Arguments):
    network: str  # Name on huggingface.co, or a local folder.
    out: Output  # Weights as .safetensors, with the content of config.json in its metadata.


def main(args: FetchImageNetwork) -> None:
    try:
        # Fail fast: the hub's client retries for half a minute when it is offline.
        size_to_fetch(args.network, WEIGHTS)
        config = json.loads(fetched(args.network, CONFIG).read_bytes())
        weights = safetensors.numpy.load_file(fetched(args.network, WEIGHTS))
    except (OSError, ValueError, SafetensorError) as error:
        raise unavailable(args.network, error) from error
    if not all(map(config.get, ("architecture", "num_classes", "pretrained_cfg"))):
        raise unavailable(args.network, f"the {CONFIG} of another kind of model")
    metadata = {"network": args.network, "timm_config": json.dumps(config)}
    write_bytes(args.out, packed(weights, args.stamp() | metadata))


def unavailable(network: str, cause: object) -> ConfigError:
    repository, revision = split_revision(network)
    return ConfigError(
        f"Can't get the image network {network}: expected a classifier of timm with {CONFIG} and "
        f"{WEIGHTS}, found {cause}. If huggingface.co can't be reached, fetch it elsewhere (hf "
        f"download {repository} --revision {revision} --local-dir FOLDER) and write in "
        "config.yaml: `set: {image_teacher.network: FOLDER}`"
    )


if __name__ == "__main__":
    run(main, FetchImageNetwork)

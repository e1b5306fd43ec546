"""`pipelines.load_model`: load any encoder or classifier, and import only what it needs."""

from pathlib import Path
from typing import Any

from pipelines.features.encoders.encoder import Encoder
from pipelines.features.encoders.encoder_names import (
    is_builtin,
    is_published_encoder,
    network_without_test,
)
from pipelines.io.system import slashed


def load_model(
    path: str | Path, device: str | None = None, backbone: str | None = None
) -> Encoder[Any]:
    """Load a trained `Model`, or an `Encoder` that only embeds.

    Args:
        path: A model folder, or a `model.pt` that is still in the project that trained it. These
            have no classes, and only embed: "builtin", the folder that `motion pretrain` wrote,
            and a published encoder such as "facebook/dinov2-small".
        device: "cpu" or "cuda". Defaults to a GPU if one is available, including Apple's (MPS).
        backbone: For a model with [your own backbone](own_code.md#a-backbone), its code as
            `FILE.py:NAME`. The name that the model records is never run.

    Raises:
        ConfigError: If there is no model at `path`.
        ContractError: If the model is damaged.
        PipelineError: If its format is newer than this package.

    Examples:
        >>> model = load_model("results/mine_model")  # doctest: +SKIP
        >>> model.predict("clip.mp4").probabilities  # doctest: +SKIP
        {'kick': 0.93, 'punch': 0.07}
        >>> load_model("builtin").embed(["a.mp4", "b.mp4"]).shape  # doctest: +SKIP
        (2, 3296)
    """
    name = slashed(path)
    if is_builtin(name):
        from pipelines.features.encoders.builtin import Builtin

        return Builtin()
    if network := network_without_test(Path(name)):
        from pipelines.features.encoders.network_encoder import load_network

        return load_network(name, network, device, backbone)
    if is_published_encoder(name):
        from pipelines.features.encoders.published_encoder import PublishedEncoder

        return PublishedEncoder(name, device)
    from pipelines.labs.inference.model_folder import read_model

    return read_model(path, device, backbone)

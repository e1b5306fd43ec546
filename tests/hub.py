"""The encoder of the default method in small, as if it had been downloaded before."""

import atexit
import json
import os
import shutil
import tempfile
from pathlib import Path

import numpy as np
from safetensors.numpy import save_file

from pipelines.models.hub import REVISIONS

SIZE, PATCH_PX = 24, 56


def use_small_encoder() -> None:
    """Let this process and those that it starts find it, and no other file of huggingface.co."""
    cache = Path(tempfile.mkdtemp(prefix="hub-"))
    atexit.register(shutil.rmtree, cache, ignore_errors=True)
    files = cache / "models--facebook--dinov2-small/snapshots" / REVISIONS["facebook/dinov2-small"]
    files.mkdir(parents=True)
    # Earlier releases ask for the branch.
    (files.parents[1] / "refs").mkdir()
    (files.parents[1] / "refs/main").write_text(files.name)
    config = {"model_type": "dinov2", "num_attention_heads": 2, "patch_size": PATCH_PX}
    (files / "config.json").write_text(json.dumps(config))
    save_file(random_weights(), files / "model.safetensors")
    # Tests of published weights look there.
    home = Path(os.environ.get("HF_HOME", "~/.cache/huggingface")).expanduser()
    os.environ.setdefault("USER_HF_HUB_CACHE", os.environ.get("HF_HUB_CACHE", str(home / "hub")))
    os.environ |= {"HF_HUB_CACHE": str(cache), "HF_HUB_OFFLINE": "1"}
    # Some machines set a timeout so large that connecting to the tests' mock hub overflows.
    os.environ.pop("HF_HUB_ETAG_TIMEOUT", None)


def random_weights(num_blocks: int = 1, size: int = SIZE) -> dict[str, np.ndarray]:
    rng, blocks = np.random.default_rng(0), [f"encoder.layer.{n}" for n in range(num_blocks)]
    layers = {"embeddings.patch_embeddings.projection": (size, 3, PATCH_PX, PATCH_PX)}
    for block in blocks:
        layers |= {
            f"{block}.attention.attention.query": (size, size),
            f"{block}.attention.attention.key": (size, size),
            f"{block}.attention.attention.value": (size, size),
            f"{block}.attention.output.dense": (size, size),
            f"{block}.mlp.fc1": (2 * size, size),
            f"{block}.mlp.fc2": (size, 2 * size),
        }
    weights = {
        "embeddings.cls_token": rng.normal(size=(1, 1, size)),
        "embeddings.position_embeddings": rng.normal(size=(1, 10, size)),
    }
    for name, shape in layers.items():
        weights[f"{name}.weight"] = rng.normal(size=shape) / np.sqrt(np.prod(shape[1:]))
        weights[f"{name}.bias"] = np.zeros(shape[0])
    for name in (*(f"{block}.norm{n}" for block in blocks for n in (1, 2)), "layernorm"):
        weights[f"{name}.weight"], weights[f"{name}.bias"] = np.ones(size), np.zeros(size)
    for name in (f"{block}.layer_scale{n}" for block in blocks for n in (1, 2)):
        weights[f"{name}.lambda1"] = np.ones(size)
    return {name: array.astype(np.float32) for name, array in weights.items()}

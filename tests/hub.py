"""The encoder of the default method in small, as if it had been downloaded before."""

import atexit
import json
import os
import shutil
import tempfile
from pathlib import Path

import numpy as np
from safetensors.numpy import save_file

SIZE, PATCH_PX = 24, 56


def use_small_encoder() -> None:
    """Let this process and those that it starts find it, and no other file of huggingface.co."""
    cache = Path(tempfile.mkdtemp(prefix="hub-"))
    atexit.register(shutil.rmtree, cache, ignore_errors=True)
    model = cache / "models--facebook--dinov2-small"
    files = model / "snapshots" / "small"
    files.mkdir(parents=True)
    (model / "refs").mkdir()
    (model / "refs/main").write_text("small")
    config = {"model_type": "dinov2", "num_attention_heads": 2, "patch_size": PATCH_PX}
    (files / "config.json").write_text(json.dumps(config))
    save_file(_weights(), files / "model.safetensors")
    # Tests of published weights look there.
    home = Path(os.environ.get("HF_HOME", "~/.cache/huggingface")).expanduser()
    os.environ.setdefault("USER_HF_HUB_CACHE", os.environ.get("HF_HUB_CACHE", str(home / "hub")))
    os.environ |= {"HF_HUB_CACHE": str(cache), "HF_HUB_OFFLINE": "1"}


def _weights() -> dict[str, np.ndarray]:
    """Random ones of one block."""
    rng = np.random.default_rng(0)
    layers = {
        "embeddings.patch_embeddings.projection": (SIZE, 3, PATCH_PX, PATCH_PX),
        "encoder.layer.0.attention.attention.query": (SIZE, SIZE),
        "encoder.layer.0.attention.attention.key": (SIZE, SIZE),
        "encoder.layer.0.attention.attention.value": (SIZE, SIZE),
        "encoder.layer.0.attention.output.dense": (SIZE, SIZE),
        "encoder.layer.0.mlp.fc1": (2 * SIZE, SIZE),
        "encoder.layer.0.mlp.fc2": (SIZE, 2 * SIZE),
    }
    found = {
        "embeddings.cls_token": rng.normal(size=(1, 1, SIZE)),
        "embeddings.position_embeddings": rng.normal(size=(1, 10, SIZE)),
    }
    for name, shape in layers.items():
        found[f"{name}.weight"] = rng.normal(size=shape) / np.sqrt(np.prod(shape[1:]))
        found[f"{name}.bias"] = np.zeros(shape[0])
    for name in ("encoder.layer.0.norm1", "encoder.layer.0.norm2", "layernorm"):
        found[f"{name}.weight"], found[f"{name}.bias"] = np.ones(SIZE), np.zeros(SIZE)
    for number in (1, 2):
        found[f"encoder.layer.0.layer_scale{number}.lambda1"] = np.ones(SIZE)
    return {name: array.astype(np.float32) for name, array in found.items()}

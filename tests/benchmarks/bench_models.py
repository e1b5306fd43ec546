"""The networks and their files."""

from functools import partial
from pathlib import Path

import torch
from torchvision.models.video import r2plus1d_18

from pipelines.models.heads import build_classifier
from pipelines.models.linear import FloatLinear, fastest_linear
from pipelines.models.weights import ModelMeta, load_stored_model, save_model
from tests.benchmarks.contest import Contest, benchmark, rate, timed

NUM_CLASSES = 101


@benchmark("R(2+1)D-18 forward", "clips/s", peer="torchvision r2plus1d_18", target=0.95)
def forward():
    # Smaller than the paper's 16 frames of 112 px, so that a repetition takes about a second.
    clips = torch.randn(2, 3, 8, 56, 56)
    ours = build_classifier("r2plus1d-18", 3, NUM_CLASSES, 0.0, 0).eval()
    peer = r2plus1d_18(num_classes=NUM_CLASSES).eval()
    forward = torch.inference_mode()(lambda model: model(clips))
    return Contest(*(rate(partial(forward, model), len(clips)) for model in (ours, peer)))


@benchmark("load a checked R(2+1)D-18 file", "s", peer="torch.load without a digest")
def loading():
    path, model = Path("model.pt"), build_classifier("r2plus1d-18", 3, NUM_CLASSES, 0.0, 0)
    save_model(path, ModelMeta("r2plus1d-18", "rgb", NUM_CLASSES), model.state_dict(), {})
    return Contest(
        timed(lambda: load_stored_model(path, "benchmark")),
        timed(lambda: torch.load(path, map_location="cpu", weights_only=True)),
    )


@benchmark("a linear layer of DINOv2", "tokens/s", peer="numpy in float32", target=1.0)
def linear_layer():
    tokens, weight, bias = (
        torch.randn(*size).numpy() for size in ((580, 384), (1536, 384), (1536,))
    )

    def many_times(layer):
        for _ in range(50):
            layer(tokens)

    layers = fastest_linear(weight, bias), FloatLinear(weight, bias)
    return Contest(*(rate(partial(many_times, layer), 50 * len(tokens)) for layer in layers))

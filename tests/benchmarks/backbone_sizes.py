"""Print a backbone's rows for `pipelines/runner/costs/measured_throughputs.csv`.

python -m tests.benchmarks.backbone_sizes NAMES >> pipelines/runner/costs/measured_throughputs.csv
"""

import sys
import time

import torch
from torch.utils.flop_counter import FlopCounterMode

from pipelines.models.backbones import Backbone, build_backbone
from pipelines.models.memory import Pass, peak_bytes


def giga_operations(network):
    """Return 10^9 operations of a forward pass for each megapixel of clips."""
    with FlopCounterMode(display=False) as counter:
        network.eval().to("meta")(torch.empty(1, 3, 16, 112, 112, device="meta"))
    return counter.get_total_flops() / 1e9 / (16 * 112**2 / 1e6)


def stage_rows(name, today):
    """Yield the operations of each stage; none for a transformer, whose stages aren't callable."""
    network = build_backbone(name, 3).eval().to("meta")
    if type(network).run_stages is not Backbone.run_stages:
        return
    features = torch.empty(1, 3, 16, 112, 112, device="meta")
    for stage in network.stage_names:
        with FlopCounterMode(display=False) as counter:
            features = network.stage(stage)(features)
        value = counter.get_total_flops() / 1e9 / (16 * 112**2 / 1e6)
        unit = "10^9 a MP of clips"
        yield f"operations of {stage},{name},any,{value:.4g},{unit},any,{today},the same\n"


def bytes_per_megapixel(network, kind):
    """Return the peak of activations on a GPU, to train, recompute or evaluate."""
    clips = torch.empty(256, 3, 16, 112, 112, device="meta")
    passes = [Pass(network.train(kind != "evaluate"), clips)]
    with torch.set_grad_enabled(kind != "evaluate"):
        peak = peak_bytes(passes, torch.device("cuda"), is_recomputed=kind == "recompute")
    return peak / (clips[:, 0].numel() / 1e6)


if __name__ == "__main__":
    today = time.strftime("%Y-%m-%d")
    for name in sys.argv[1:]:
        network = build_backbone(name, 3)
        size = sum(tensor.nbytes for tensor in network.state_dict().values())
        sys.stdout.write(
            f"model,{name},disk,{size},bytes a model,any,{today},size of its state\n"
            f"operations,{name},any,{giga_operations(network):.4g},10^9 a MP of clips,any,{today},"
            '"counted by PyTorch, forward, 1 clip of 16 x 112 x 112"\n'
        )
        sys.stdout.writelines(stage_rows(name, today))
        for kind in ("train", "recompute", "evaluate"):
            sys.stdout.write(
                f"{kind},{name},memory,{bytes_per_megapixel(network, kind):.4g},"
                f'bytes a MP of clips,any,{today},"meta device, 256 clips of 16 x 112 x 112"\n'
            )

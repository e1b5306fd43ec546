"""The stage between a loader and a network: upload a batch, then augment and normalise its clips.

Loader workers sample every random parameter, and send it with the raw clips. The stage therefore
never reads from the device, and its shapes are the same in every step.

Shapes: R clips per video, T frames per clip, K steps of colour jitter.
"""

import functools
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any

import numpy as np
import torch
from torch import Tensor

from pipelines.features.clips.colour import chained, draw_colours, recoloured
from pipelines.features.clips.transforms import flow_input, rgb_input
from pipelines.features.flow.extract_flow import UNITS_PER_PX
from pipelines.models.device import device
from pipelines.settings.clips import ClipConfig, ColourConfig

Item = dict[str, Any]
# Converts an uploaded batch, or a single item, to what a task or network takes.
Augment = Callable[[Item], Item]
# Id of the RNG stream of a recipe's colour jitter, which keeps it independent of the crop.
_COLOUR_STREAM = 3


def staged(batches: Iterable[Item], augment: Augment) -> Iterator[Item]:
    """Upload and augment each batch. On a GPU, the host waits for neither."""
    target = device()
    for batch in batches:
        yield augment(on_device(batch, target))


def on_device(batch: Mapping[str, Any], target: torch.device) -> Item:
    """Upload a batch's tensors; on CUDA, while the GPU still computes the previous step."""
    on_host = {
        name: value
        for name, value in batch.items()
        if isinstance(value, Tensor) and value.device.type != target.type
    }
    if target.type != "cuda" or not on_host:
        # An asynchronous copy to MPS may read its source after it was freed (pytorch#189690).
        return {**batch, **{name: value.to(target) for name, value in on_host.items()}}
    main, side = torch.cuda.current_stream(target), _upload_stream(target)
    with torch.cuda.stream(side):
        uploaded = {
            name: value.pin_memory().to(target, non_blocking=True)
            for name, value in on_host.items()
        }
    main.wait_stream(side)
    for value in uploaded.values():
        value.record_stream(main)
    return {**batch, **uploaded}


@functools.cache
def _upload_stream(target: torch.device) -> torch.cuda.Stream:
    return torch.cuda.Stream(target)  # type: ignore[no-untyped-call]


def normalise_clips(batch: Mapping[str, Any], config: ClipConfig) -> Item:
    """Convert raw clips to network input, after the colour jitter in the entry `colours` if any."""
    inputs = dict(batch)
    if (colours := inputs.pop("colours", None)) is not None:
        frames = batch["rgb"].flatten(0, -5).transpose(1, 2)
        clips = recoloured(frames, colours.flatten(0, -4), config.rgb_mean, config.rgb_std)
        inputs["rgb"] = clips.reshape(batch["rgb"].shape)
    elif "rgb" in batch and not batch["rgb"].is_floating_point():
        inputs["rgb"] = rgb_input(batch["rgb"], config)
    if "flow" in batch and not batch["flow"].is_floating_point():
        inputs["flow"] = flow_input(batch["flow"], UNITS_PER_PX * config.flow_scale_px)
    return inputs


def draw_clip_colours(
    of_clips: ColourConfig | None, of_recipe: ColourConfig | None, item: Item
) -> Item:
    """Sample the entry `colours` ``(R, 1, K, 2)`` of an item. Both jitters apply, in this order."""
    num_clips, jitters = len(item["rgb"]), []
    if of_clips:
        jitters.append(draw_colours(np.random.default_rng(item["seed"]), of_clips, num_clips))
    if of_recipe:
        rngs = clip_generators(item, _COLOUR_STREAM)
        jitters.append(np.concatenate([draw_colours(rng, of_recipe, 1) for rng in rngs]))
    if not jitters:
        return {}
    return {"colours": torch.from_numpy(functools.reduce(chained, jitters)[:, None])}


def clip_generators(item: Item, stream: int) -> list[np.random.Generator]:
    """Return an RNG for each of an item's clips. NumPy hashes seeds into independent streams."""
    seeds = range(item["seed"], item["seed"] + len(item["rgb"]))
    return [np.random.default_rng([seed, item["index"], stream]) for seed in seeds]

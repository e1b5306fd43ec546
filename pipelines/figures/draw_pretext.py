"""Command: where a network that was pretrained by MoSI looks, beside where something moves.

MoSI, Figures 1, 4 and 8: Grad-CAM of the last stage on real videos, no fine-tuning.
"""

import math
from pathlib import Path
from statistics import median
from typing import NamedTuple

import msgspec
import numpy as np
import torch

from pipelines.clips.clip_dataset import ViewDataset
from pipelines.data.select_source import read_source
from pipelines.figures import plotting
from pipelines.figures.draw_attention import grad_cam, middle_clip
from pipelines.flow.extract_flow import FlowStore
from pipelines.io.arrays import FloatArray
from pipelines.io.command import Files, log, run
from pipelines.io.errors import ConfigError
from pipelines.io.progress import counted
from pipelines.models.weights import load_classifier
from pipelines.pretraining.pretrain_mosi import label_pool
from pipelines.settings.clips import ClipConfig
from pipelines.training.clip_sources import open_clip_source
from pipelines.training.trainer import prepare
from pipelines.video.frame_store import FrameStore

# Looked at, and shown at either end of the order.
MOST_VIDEOS = 200
NUM_SHOWN = 4
# Where nothing moves farther than this, the flow is noise.
LEAST_MOTION_PX = 1.0


class DrawPretext(plotting.FigureArguments, kw_only=True):
    index: Files
    frames: Files
    flow: Files
    source: Path
    model: Path
    clips: ClipConfig
    granularity: int  # K of the recipe
    axes: str


class Look(NamedTuple):
    agreement: float  # with the flow's length, -1 to 1; NaN where nothing can be compared
    video_id: str
    picture: plotting.ImageArray  # middle frame of the clip, RGB (H, W, 3)
    heat: FloatArray  # mean over the clip, (H, W)
    magnitude: FloatArray  # of the flow, px per stored frame, (H, W)
    label: str  # pseudo motion that the network sees


def main(args: DrawPretext) -> None:
    """Draw the videos where heat and flow agree most and least."""
    device = prepare(0)
    source = open_clip_source(args.index)
    frames, flow = FrameStore(args.frames), FlowStore(args.flow)
    model, meta = load_classifier(args.model, "pretrain")
    speeds = label_pool(args.granularity, args.axes).tolist()
    if meta.num_classes != len(speeds):
        raise ConfigError(
            f"{args.model}: expected one output for each of {len(speeds)} pseudo motions, found "
            f"{meta.num_classes}; only networks of MoSI have them"
        )
    model.to(device)
    video_ids = source.usable(read_source(args.source))
    chosen = [video_ids[place] for place in plotting.spaced(video_ids, MOST_VIDEOS)]
    looks = []
    for video_id in counted(chosen, len(chosen), "Grad-CAM"):
        clip, picture = middle_clip(video_id, frames, args.clips)
        magnitude = flow_length(video_id, flow, args.clips)
        with torch.no_grad():
            output = model(clip.to(device)).argmax(1)
        heat = grad_cam(model, clip.to(device), output)[0].mean(0)
        label = speed_name(*speeds[int(output)])
        moves = magnitude.max() >= LEAST_MOTION_PX
        correlation = agreement(heat, magnitude) if moves else math.nan
        looks.append(Look(correlation, video_id, picture, heat, magnitude, label))
    rows = grid_rows(looks)
    if not rows:
        raise ConfigError(
            f"{args.source}: in none of {len(chosen)} videos the network looks somewhere and "
            f"something moves {LEAST_MOTION_PX:g} px a frame; expected videos with motion"
        )
    columns = ("middle frame", "Grad-CAM", "length of the flow")
    correlations = [look.agreement for look in looks if not math.isnan(look.agreement)]
    summary = f"median of {len(correlations)} videos: {median(correlations):+.2f}"
    title = f"{args.title}\ncorrelation, {summary}"
    figure = plotting.draw_grid(rows, columns, title)
    plotting.write_figure(figure, args, title)
    log.info("%s: %s; %d videos looked at", args.png, title, len(looks))


def flow_length(video_id: str, flow: FlowStore, config: ClipConfig) -> FloatArray:
    """Mean length of the flow in the clip of `middle_clip`, px per stored frame, (H, W).

    Flow beyond `flow_scale_px` is clipped, as a network sees it.
    """
    config = msgspec.structs.replace(config, standardise_flow=False)
    field = ViewDataset([video_id], None, flow, config, num_clips=1)[0]["flow"][0]
    lengths = torch.linalg.vector_norm(field, dim=0).mean(0)
    return (config.flow_scale_px * lengths).numpy()


def agreement(heat: FloatArray, magnitude: FloatArray) -> float:
    """Correlation over the picture of where a network looks and where something moves, -1 to 1.

    NaN where either is the same everywhere.
    """
    if np.ptp(heat) == 0 or np.ptp(magnitude) == 0:
        return math.nan
    return float(np.corrcoef(heat.ravel(), magnitude.ravel())[0, 1])


def speed_name(right: int, down: int) -> str:
    """What a label says of the picture's contents, which move against the window.

    >>> speed_name(2, 0), speed_name(0, -1), speed_name(0, 0)
    ('moves left, speed 2', 'moves down, speed 1', 'stands still')
    """
    if right:
        return f"moves {'left' if right > 0 else 'right'}, speed {abs(right)}"
    if down:
        return f"moves {'up' if down > 0 else 'down'}, speed {abs(down)}"
    return "stands still"


def grid_rows(looks: list[Look]) -> list[plotting.GridRow]:
    """The NUM_SHOWN videos of greatest and of least agreement, those without one left out."""
    ordered = sorted((look for look in looks if not math.isnan(look.agreement)), reverse=True)
    if len(ordered) > 2 * NUM_SHOWN:
        ordered = [*ordered[:NUM_SHOWN], *ordered[-NUM_SHOWN:]]
    return [
        plotting.GridRow(
            f"correlation\n{look.agreement:+.2f}",
            [
                look.picture,
                plotting.heat_over(look.picture, look.heat / max(look.heat.max(), 1e-12)),
                plotting.heat_over(look.picture, look.magnitude / look.magnitude.max()),
            ],
            [
                look.video_id.rpartition("/")[2],
                look.label,
                f"at most {look.magnitude.max():.1f} px a frame",
            ],
        )
        for look in ordered
    ]


if __name__ == "__main__":
    run(main, DrawPretext)

"""Command: compare a MoSI network's Grad-CAM maps with the optical flow magnitude.

Follows MoSI's Figures 1, 4 and 8: Grad-CAM of the last stage on real videos, without fine-tuning.
The baseline is the untrained network: even its maps can correlate with the flow, for example if
both peak in the centre.
"""

import math
from collections.abc import Iterable
from pathlib import Path
from statistics import median
from typing import NamedTuple

import msgspec
import numpy as np
import torch
from torch.optim.swa_utils import update_bn

from pipelines.features.clips.clip_dataset import ViewDataset
from pipelines.features.flow.extract_flow import FlowStore
from pipelines.io.arrays import FloatArray
from pipelines.io.command import Files, log, run
from pipelines.io.errors import ConfigError
from pipelines.io.progress import counted
from pipelines.models.backbones import NUM_CHANNELS
from pipelines.models.heads import Classifier, build_classifier
from pipelines.models.weights import ModelMeta, load_classifier
from pipelines.papers.figures import plotting
from pipelines.papers.figures.draw_attention import grad_cam, middle_clip
from pipelines.papers.pretraining.pretrain_mosi import label_pool
from pipelines.papers.training.clip_sources import open_clip_source
from pipelines.papers.training.trainer import prepare
from pipelines.settings.clips import ClipConfig
from pipelines.video.datasets.select_source import read_source
from pipelines.video.frame_store import FrameStore

# Number of videos to analyse, and to show with the highest and with the lowest correlation.
MAX_VIDEOS = 200
NUM_SHOWN = 4
# Flow whose maximum magnitude is below this is treated as noise.
MIN_MOTION_PX = 1.0
NUM_CALIBRATION_CLIPS = 8

RESULTS_VERSION = 3


class DrawPretext(plotting.FigureArguments, kw_only=True):
    index: Files
    frames: Files
    flow: Files
    source: Path
    model: Path
    clips: ClipConfig
    granularity: int  # MoSI's number of speeds per direction, K
    axes: str
    seed: int = 0  # Seed of the pretraining, which also initialises the baseline network.
    # The baseline's name in the figure. "untrained" may be wrong for a user's own backbone.
    baseline: str = "untrained"


class Saliency(NamedTuple):
    agreement: float  # Pearson correlation of Grad-CAM and flow magnitude; NaN if undefined
    video_id: str
    image: plotting.ImageArray  # Middle frame of the clip, RGB (H, W, 3).
    heat: FloatArray  # Grad-CAM averaged over the clip, (H, W).
    magnitude: FloatArray  # Flow magnitude in px per stored frame, (H, W).
    label: str  # Name of the MoSI class that the network predicts.
    untrained_agreement: float = math.nan
    untrained_heat: FloatArray | None = None


def main(args: DrawPretext) -> None:
    """Draw the videos with the highest and lowest correlation of Grad-CAM and flow."""
    device = prepare(0, "cpu")
    source = open_clip_source(args.index)
    frames, flow = FrameStore(args.frames), FlowStore(args.flow)
    model, meta = load_classifier(args.model, "pretrain")
    speeds = label_pool(args.granularity, args.axes).tolist()
    if meta.num_classes != len(speeds):
        raise ConfigError(
            f"{args.model}: expected one output for each of {len(speeds)} pseudo motions, found "
            f"{meta.num_classes}; use a network pretrained with MoSI"
        )
    model.to(device)
    video_ids = source.usable(read_source(args.source))
    sample = [video_ids[index] for index in plotting.spaced(video_ids, MAX_VIDEOS)]
    calibration_ids = [sample[index] for index in plotting.spaced(sample, NUM_CALIBRATION_CLIPS)]
    clips = [middle_clip(video_id, frames, args.clips)[0] for video_id in calibration_ids]
    untrained = untrained_network(meta, args.seed, torch.cat(clips).to(device))
    saliencies = []
    for video_id in counted(sample, len(sample), "Grad-CAM"):
        clip, image = middle_clip(video_id, frames, args.clips)
        magnitude = flow_magnitude(video_id, flow, args.clips)
        if magnitude.max() < MIN_MOTION_PX:
            continue
        output, heat = mean_grad_cam(model, clip.to(device))
        _, untrained_heat = mean_grad_cam(untrained, clip.to(device))
        trained = agreement(heat, magnitude), video_id, image, heat, magnitude
        baseline = agreement(untrained_heat, magnitude), untrained_heat
        saliencies.append(Saliency(*trained, speed_name(*speeds[output]), *baseline))
    rows = grid_rows(saliencies)
    if not rows:
        raise ConfigError(
            f"{args.source}: none of {len(sample)} videos has both a Grad-CAM response and "
            f"flow of at least {MIN_MOTION_PX:g} px per frame; expected videos with motion"
        )
    scored = [saliency for saliency in saliencies if not math.isnan(saliency.agreement)]
    title = (
        f"{args.title}, videos with the highest and lowest r\nmedian correlation r with the flow: "
        f"{median_text(saliency.agreement for saliency in scored)}; "
        f"{args.baseline} {median_text(saliency.untrained_agreement for saliency in scored)}"
    )
    columns = ("middle frame", "flow", "Grad-CAM", args.baseline)
    figure = plotting.draw_grid(rows, columns, title, rows_per_line=2, has_heat_maps=True)
    plotting.write_figure(figure, args, title)
    log.info("%s: %s; %d videos analysed", args.png, title, len(sample))


def untrained_network(meta: ModelMeta, seed: int, clips: torch.Tensor) -> Classifier:
    """Return a network with a seed's initial weights, and the batch norm statistics of `clips`.

    Even a training that learns nothing adapts these statistics, which changes the Grad-CAM maps.
    """
    model = build_classifier(meta.backbone, NUM_CHANNELS["rgb"], meta.num_classes, 0.0, seed)
    update_bn([clips], model.to(clips.device))
    return model.eval()


def mean_grad_cam(model: Classifier, clip: torch.Tensor) -> tuple[int, FloatArray]:
    """Return a network's predicted output, and its Grad-CAM averaged over the clip, (H, W)."""
    with torch.no_grad():
        output = model(clip).argmax(1)
    return int(output), grad_cam(model, clip, output)[0].mean(0)


def median_text(correlations: Iterable[float]) -> str:
    """Format the median of the correlations that are defined.

    >>> median_text([0.1, math.nan, 0.3]), median_text([math.nan])
    ('+0.20 (2 videos)', 'undefined')
    """
    defined = [value for value in correlations if not math.isnan(value)]
    if not defined:
        return "undefined"
    return f"{median(defined):+.2f} ({len(defined)} {'videos' if len(defined) > 1 else 'video'})"


def flow_magnitude(video_id: str, flow: FlowStore, config: ClipConfig) -> FloatArray:
    """Return the centre clip's mean flow magnitude (H, W), in px per stored frame.

    Flow is clipped to `flow_scale_px`, as for network input.
    """
    config = msgspec.structs.replace(config, standardise_flow=False)
    field = ViewDataset([video_id], None, flow, config, num_clips=1)[0]["flow"][0]
    lengths = torch.linalg.vector_norm(field, dim=0).mean(0)
    return (config.flow_scale_px * lengths).numpy()


def agreement(heat: FloatArray, magnitude: FloatArray) -> float:
    """Return the Pearson correlation of two maps, or NaN if either is constant."""
    if np.ptp(heat) == 0 or np.ptp(magnitude) == 0:
        return math.nan
    return float(np.corrcoef(heat.ravel(), magnitude.ravel())[0, 1])


def speed_name(right: int, down: int) -> str:
    """Describe a MoSI label as the motion of the image content, opposite to the crop window's.

    >>> speed_name(2, 0), speed_name(0, -1), speed_name(0, 0)
    ('moves left, speed 2', 'moves down, speed 1', 'stands still')
    """
    if right:
        return f"moves {'left' if right > 0 else 'right'}, speed {abs(right)}"
    if down:
        return f"moves {'up' if down > 0 else 'down'}, speed {abs(down)}"
    return "stands still"


def grid_rows(saliencies: list[Saliency]) -> list[plotting.GridRow]:
    """Build figure rows for the videos whose Grad-CAM correlates most and least with the flow."""
    ordered = sorted(
        (saliency for saliency in saliencies if not math.isnan(saliency.agreement)), reverse=True
    )
    if len(ordered) > 2 * NUM_SHOWN:
        ordered = [*ordered[:NUM_SHOWN], *ordered[-NUM_SHOWN:]]
    return [_grid_row(saliency) for saliency in ordered]


def _grid_row(saliency: Saliency) -> plotting.GridRow:
    maps = saliency.magnitude, saliency.heat, saliency.untrained_heat
    overlays = [
        None
        if heat is None
        else plotting.overlay_heat_map(saliency.image, heat / np.maximum(heat.max(), 1e-12))
        for heat in maps
    ]
    correlations = [
        "r undefined" if math.isnan(value) else f"r = {value:+.2f}"
        for value in (saliency.agreement, saliency.untrained_agreement)
    ]
    return plotting.GridRow(
        f"{saliency.video_id.rpartition('/')[2]}, predicted: {saliency.label}",
        [saliency.image, *overlays],
        ["", f"up to {saliency.magnitude.max():.1f} px per frame", *correlations],
    )


if __name__ == "__main__":
    run(main, DrawPretext)

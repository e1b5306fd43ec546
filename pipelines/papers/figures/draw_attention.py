"""Command: compare two networks' Grad-CAM maps on test videos, grouped by which one is correct.

Follows MoDist's Figure 3, which compares linear probes of MoDist and of its RGB-only baseline.
"""

from collections.abc import Sequence

import numpy as np
import pandas as pd
import torch
from captum.attr import LayerGradCam
from torch.nn import functional

from pipelines.features.clips.clip_dataset import ViewDataset
from pipelines.io.arrays import FloatArray
from pipelines.io.command import Files, log, run
from pipelines.io.errors import ContractError
from pipelines.models.heads import Classifier
from pipelines.models.weights import load_classifier
from pipelines.papers.evaluation.prediction_store import read_predictions
from pipelines.papers.figures import plotting
from pipelines.papers.figures.chosen_videos import check_tested
from pipelines.papers.training.trainer import prepare
from pipelines.settings.clips import ClipConfig
from pipelines.video.frame_store import FrameStore

# Shapes: N clips, C channels, T frames, H x W px.


def middle_clip(
    video_id: str, frames: FrameStore, config: ClipConfig
) -> tuple[torch.Tensor, plotting.ImageArray]:
    """Return a video's centre clip as network input, and its middle frame (H, W, 3) as uint8."""
    clip = ViewDataset([video_id], frames, None, config, num_clips=1)[0]["rgb"]
    middle = clip[0, :, clip.shape[2] // 2].numpy().transpose(1, 2, 0)
    levels = middle * np.asarray(config.rgb_std) + np.asarray(config.rgb_mean)
    image: plotting.ImageArray = np.round(255 * np.clip(levels, 0, 1)).astype(np.uint8)
    return clip, image


def grad_cam(model: Classifier, clips: torch.Tensor, outputs: torch.Tensor) -> FloatArray:
    """Compute Grad-CAM for the classes `outputs` (N,): (N, C, T, H, W) -> (N, T, H, W).

    Selvaraju et al., ICCV 2017. The last stage's map is upsampled trilinearly and divided by its
    maximum per clip, giving values in [0, 1]. A map without positive evidence is all zeros.
    """
    last = model.backbone.last_layer()
    maps = LayerGradCam(model, last).attribute(clips, outputs, relu_attributions=True)
    enlarged = functional.interpolate(
        maps.detach().float(), clips.shape[2:], mode="trilinear", align_corners=False
    )[:, 0]
    peaks = enlarged.flatten(1).amax(1).clamp_min(torch.finfo(torch.float32).tiny)
    return (enlarged / peaks[:, None, None, None]).cpu().numpy()


# Videos shown per outcome: both networks correct, both wrong, only the first, only the second.
NUM_VIDEOS = 2

RESULTS_VERSION = 3


class DrawAttention(plotting.FigureArguments, kw_only=True):
    index: Files
    frames: Files
    models: Files
    predictions: Files
    names: tuple[str, str]
    clips: ClipConfig
    videos: tuple[str, ...] = ()  # ids of the videos to show; by default some of each outcome


def main(args: DrawAttention) -> None:
    device = prepare(0, "cpu")
    frames = FrameStore(args.frames)
    predictions = joined(*(read_predictions(path) for path in args.predictions))
    check_tested("figures.attention.videos", args.videos, predictions.index)
    networks = [load_classifier(path, "finetune") for path in args.models]
    for model, _ in networks:
        model.to(device)
    groups = outcomes(predictions, args.names)
    if args.videos:
        groups = [outcomes(predictions.loc[[video_id]], args.names)[0] for video_id in args.videos]
    rows = []
    for outcome, examples in groups:
        for video_id, line in examples.iterrows():
            clip, image = middle_clip(str(video_id), frames, args.clips)
            images, captions = [image], [str(line["label"])]
            for (model, meta), column in zip(networks, ("predicted_a", "predicted_b"), strict=True):
                predicted = str(line[column])
                output = torch.tensor([meta.classes.index(predicted)], device=device)
                heat = grad_cam(model, clip.to(device), output)[0]
                images.append(plotting.overlay_heat_map(image, heat[len(heat) // 2]))
                verdict = "correct" if predicted == captions[0] else "wrong"
                captions.append(f"{predicted}\n{verdict}")
            heading = f"{str(video_id).rpartition('/')[2]}: {outcome}"
            rows.append(plotting.GridRow(heading, images, captions))
    columns = "middle frame", *args.names
    figure = plotting.draw_grid(rows, columns, args.title, rows_per_line=2, has_heat_maps=True)
    plotting.write_figure(figure, args)
    log.info("%s: %d of %d test videos", args.png, len(rows), len(predictions))


def joined(first: pd.DataFrame, second: pd.DataFrame) -> pd.DataFrame:
    """Merge two prediction tables by video id, into the columns label, predicted_a, predicted_b."""
    a, b = (table.set_index("video_id").sort_index() for table in (first, second))
    if not a.index.equals(b.index):
        raise ContractError(
            f"expected predictions of the same videos, found {len(a)} and {len(b)}, "
            f"{len(a.index.intersection(b.index))} of them in both; evaluate both models again"
        )
    return pd.DataFrame(
        {"label": a["label"], "predicted_a": a["predicted"], "predicted_b": b["predicted"]}
    )


def outcomes(predictions: pd.DataFrame, names: Sequence[str]) -> list[tuple[str, pd.DataFrame]]:
    """Group videos by which networks are correct; return a heading and examples per group."""
    is_a = predictions["predicted_a"] == predictions["label"]
    is_b = predictions["predicted_b"] == predictions["label"]
    groups = [
        (f"only {names[0]} correct", is_a & ~is_b),
        (f"only {names[1]} correct", ~is_a & is_b),
        ("both correct", is_a & is_b),
        ("both wrong", ~is_a & ~is_b),
    ]
    examples, shown_labels = [], set[str]()
    for heading, mask in groups:
        if mask.any():
            # Prefer classes that the figure does not show yet, with one video each.
            group = predictions[mask].sample(frac=1, random_state=0)
            is_repeated = group["label"].isin(shown_labels) | group["label"].duplicated()
            group = pd.concat([group[~is_repeated], group[is_repeated]])[:NUM_VIDEOS].sort_index()
            shown_labels.update(group["label"])
            examples.append((heading, group))
    return examples


if __name__ == "__main__":
    run(main, DrawAttention)

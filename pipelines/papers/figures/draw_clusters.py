"""Command: plot a t-SNE embedding and cluster examples of a pretrained network's features.

Follows MoSI's Figure 5. K-means is fitted for this figure; `draw_learned_clusters` shows the
clusters of Video LA's own objective.
"""

from collections.abc import Mapping, Sequence
from pathlib import Path

import numpy as np
from matplotlib.axes import Axes
from matplotlib.figure import Figure
from numpy.typing import NDArray

from pipelines.features.clips.clip_dataset import ViewDataset
from pipelines.features.clips.inference import clip_outputs
from pipelines.features.clustering.kmeans import grouped, members
from pipelines.features.clustering.tsne import tsne
from pipelines.io.arrays import FloatArray, IntArray
from pipelines.io.command import Files, log, run
from pipelines.io.errors import ConfigError
from pipelines.io.progress import counted
from pipelines.models.heads import Classifier
from pipelines.models.weights import load_classifier
from pipelines.papers.figures import plotting
from pipelines.papers.figures.clip_ends import clip_ends
from pipelines.papers.training.clip_sources import loaded_items, open_clip_source
from pipelines.papers.training.trainer import prepare
from pipelines.settings.clips import ClipConfig
from pipelines.video.datasets.select_source import read_source
from pipelines.video.frame_store import FrameStore

MIN_VIDEOS = 4
CHART_INCHES = 3.0
# With more clusters than this, numbers in the plot replace the legend, and the plot is twice as
# high.
MAX_LEGEND_ENTRIES = 15
NUMBER_INCHES = 0.19, 0.13  # Width and height of a cluster's number in the plot.


def draw_gallery(
    embedding: FloatArray,
    clusters: IntArray,
    shown: Sequence[Sequence[int]],
    pictures: Mapping[int, plotting.ImageArray],
    titles: Sequence[str],
    title: str,
) -> Figure:
    """Plot the t-SNE embedding above one row of example frames per cluster.

    `shown` lists each cluster's examples as video indices, which also index `pictures` and
    `titles`.
    """
    num_columns, sizes = max(len(row) for row in shown), np.bincount(clusters)
    rows = []
    for cluster, indices in enumerate(shown):
        size, num_empty = sizes[cluster], num_columns - len(indices)
        rows.append(
            plotting.GridRow(
                f"cluster {cluster + 1}: {size} {'video' if size == 1 else 'videos'}",
                [*(pictures[index] for index in indices), *[None] * num_empty],
                [*(titles[index] for index in indices), *[""] * num_empty],
            )
        )
    has_legend = len(shown) <= MAX_LEGEND_ENTRIES
    height = CHART_INCHES if has_legend else 2 * CHART_INCHES
    title += "\nt-SNE of the features, one point per video; first and last frame of central videos"
    figure = plotting.draw_grid(rows, [""] * num_columns, title, chart_inches=height)
    with plotting.house_style():
        _draw_embedding(figure.axes[0], embedding, clusters, has_legend)
    return figure


def _draw_embedding(
    chart: Axes, embedding: FloatArray, clusters: IntArray, has_legend: bool
) -> None:
    area = np.clip(6000 / len(embedding), 5, 16)
    for cluster in np.unique(clusters).tolist():
        (x, y), style = embedding[clusters == cluster].T, plotting.series_style(cluster)
        chart.scatter(x, y, s=area, linewidths=0.6, label=f"cluster {cluster + 1}", **style)
    chart.set(xticks=[], yticks=[])
    chart.spines[:].set(visible=True, color="#bbbbbb")
    if has_legend:
        left, bottom, width, height = chart.get_position().bounds
        chart.set_position((left, bottom, 0.85 * width, height))
        chart.legend(loc="center left", bbox_to_anchor=(1, 0.5), markerscale=(25 / area) ** 0.5)
    else:
        _number_clusters(chart, embedding, clusters)


def _number_clusters(chart: Axes, embedding: FloatArray, clusters: IntArray) -> None:
    """Label each cluster at its most central point where the label overlaps no other."""
    chart.autoscale_view()
    inches = chart.transData.transform(embedding) / chart.figure.dpi
    positions = inches / NUMBER_INCHES
    clearance = np.ones(len(embedding))  # distance to the nearest label, in label sizes
    for cluster in np.unique(clusters).tolist():
        indices = np.flatnonzero(clusters == cluster)
        offsets = np.linalg.norm(inches[indices] - np.median(inches[indices], axis=0), axis=1)
        central_first = indices[offsets.argsort()]
        index = central_first[clearance[central_first].argmax()]
        clearance = np.minimum(clearance, np.abs(positions - positions[index]).max(axis=1))
        colour = plotting.series_style(cluster)["color"]
        box = {"boxstyle": "round,pad=0.12", "fc": "white", "ec": colour, "lw": 0.6}
        x, y = embedding[index]
        chart.text(
            x, y, str(cluster + 1), size=plotting.SMALL_PT, ha="center", va="center", bbox=box
        )


NUM_MEMBERS = 6
NUM_CLIPS = 3
# With more videos than this, points overlap and t-SNE takes minutes.
MAX_VIDEOS = 3000

RESULTS_VERSION = 3


class DrawClusters(plotting.FigureArguments, kw_only=True):
    index: Files
    frames: Files
    source: Path
    model: Path
    clips: ClipConfig
    num_clusters: int
    seed: int


def main(args: DrawClusters) -> None:
    """Embed and cluster up to MAX_VIDEOS source videos, taken at even intervals of the list."""
    device = prepare(args.seed)
    source, frames = open_clip_source(args.index), FrameStore(args.frames)
    labels = read_source(args.source)
    video_ids = source.usable(labels)
    step = -(-len(video_ids) // MAX_VIDEOS)
    video_ids = video_ids[:: max(1, step)]
    if len(video_ids) < max(MIN_VIDEOS, args.num_clusters):
        raise ConfigError(
            f"{args.source}: {len(video_ids)} usable videos are too few for {args.num_clusters} "
            "clusters; use fewer clusters or a larger source"
        )
    model, _ = load_classifier(args.model, "pretrain")
    features = video_features(model.to(device), video_ids, frames, args.clips)
    clusters, distances = grouped(features, args.num_clusters, args.seed)
    shown = members(clusters, distances, NUM_MEMBERS)
    pictures = {
        index: clip_ends(video_ids[index], frames, args.clips) for row in shown for index in row
    }
    titles = [labels[video_id] or video_id.rpartition("/")[2] for video_id in video_ids]
    embedding = tsne(features, args.seed)
    figure = draw_gallery(embedding, clusters, shown, pictures, titles, args.title)
    plotting.write_figure(figure, args)
    log.info("%s: %d videos, sizes %s", args.png, len(video_ids), np.bincount(clusters).tolist())


def video_features(
    model: Classifier, video_ids: Sequence[str], frames: FrameStore, config: ClipConfig
) -> NDArray[np.float32]:
    """Return the mean feature over NUM_CLIPS evenly spaced clips of each video, (V, D)."""
    views = ViewDataset(video_ids, frames, None, config, num_clips=NUM_CLIPS, raw=True)
    items = counted(loaded_items(views, config), len(video_ids), "features")
    outputs = clip_outputs(model.backbone, items)
    return np.stack([features.mean(dim=0).numpy() for _, features in outputs])


if __name__ == "__main__":
    run(main, DrawClusters)

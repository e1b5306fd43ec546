"""Draw the README's picture of a built-in clip's frames, flow, flow edges and trajectories.

Run it as `python -m docs.scripts.make_artifacts_picture`.
"""

import numpy as np
from matplotlib.figure import Figure

from docs.scripts.make_screenshots import PICTURES
from pipelines.features.flow.methods import build_flow
from pipelines.features.reports import motion_rows
from pipelines.features.trajectories.extraction import extract_trajectories
from pipelines.papers.figures import plotting
from pipelines.settings.datasets import DemoConfig
from pipelines.settings.motion import (
    EdgeParameters,
    FlowConfig,
    RaftParameters,
    TrajectoryParameters,
)
from pipelines.video.datasets.demo import plan_videos
from pipelines.video.datasets.generate_demo import render_video
from pipelines.video.decoding import FrameArray, resized

VIDEO, FRAME_INDEX = "spin/spin_g04_c01", 28
# Frames and trajectories are drawn at this multiple of the clip's size, for smooth lines.
SCALE = 3
# Twice the 900 px at which it is shown, for high-density screens.
WIDTH_INCHES, DPI = 9, 200


def artifacts(video_name: str, frame_index: int) -> dict[str, FrameArray | None]:
    """Compute each artifact at one frame, with TV-L1 as the flow method."""
    config, edges = DemoConfig(), EdgeParameters(flow="tvl1", frame_gap=3)
    video = next(video for video in plan_videos(config) if video.video_id == video_name)
    clip = list(render_video(video, config))
    frames, shown = dict(enumerate(clip)), [frame_index]
    flow, _ = build_flow("tvl1", FlowConfig(), RaftParameters())
    fields = motion_rows.forward_flow(frames, shown, flow)
    batches = extract_trajectories(clip, TrajectoryParameters(), None, len(clip))
    tracks = motion_rows.active_tracks(batches, shown)
    size = SCALE * config.height, SCALE * config.width
    rows = {
        "optical flow": motion_rows.flow_row("", fields, motion_rows.flow_limit(fields)),
        "flow edges": motion_rows.edges_row(frames, shown, edges, flow),
        "trajectories": motion_rows.tracks_row(
            [resized(clip[frame_index], *size)], shown, tracks, SCALE
        ),
    }
    earlier = [resized(clip[frame_index - back], *size) for back in (12, 6, 0)]
    return {"frames": stacked(earlier)} | {name: row.pictures[0] for name, row in rows.items()}


def stacked(frames: list[FrameArray]) -> FrameArray:
    """Draw the frames as an offset stack, the last on top; the stack is as large as one frame."""
    height, width = frames[0].shape[:2]
    canvas, step, border = np.full_like(frames[0], 255), height // 16, 3
    margin = step * (len(frames) - 1)
    for number, frame in enumerate(frames):
        top, left = number * step, number * step * width // height
        card = resized(frame, height - margin, width - margin * width // height).copy()
        card[:border] = card[:, :border] = 255
        canvas[top : top + card.shape[0], left : left + card.shape[1]] = card
    return canvas


if __name__ == "__main__":
    pictures = artifacts(VIDEO, FRAME_INDEX)
    with plotting.house_style():
        figure = Figure(figsize=(WIDTH_INCHES, 2.0))
        figure.subplots_adjust(left=0, right=1, bottom=0, top=0.83, wspace=0.03)
        for axes, name in zip(figure.subplots(1, len(pictures)), pictures, strict=True):
            axes.imshow(pictures[name], interpolation="bicubic")
            axes.set_title(name, fontsize=13)
            axes.set_axis_off()
        figure.savefig(PICTURES / "artifacts.webp", dpi=DPI, pil_kwargs={"quality": 80})

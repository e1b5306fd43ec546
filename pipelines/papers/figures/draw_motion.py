"""Command: draw a contact sheet of one video's frames, flow, motion maps, tracks and people.

Everything is computed directly from the video file, so the sheet previews a configuration before it
is run on a dataset.
"""

import json
import os
from collections.abc import Callable, Collection, Iterable
from functools import cache, cached_property
from itertools import islice, takewhile
from pathlib import Path
from typing import NamedTuple

import numpy as np
import torch
from matplotlib.figure import Figure
from msgspec.structs import replace

from pipelines.features.flow.methods import build_flow
from pipelines.features.reports import motion_rows
from pipelines.features.trajectories.boxes_store import (
    BoxesTable,
    build_detector,
    origin,
    read_external_boxes,
)
from pipelines.features.trajectories.extraction import stream_boxes, stream_trajectories
from pipelines.features.trajectories.tracks import LENGTH
from pipelines.io.command import log, run
from pipelines.io.errors import ConfigError, DatasetError, UnreadableVideoError
from pipelines.papers.figures import plotting
from pipelines.settings.clips import FramesConfig
from pipelines.settings.evaluation import MotionFigure, RowName
from pipelines.settings.motion import (
    EdgeParameters,
    FlowConfig,
    PeopleParameters,
    RaftParameters,
    TrajectoryParameters,
)
from pipelines.settings.values import Size
from pipelines.video.decoding import FlowArray, FlowStream, FrameArray, VideoReader
from pipelines.video.probed_files import ProbedFile, read_probed

LEGEND_PX = 128
NUM_EXAMPLES = 5
COUNTING_SIZE = (8, 8)


class SheetTexts(NamedTuple):
    """Extra PNG text chunks of a motion sheet, the figure of one video's frames, flow and tracks.

    The file is named after the video's id, without the dataset prefix.
    """

    video_id: str
    frames: str  # Indices of the displayed stored frames, as a JSON list.
    weights: str  # Name, sha256 and licence of RAFT's weights, as JSON; empty if there are none.
    # Name of the person detector, and name, checksum and licence of its weights, as JSON.
    people: str


RESULTS_VERSION = 3


class DrawMotion(plotting.FigureArguments, kw_only=True):
    root: Path
    videos: Path
    video_id: str
    motion: MotionFigure
    frames: FramesConfig
    flow: FlowConfig  # `flow.tvl1` is also used for the motion maps.
    raft: RaftParameters
    edges: EdgeParameters  # RAFT's flow is also shown at the resolution `edges.size`.
    max_height_px: int | None  # Height limit for tracking and person detection.
    people: PeopleParameters
    tracks: TrajectoryParameters


def main(args: DrawMotion) -> None:
    torch.set_num_threads(int(os.environ.get("OMP_NUM_THREADS", "1")))
    videos = {video.video_id: video for video in read_probed(args.videos)}
    if args.video_id not in videos:
        raise DatasetError(
            f"no usable video {args.video_id!r}: expected an id as in the dataset's manifest, such "
            f"as {', '.join([*videos][:NUM_EXAMPLES]) or '(this shard has none)'}; unreadable "
            "videos are listed in the dataset's problems table"
        )
    sheet = Sheet(videos[args.video_id], args)
    figure = sheet.drawn()
    people = json.dumps(origin(args.people), sort_keys=True)
    texts = SheetTexts(args.video_id, json.dumps(sheet.frame_indices), sheet.weights, people)
    plotting.write_figure(figure, args, artifact="motion sheet", **texts._asdict())
    log.info("%s: frames %s", args.png, sheet.frame_indices)


class Sheet:
    """Contact sheet of one video, with each row computed as in its pipeline stage.

    Trajectories and people are computed on the original frames, downscaled to at most
    `max_height_px`.

    Attributes:
        frame_indices: Indices of the displayed stored frames.
        frames: Those frames, at the resolution used for tracking.
        weights: JSON record of the flow network's weights, once it has run.
    """

    def __init__(self, video: ProbedFile, config: DrawMotion) -> None:
        self._video, self._config, motion = video, config, config.motion
        # Count frames by decoding, since some containers overstate their number.
        with self._reader(COUNTING_SIZE) as reader:
            self._step = max(1, round(video.fps / reader.fps))
            stored = [(reader.number, reader.seconds) for _ in islice(reader, motion.max_frames)]
        self.frame_indices = choose_frames(len(stored), motion.num_pictures, config.edges.frame_gap)
        # Trajectories and boxes use the frame indices of the original video.
        self._numbers, self._seconds = zip(
            *(stored[frame_index] for frame_index in self.frame_indices), strict=True
        )
        path = config.root / video.path
        with VideoReader(path, None, max_height_px=config.max_height_px) as reader:
            gathered = gather(reader, self._numbers)
            self._original_height = (reader.own_size or (video.height,))[0]
        if not gathered:
            raise UnreadableVideoError(
                "unreadable", f"{path}: none of {self.frame_indices} can be read"
            )
        stored_index = dict(zip(self._numbers, self.frame_indices, strict=True))
        self.frames = {stored_index[number]: frame for number, frame in gathered.items()}
        height, self._width = next(iter(self.frames.values())).shape[:2]
        self._size = motion_rows.image_size(height, self._width, motion.picture_px)
        self._pictures = [
            motion_rows.fitted(self.frames.get(n), self._size) for n in self.frame_indices
        ]
        self.weights = ""
        self._method = cache(self._build)

    def _reader(self, size: Size) -> VideoReader:
        thinning = self._config.frames.target_fps, self._config.frames.max_frames
        return VideoReader(self._config.root / self._video.path, size, *thinning)

    def stored_frames(self, size: Size, wanted: Collection[int]) -> dict[int, FrameArray]:
        """Decode the `wanted` stored frames at `size`, keyed by index."""
        with self._reader(size) as reader:
            return gather(reader, wanted)

    def drawn(self) -> Figure:
        video, step = self._video, self._step
        title = (
            f"{video.video_id}: {video.width}x{video.height} px, {video.num_frames} frames, "
            f"{video.fps:.4g} per second, {'all' if step == 1 else f'1 of {step}'} stored"
        )
        frame_indices = zip(self.frame_indices, self._seconds, strict=True)
        columns = [
            f"frame {frame_index}, {seconds:.1f}\N{NO-BREAK SPACE}s"
            for frame_index, seconds in frame_indices
        ]
        rows = [
            plotting.GridRow(
                row.label,
                [motion_rows.fitted(picture, self._size) for picture in row.pictures]
                or [None] * len(columns),
                [""] * len(columns),
            )
            for row in self._rows()
        ]
        column_inches = plotting.column_inches(len(columns))
        figure = plotting.draw_grid(rows, columns, title, column_inches)
        # Large images raise the PNG file's resolution, so that none of their pixels is lost.
        figure.set_dpi(self._config.motion.picture_px / column_inches)
        across, up = (plotting.CORNER_INCHES - plotting.GAP_INCHES) / figure.get_size_inches()
        plotting.show_image(
            figure.add_axes((0, 1 - up, across, up)), motion_rows.colour_wheel(LEGEND_PX)
        )
        return figure

    def _rows(self) -> list[motion_rows.Row]:
        edges = self._config.edges
        makers: dict[str, Callable[[], motion_rows.Row]] = {
            "frames": lambda: motion_rows.frames_row(self.frames, self.frame_indices),
            "difference": lambda: self._maps(replace(edges, kind="frame-difference")),
            "edges": lambda: self._maps(edges),
            "trajectories": self._trajectories,
            "people": self._people,
        }
        names = self._config.motion.rows
        # Compute all flow rows first, because they share one colour scale.
        flows = {name: self._flow(name) for name in names if name not in makers}
        limit = motion_rows.flow_limit(*(fields for _, fields in flows.values()))
        rows = []
        for name in names:
            log.info("row %s", name)
            rows.append(
                motion_rows.flow_row(*flows[name], limit) if name in flows else makers[name]()
            )
        return rows

    def _flow(self, name: RowName) -> tuple[str, list[FlowArray | None]]:
        """Return the heading and flow fields of a sheet row; no fields if its method can't run."""
        config, is_stored = self._config, name == "flow"
        method = config.flow.source if is_stored else name
        text = f"RAFT {config.raft.variant}" if method == "raft" else method
        flow = self._method(method)
        if isinstance(flow, str):
            return f"{text} is missing: {flow}", []
        size = config.frames.size if is_stored else config.edges.size or config.frames.size
        wanted = {
            number
            for frame_index in self.frame_indices
            for number in (frame_index, frame_index + 1)
        }
        return text, motion_rows.forward_flow(
            self.stored_frames(size, wanted), self.frame_indices, flow
        )

    def _build(self, method: str) -> FlowStream | str:
        """Return a flow function, or the reason why it is unavailable, such as missing weights."""
        try:
            flow, weights = build_flow(method, self._config.flow, self._config.raft)
        except ConfigError as error:
            log.warning("flow method %s is unavailable: %s", method, error)
            # Show only the cause in the figure; the advice after the semicolon is in the log.
            return str(error).partition(";")[0]
        self.weights = weights or self.weights
        return flow

    def _maps(self, edges: EdgeParameters) -> motion_rows.Row:
        flow = None if edges.kind == "frame-difference" else self._method(edges.flow)
        if isinstance(flow, str):
            return motion_rows.Row(
                f"Motion maps, {edges.kind} of {edges.flow} flow, are missing: {flow}", []
            )
        wanted = {
            n
            for frame_index in self.frame_indices
            for n in (frame_index - edges.frame_gap, frame_index)
        }
        frames = self.stored_frames(edges.size or self._config.frames.size, wanted)
        return motion_rows.edges_row(frames, self.frame_indices, edges, flow)

    def _trajectories(self) -> motion_rows.Row:
        config = self._config
        try:
            batches = stream_trajectories(
                self._video, config.root, config.tracks, config.max_height_px, self.boxes
            )
            tracks = motion_rows.active_tracks(batches, self._numbers)
        except UnreadableVideoError as error:
            return motion_rows.Row(f"Trajectories are missing: {error.kind}, {error.detail}", [])
        return motion_rows.tracks_row(
            self._pictures, self._numbers, tracks, self._size[1] / self._width
        )

    def _people(self) -> motion_rows.Row:
        people = self._config.people
        if people.detector == "none":
            return motion_rows.Row(
                "People are not detected: trajectories.people.detector is none", []
            )
        scale = self._size[0] / self._original_height
        boxes = self.boxes.boxes_of(self._video.video_id, scale)
        return motion_rows.people_row(people.detector, self._pictures, self._numbers, boxes)

    @cached_property
    def boxes(self) -> BoxesTable:
        """Person boxes; detection stops one trajectory length after the last displayed frame."""
        config, people = self._config, self._config.people
        if people.detector == "none":
            return BoxesTable([])
        if people.detector == "file":
            path = Path(people.path or "")
            return BoxesTable(read_external_boxes(path, [self._video.video_id], people.min_score))
        detect, last = build_detector(people), max(self._numbers) + LENGTH
        stream = stream_boxes(
            self._video, config.root, detect, people.every_frames, config.max_height_px
        )
        return BoxesTable(takewhile(lambda detection: detection.frame <= last, stream))


def choose_frames(num_frames: int, num_shown: int, gap: int) -> list[int]:
    """Return evenly spaced frame indices with `gap` frames before and one frame after them.

    Short videos give fewer indices.

    >>> choose_frames(100, 3, 5)
    [5, 52, 98]
    >>> choose_frames(4, 6, 5)
    [2]
    """
    last = max(num_frames - 2, 0)
    first = min(gap, last)
    return [int(number) for number in np.unique(np.linspace(first, last, num_shown).round())]


def gather(frames: Iterable[FrameArray], wanted: Collection[int]) -> dict[int, FrameArray]:
    """Collect the `wanted` frames of a stream by index, stopping after the last one."""
    numbered = islice(enumerate(frames), max(wanted) + 1)
    return {number: frame for number, frame in numbered if number in wanted}


if __name__ == "__main__":
    run(main, DrawMotion)

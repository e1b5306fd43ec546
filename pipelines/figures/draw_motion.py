"""Command: one video's frames, flow, motion maps, trajectories and people on a contact sheet.

Everything is computed from the video file as the stages would: nothing needs to be extracted
before, and the sheet shows what a configuration does before it is run over a dataset.
"""

import json
import os
from collections.abc import Callable, Collection, Iterable
from functools import cache, cached_property
from itertools import islice, takewhile
from pathlib import Path
from textwrap import wrap
from typing import NamedTuple

import numpy as np
import torch
from matplotlib.figure import Figure
from msgspec.structs import replace

from pipelines.figures import motion_rows, plotting
from pipelines.flow.methods import build_flow
from pipelines.io.command import log, run
from pipelines.io.errors import ConfigError, DatasetError, UnreadableVideoError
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
from pipelines.trajectories.boxes_store import (
    BoxesTable,
    build_detector,
    origin,
    read_external_boxes,
)
from pipelines.trajectories.extraction import stream_boxes, stream_trajectories
from pipelines.trajectories.tracks import LENGTH
from pipelines.video.decoding import FlowArray, FlowStream, FrameArray, VideoReader
from pipelines.video.probed_files import ProbedFile, read_probed

LEGEND_PX, LEGEND_INCHES = 64, 0.4
HEADING_LETTERS = 30
NUM_EXAMPLES = 5
COUNTING_SIZE = (8, 8)


class SheetTexts(NamedTuple):
    """A motion sheet has four more chunks. Its `{video}` is the id without the dataset's name."""

    video_id: str
    frames: str  # The stored frames that are shown, as a JSON list.
    weights: str  # Name, sha256 and licence of RAFT's weights, as JSON; empty if there are none.
    people: str  # What found the people, as JSON with the fields that the stamp of boxes adds.


RESULTS_VERSION = 2


class DrawMotion(plotting.FigureArguments, kw_only=True):
    root: Path
    videos: Path
    video_id: str
    motion: MotionFigure
    frames: FramesConfig
    flow: FlowConfig  # its TV-L1 is that of the motion maps, too
    raft: RaftParameters
    edges: EdgeParameters  # their size is RAFT's, too
    max_height_px: int | None  # for trajectories and people
    people: PeopleParameters
    tracks: TrajectoryParameters


def main(args: DrawMotion) -> None:
    torch.set_num_threads(int(os.environ.get("OMP_NUM_THREADS", "1")))
    videos = {video.video_id: video for video in read_probed(args.videos)}
    if args.video_id not in videos:
        raise DatasetError(
            f"no usable video {args.video_id!r}: expected an id as in the dataset's manifest, such "
            f"as {', '.join([*videos][:NUM_EXAMPLES]) or '(this shard has none)'}; unreadable "
            "videos stand in the dataset's problems"
        )
    sheet = Sheet(videos[args.video_id], args)
    figure = sheet.drawn()
    people = json.dumps(origin(args.people), sort_keys=True)
    texts = SheetTexts(args.video_id, json.dumps(sheet.moments), sheet.weights, people)
    plotting.write_figure(figure, args, artifact="motion sheet", **texts._asdict())
    log.info("%s: frames %s", args.png, sheet.moments)


class Sheet:
    """The rows of one video's sheet, each computed as its stage would compute it.

    Trajectories and people are looked for in the video's own frames, shrunk where it is higher than
    `max_height_px`.

    Attributes:
        moments: Numbers of the stored frames that are shown.
        frames: Those frames at the video's own size.
        weights: What is known of those of a network on flow, once they were used.
    """

    def __init__(self, video: ProbedFile, config: DrawMotion) -> None:
        self._video, self._config, motion = video, config, config.motion
        # Some containers promise more frames than they hold.
        with self._reader(COUNTING_SIZE) as reader:
            self._step = max(1, round(video.fps / reader.fps))
            stored = [(reader.number, reader.seconds) for _ in islice(reader, motion.max_frames)]
        self.moments = choose_moments(len(stored), motion.num_pictures, config.edges.frame_gap)
        # Of the moments among all frames of the file, which trajectories and boxes count.
        self._numbers, self._seconds = zip(
            *(stored[moment] for moment in self.moments), strict=True
        )
        path = config.root / video.path
        with VideoReader(path, None, max_height_px=config.max_height_px) as reader:
            gathered = gather(reader, self._numbers)
            self._own_height = (reader.own_size or (video.height,))[0]
        if not gathered:
            raise UnreadableVideoError("unreadable", f"{path}: none of {self.moments} can be read")
        places = dict(zip(self._numbers, self.moments, strict=True))
        self.frames = {places[number]: frame for number, frame in gathered.items()}
        height, self._width = next(iter(self.frames.values())).shape[:2]
        self._size = motion_rows.picture_size(height, self._width, motion.picture_px)
        self._pictures = [motion_rows.fitted(self.frames.get(n), self._size) for n in self.moments]
        self.weights = ""
        self._method = cache(self._build)

    def _reader(self, size: Size) -> VideoReader:
        thinning = self._config.frames.target_fps, self._config.frames.max_frames
        return VideoReader(self._config.root / self._video.path, size, *thinning)

    def stored_frames(self, size: Size, wanted: Collection[int]) -> dict[int, FrameArray]:
        """Some stored frames by number, decoded at a size."""
        with self._reader(size) as reader:
            return gather(reader, wanted)

    def drawn(self) -> Figure:
        video, step = self._video, self._step
        title = (
            f"{video.video_id}: {video.width}x{video.height} px, {video.num_frames} frames, "
            f"{video.fps:.4g} per second, {'all' if step == 1 else f'1 of {step}'} stored"
        )
        moments = zip(self.moments, self._seconds, strict=True)
        columns = [f"{moment} ({seconds:.1f} s)" for moment, seconds in moments]
        rows = [
            plotting.GridRow(
                "\n".join(wrap(row.label, HEADING_LETTERS)),
                [motion_rows.fitted(picture, self._size) for picture in row.pictures]
                or [None] * len(columns),
                [""] * len(columns),
            )
            for row in self._rows()
        ]
        figure = plotting.draw_grid(
            rows, columns, title, self._config.motion.picture_px / plotting.PNG_DPI
        )
        across, up = LEGEND_INCHES / figure.get_size_inches()
        plotting.show_picture(
            figure.add_axes((0, 1 - up, across, up)), motion_rows.wheel_picture(LEGEND_PX)
        )
        return figure

    def _rows(self) -> list[motion_rows.Row]:
        edges = self._config.edges
        makers: dict[str, Callable[[], motion_rows.Row]] = {
            "frames": lambda: motion_rows.frames_row(self.frames, self.moments),
            "difference": lambda: self._maps(replace(edges, kind="frame-difference")),
            "edges": lambda: self._maps(edges),
            "trajectories": self._trajectories,
            "people": self._people,
        }
        names = self._config.motion.rows
        # Computed before any is drawn: they share one scale of colours.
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
        """What computed the flow of a row, and the flow; nothing where that is not possible."""
        config, is_stored = self._config, name == "flow"
        method = config.flow.source if is_stored else name
        text = f"RAFT {config.raft.variant}" if method == "raft" else method
        flow = self._method(method)
        if isinstance(flow, str):
            return f"{text} is missing: {flow}", []
        size = config.frames.size if is_stored else config.edges.size or config.frames.size
        wanted = {number for moment in self.moments for number in (moment, moment + 1)}
        return text, motion_rows.forward_flow(self.stored_frames(size, wanted), self.moments, flow)

    def _build(self, method: str) -> FlowStream | str:
        """What computes flow, or why it can't: a network may have no weights."""
        try:
            flow, weights = build_flow(method, self._config.flow, self._config.raft)
        except ConfigError as error:
            log.warning("no flow by %s: %s", method, error)
            # What to do about it is in the log.
            return str(error).partition(";")[0]
        self.weights = weights or self.weights
        return flow

    def _maps(self, edges: EdgeParameters) -> motion_rows.Row:
        flow = None if edges.kind == "frame-difference" else self._method(edges.flow)
        if isinstance(flow, str):
            return motion_rows.Row(
                f"Motion maps, {edges.kind} of {edges.flow} flow, are missing: {flow}", []
            )
        wanted = {n for moment in self.moments for n in (moment - edges.frame_gap, moment)}
        frames = self.stored_frames(edges.size or self._config.frames.size, wanted)
        return motion_rows.edges_row(frames, self.moments, edges, flow)

    def _trajectories(self) -> motion_rows.Row:
        config = self._config
        try:
            batches = stream_trajectories(
                self._video, config.root, config.tracks, config.max_height_px, self.boxes
            )
            tracks = motion_rows.tracks_seen(batches, self._numbers)
        except UnreadableVideoError as error:
            return motion_rows.Row(f"Trajectories are missing: {error.kind}, {error.detail}", [])
        return motion_rows.tracks_row(
            self._pictures, self._numbers, tracks, self._size[1] / self._width
        )

    def _people(self) -> motion_rows.Row:
        people = self._config.people
        if people.detector == "none":
            return motion_rows.Row(
                "People are not looked for: trajectories.people.detector is none", []
            )
        scale = self._size[0] / self._own_height
        boxes = self.boxes.boxes_of(self._video.video_id, scale)
        return motion_rows.people_row(people.detector, self._pictures, self._numbers, boxes)

    @cached_property
    def boxes(self) -> BoxesTable:
        """People, as long as tracks through the moments last."""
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
        return BoxesTable(takewhile(lambda seen: seen.frame <= last, stream))


def choose_moments(num_frames: int, num_shown: int, gap: int) -> list[int]:
    """Evenly spread frame numbers that have a frame `gap` before them and one after them.

    A video that is too short for that shows what it has.

    >>> choose_moments(100, 3, 5)
    [5, 52, 98]
    >>> choose_moments(4, 6, 5)
    [2]
    """
    last = max(num_frames - 2, 0)
    first = min(gap, last)
    return [int(number) for number in np.unique(np.linspace(first, last, num_shown).round())]


def gather(frames: Iterable[FrameArray], wanted: Collection[int]) -> dict[int, FrameArray]:
    """The wanted frames of a stream by number, as far as they come; nothing is read after them."""
    numbered = islice(enumerate(frames), max(wanted) + 1)
    return {number: frame for number, frame in numbered if number in wanted}


if __name__ == "__main__":
    run(main, DrawMotion)

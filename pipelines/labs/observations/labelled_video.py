"""Write a copy of a recording that shows its current behaviours and a timeline."""

import logging
from collections import deque
from collections.abc import Iterable, Iterator, Sequence
from fractions import Fraction
from functools import lru_cache
from itertools import chain
from pathlib import Path

import av
import cv2
import numpy as np

from pipelines.io.atomic import atomic_path
from pipelines.io.errors import ConfigError, DatasetError, MachineError, listed
from pipelines.io.progress import Progress
from pipelines.io.written_files import check_output
from pipelines.labs.annotations.intervals import shared
from pipelines.labs.annotations.timed_events import Event, with_length
from pipelines.labs.observations.budget_table import StudyBudget
from pipelines.labs.observations.scored_recording import ScoredRecording
from pipelines.labs.observations.video_panel import Panel
from pipelines.labs.tracks.aligned_tracks import AlignedTracks, read_aligned_tracks
from pipelines.labs.tracks.track_files import find_track_files
from pipelines.video.container import video_seconds
from pipelines.video.decoding import FrameArray, TimedFrame, VideoReader
from pipelines.video.media import LABELLED_SIGNATURE, is_labelled_video
from pipelines.video.tracker_names import is_track_file
from pipelines.video.video_files import is_overlay

log = logging.getLogger(__name__)

ENDING = ".mp4"
ENCODER_OPTIONS = {"preset": "veryfast", "crf": "20"}
MIN_WIDTH_PX = 320  # A narrower video gets black margins, so that the text fits.
TIME_BASE = Fraction(1, 90_000)
# Tables round times to milliseconds, so frame 14 at 30 fps starts at 0.467 s, not at 0.4667.
ROUNDING_SECONDS = 0.00051
BT601 = 6  # AVCOL_SPC_SMPTE170M, which OpenCV converts to.


def check_labelled_video(out: Path, recordings: Sequence[str]) -> None:
    """Raise a PipelineError unless there is one video, and `out` is new or a labelled video."""
    if len(recordings) != 1:
        raise ConfigError(
            f"{out}: expected one recording for a labelled video, found {len(recordings)}: "
            f"{listed(recordings, 5)}. Name one of them"
        )
    video = Path(recordings[0])
    if is_track_file(video) or not video.exists():
        raise ConfigError(f"{out}: a labelled video needs the video of {video}, which is not there")
    if "libx264" not in av.codecs_available:
        raise MachineError(f"{out} needs the encoder libx264; install PyAV with pip, which has it")
    check_output(out, lambda file: is_labelled_video(file) and not file.samefile(video))


def write_labelled_video(out: Path, recording: ScoredRecording, classes: Sequence[str]) -> None:
    """Draw the events of a recording. The copy has no sound."""
    video = Path(recording.video)
    check_labelled_video(out, [str(video)])
    shown = sorted(with_length(recording.events))
    seconds = video_seconds(video)
    observed = shared(recording.observed.time(), [(0.0, seconds)])
    tracks = _read_tracks(video) if any(event.subject for event in shown) else None
    with (
        VideoReader(video, None) as reader,
        atomic_path(out) as partial,
        Progress(f"writing {out.name}", round(seconds), "s") as progress,
    ):
        frames = reader.timed()
        first = next(frames)
        height, width = first.pixels.shape[:2]
        size = height + height % 2, max(MIN_WIDTH_PX, width + width % 2)
        panel = Panel(shown, StudyBudget([recording], classes).colours, observed, seconds, size)
        drawn = _draw_frames(chain([first], frames), size, panel, shown, tracks)
        _encode(partial, drawn, reader.fps, progress)
        # Check again: a recording may have been saved as `out` during encoding.
        check_labelled_video(out, [str(video)])
    is_beside = out.absolute().parent.samefile(video.absolute().parent)
    if not is_overlay(str(out), {video.stem.lower(): 1} if is_beside else {}):
        log.warning(
            f"Other commands would take {out} for a recording. Keep it outside the folders that "
            f"they read, or rename it to {video.stem}_labelled{ENDING}"
        )


def _read_tracks(video: Path) -> AlignedTracks | None:
    """Return the animals' boxes, if a track file gives them in the video's pixels."""
    try:
        if file := find_track_files([video]).get(video):
            tracks = read_aligned_tracks(file, video)
            return None if tracks.poses and tracks.is_fixed else tracks
    except DatasetError as error:
        log.warning(f"The animals are not named in the frames: {error}")
    return None


def _draw_frames(
    frames: Iterable[TimedFrame],
    size: tuple[int, int],
    panel: Panel,
    events: Sequence[Event],
    tracks: AlignedTracks | None,
) -> Iterator[TimedFrame]:
    """Yield each frame above its panel, in one reused array. The events are sorted."""
    canvas = np.zeros((size[0] + panel.height, size[1], 3), np.uint8)
    upcoming, current = deque(events), tuple[Event, ...]()
    draw_tag = lru_cache(maxsize=256)(panel.draw_tag)
    for seconds, pixels in frames:
        # An event that starts and ends between two frames is shown in the later frame.
        current = tuple(event for event in current if event.end > seconds + ROUNDING_SECONDS)
        while upcoming and upcoming[0].start <= seconds + ROUNDING_SECONDS:
            current += (upcoming.popleft(),)
        height, width = pixels.shape[:2]
        image = canvas[:height, (size[1] - width) // 2 :][:, :width]
        image[:] = pixels
        if tracks:
            corners = tracks.at([seconds])[:, 0, :2] / tracks.frame_size * (width, height)
            for subject, corner in zip(tracks.subjects, corners, strict=True):
                if not np.isnan(corner).any():
                    _paste_above(image, draw_tag(subject, current), *corner.astype(int).tolist())
        panel.draw(canvas[size[0] :], seconds + ROUNDING_SECONDS, current)
        yield TimedFrame(seconds, canvas)


def _paste_above(image: FrameArray, tag: FrameArray, x: int, y: int) -> None:
    """Paste a tag above a point, as far as it stays inside the frame."""
    height, width = np.minimum(tag.shape[:2], image.shape[:2])
    top = np.clip(y - height, 0, image.shape[0] - height)
    left = np.clip(x, 0, image.shape[1] - width)
    image[top : top + height, left : left + width] = tag[:height, :width]


def _encode(path: Path, frames: Iterable[TimedFrame], fps: float, progress: Progress) -> None:
    """Write H.264 that browsers and slides play, with each frame at its own time."""
    with av.open(str(path.absolute()), "w", "mp4", {"movflags": "+faststart"}) as container:
        container.metadata["comment"] = LABELLED_SIGNATURE
        stream = container.add_stream("libx264", Fraction(fps).limit_denominator(1001))
        encoder, pts = stream.cctx, -1
        encoder.options, encoder.colorspace = dict(ENCODER_OPTIONS), BT601
        encoder.time_base = stream.time_base = TIME_BASE
        for seconds, pixels in frames:
            if pts < 0:
                stream.cctx.height, stream.cctx.width = pixels.shape[:2]
            planes = np.asarray(cv2.cvtColor(pixels, cv2.COLOR_RGB2YUV_I420), np.uint8)
            frame = av.VideoFrame.from_numpy_buffer(planes, "yuv420p")
            frame.pts = pts = max(pts + 1, round(seconds / TIME_BASE))
            frame.time_base = TIME_BASE
            container.mux(stream.encode(frame))
            progress.reach(seconds)
        container.mux(stream.encode())

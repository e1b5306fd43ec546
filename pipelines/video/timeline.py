"""Find the time without frames in a video, and where its clock differs from a player's.

A pause is a step between two frames that is much longer than usual. It is either a gap, during
which the camera failed and nothing was observed, or a still scene whose frames the camera omitted.
The rules are in docs/studies.md.
"""

from collections import deque
from collections.abc import Sequence
from contextlib import closing, suppress
from functools import lru_cache
from itertools import pairwise
from pathlib import Path
from typing import NamedTuple

import numpy as np

from pipelines.io.arrays import DoubleArray
from pipelines.io.errors import UnreadableVideoError, listed
from pipelines.video.container import VideoContainer
from pipelines.video.decoding import DeferredFrame, VideoReader
from pipelines.video.frame_times import check_rate
from pipelines.video.index_cache import timing_key
from pipelines.video.pause_setting import PAUSES_FILE, STILL, UNOBSERVED, read_pause_setting
from pipelines.video.times import ROUNDING

# A pause must exceed both a time in seconds and a number of usual frame intervals, so that a
# time-lapse video has no pauses.
MIN_PAUSE_SECONDS, MIN_PAUSE_FRAMES = 2.0, 4
# Frames are compared at this size, by their number of pixels that change by more than noise.
GREY_SIZE, NOISE_LEVELS, NOISE_PX = (96, 128), 16, 12
# The image counts as having jumped across a pause if it changes this many times more than between
# the frames next to the pause.
JUMP_FACTOR = 3
# Only this many pauses, the longest ones, are classified as gaps or still scenes by decoding their
# frames. The shorter pauses get the majority's class.
MAX_EXAMINED = 20
# Largest normal codec delay of the first frame: in seconds, or in frames at low frame rates.
MAX_DELAY_SECONDS, MAX_DELAY_FRAMES = 0.3, 2.5

Span = tuple[float, float]


class Timeline(NamedTuple):
    seconds: float  # duration, including pauses
    fps: float
    gaps: Sequence[Span] = ()  # Unobserved time, sorted.
    remarks: Sequence[str] = ()  # Warnings, without the recording's name.
    differs_from_players: bool = False  # Whether video players may show other times than ours.
    missing_seconds: float = 0.0  # The duration that a truncated file has lost.


def find_pauses(starts: DoubleArray, seconds: float) -> list[Span]:
    """Return the pauses between frames that start at these times, and after the last one.

    >>> find_pauses(np.array([0, 0.5, 1, 61, 61.5]), seconds=62)
    [(1.5, 61.0)]

    Time-lapse video has none, since all its steps are long:

    >>> find_pauses(np.array([0, 60, 120, 240, 300]), seconds=360)
    []
    """
    if len(starts) < 2:
        return []
    usual_step = float(np.quantile(np.diff(starts), 0.5, method="lower"))
    pause_starts, pause_ends = starts + usual_step, np.append(starts[1:], seconds)
    min_seconds = max(MIN_PAUSE_SECONDS, MIN_PAUSE_FRAMES * usual_step) + ROUNDING
    is_pause = pause_ends - pause_starts > min_seconds
    spans = np.stack([pause_starts, pause_ends], axis=1)[is_pause].round(3)
    return [(start, end) for start, end in spans.tolist()]


def describe_gaps(gaps: Sequence[Span]) -> list[str]:
    remark = (
        f"no frames {_format_spans(gaps)}. That time is not observed, and events are cut there. If "
        f"the camera omits the frames of still scenes, write the word '{STILL}' into a file "
        f"{PAUSES_FILE} beside the recording"
    )
    return [remark] if gaps else []


def read_video_timeline(video: Path) -> Timeline:
    """Read a video's timeline. It is cached until the file changes."""
    return _read_timeline(video, read_pause_setting(video), timing_key(video))


@lru_cache(maxsize=256)
def _read_timeline(video: Path, setting: str, _state: object) -> Timeline:
    check_rate(video)
    with closing(VideoContainer(video)) as container:
        index, delay_seconds = container.index, container.delay_seconds
    seconds, fps, skipped_seconds = index.seconds, index.fps, index.skipped_seconds
    is_stored = np.zeros(index.num_frames, bool)  # False for an AVI's repeated frames
    is_stored[index.numbers[index.numbers >= 0]] = True
    starts = index.times[is_stored]
    gaps = [] if setting == STILL else find_pauses(starts, seconds)
    still_scenes = [] if setting else _find_still_scenes(video, starts, gaps)
    gaps = sorted({*gaps} - {*still_scenes})
    remarks = describe_gaps(gaps)
    if still_scenes:
        remarks.append(
            f"no frames {_format_spans(still_scenes)}. The scene seems to have been still, so that "
            f"time counts as observed. If the camera failed, write the word '{UNOBSERVED}' into a "
            f"file {PAUSES_FILE} beside the recording"
        )
    if index.num_expected:
        remarks.append(
            f"it is truncated: only {seconds:.1f} of its {index.num_expected / fps:.1f} s are in "
            "the file, and only those count. Copy it again"
        )
    remedy = "To make all programs agree, convert it to MP4 at a constant frame rate"
    if is_late := delay_seconds > max(MAX_DELAY_SECONDS, MAX_DELAY_FRAMES / fps):
        remarks.append(
            f"its first frame is {delay_seconds:.1f} s after the start of its sound. Our times "
            "count from that frame, but those of a player, as in BORIS or ELAN, may count from the "
            f"start and be that much later. {remedy}, and annotate that file"
        )
    if skipped_seconds:
        remarks.append(
            f"its timestamps jump over gaps of {skipped_seconds:.0f} s in total. Our times run on "
            f"without these, but a player's may include them. {remedy}, and annotate that file"
        )
    differs_from_players = is_late or bool(skipped_seconds)
    missing_seconds = max(0, index.num_expected - index.num_frames) / fps
    return Timeline(seconds, fps, gaps, remarks, differs_from_players, missing_seconds)


def _find_still_scenes(video: Path, starts: DoubleArray, pauses: Sequence[Span]) -> list[Span]:
    """Return the pauses after which the image continues where it stopped."""
    between_frames = [pause for pause in pauses if pause[1] <= starts[-1] + ROUNDING]
    by_length = sorted(between_frames, key=lambda pause: pause[0] - pause[1])
    examined, shorter = by_length[:MAX_EXAMINED], by_length[MAX_EXAMINED:]
    changes = {pause: _measure_changes(video, starts, pause) for pause in examined}
    still_scenes = [
        pause
        for pause, (before, across, after) in changes.items()
        if across <= max(JUMP_FACTOR * before, JUMP_FACTOR * after, NOISE_PX)
    ]
    # A camera that omits still scenes has many pauses. So a single pause in the middle of a
    # movement is taken for a camera failure.
    if len(still_scenes) == 1:
        before, across, _ = changes[still_scenes[0]]
        if min(before, across) > NOISE_PX:
            return []
    return still_scenes + shorter if 2 * len(still_scenes) > len(examined) else still_scenes


def _measure_changes(video: Path, starts: DoubleArray, pause: Span) -> tuple[float, float, float]:
    """Count the pixels that change in the step before a pause, across it, and in the next step."""
    resumed = int(np.searchsorted(starts, pause[1] - ROUNDING))
    times = starts[np.clip(np.arange(resumed - 2, resumed + 2), 0, len(starts) - 1)]
    pending, images = deque(times.tolist()), []
    with suppress(UnreadableVideoError), VideoReader(video, GREY_SIZE) as reader:
        reader.skip_to(max(0.0, pending[0] - 1))
        for seconds, frame in reader.deferred():
            while pending and seconds > pending[0] - ROUNDING:
                images.append(_shrink(frame))
                pending.popleft()
            if not pending:
                before, across, after = (
                    int((np.abs(first - second) > NOISE_LEVELS).sum())
                    for first, second in pairwise(images)
                )
                return before, across, after
    return 0, np.inf, 0  # Frames that can't be decoded count as a jump.


def _shrink(frame: DeferredFrame) -> np.ndarray:
    return frame.grey(GREY_SIZE).astype(np.int16)


def _format_spans(spans: Sequence[Span]) -> str:
    """Format sorted intervals for a message.

    >>> _format_spans([(10, 70), (80.5, 83)])
    'for 62.5 s (from 10.0 to 70.0 s, from 80.5 to 83.0 s)'
    """
    total = sum(end - start for start, end in spans)
    ranges = [f"from {start:.1f} to {end:.1f} s" for start, end in sorted(spans)]
    return f"for {total:.1f} s ({listed(ranges, 3)})"

"""Frame timestamps, frame counts and temporal subsampling."""

import math
from collections.abc import Iterable, Iterator
from itertools import pairwise

import av

# Maximum frame reordering by decoders. A larger step back means that the timestamps restarted.
MAX_REORDERED_FRAMES = 16
# In disc and broadcast streams, a longer gap in seconds is a timestamp discontinuity (FFmpeg's
# `dts_delta_threshold`).
LONGEST_PAUSE = 10.0
# Timestamp tolerance in seconds; many containers have millisecond precision.
ROUNDING = 0.0015


class Clock:
    """Converter from frame timestamps to monotonic seconds since the first frame.

    If the timestamps restart, as in concatenated recordings, time continues from the previous
    frame. Frames without a timestamp are evenly spaced.

    With `has_jumps`, long gaps are treated as discontinuities, as in MPEG streams. With `is_even`,
    timestamps after the first are ignored. After a seek, `start` must be the timestamp of the
    video's first frame.

    >>> clock = Clock(fps=10, has_jumps=False)
    >>> [round(clock.seconds(stamp), 1) for stamp in (7.0, 7.1, 9.0, 0.0, 0.1, None)]
    [0.0, 0.1, 2.0, 2.1, 2.2, 2.3]
    """

    def __init__(
        self, fps: float, has_jumps: bool, start: float | None = None, is_even: bool = False
    ) -> None:
        self._step, self._has_jumps, self._start = 1 / fps, has_jumps, start
        self._is_even = is_even
        self._last: float | None = None

    def seconds(self, stamp: float | None) -> float:
        """Return the time of the next frame, which is never before the previous one."""
        if self._start is None:
            self._start = stamp or 0.0
        if self._last is None:
            self._last = 0.0 if stamp is None else max(0.0, stamp - self._start)
            return self._last
        following = self._last + self._step
        if stamp is None or self._is_even:
            self._last = following
            return following
        elapsed = stamp - self._start
        is_jump = self._has_jumps and elapsed > self._last + LONGEST_PAUSE
        if is_jump or elapsed < self._last - MAX_REORDERED_FRAMES * self._step:
            self._start, elapsed = stamp - following, following
        self._last = max(self._last, elapsed)
        return self._last


class ShownFrames:
    """Count and timing of the displayed frames, derived from packets without decoding.

    Frames hidden by an edit list and frames before the first keyframe are excluded.

    Args:
        fps: Nominal frame rate.
        unit: Time base of the packets in seconds.
        has_jumps: Whether the format allows timestamp discontinuities, as MPEG streams do.
        has_fields: Whether each interlaced field has a separate packet.

    Attributes:
        num_lost: Packets that could not be decoded.
    """

    def __init__(
        self, fps: float, unit: float, has_jumps: bool = False, has_fields: bool = False
    ) -> None:
        self._fps, self._unit = fps, unit
        self._has_jumps, self._has_fields = has_jumps, has_fields
        self._has_key = False
        self._key_stamp: int | None = None  # of the first keyframe, even if an edit list hides it
        self._stamps: list[int | None] = []
        self._presentation_stamps: list[int | None] = []
        self._num_repeats = self._last_duration = self.num_lost = 0

    def add(self, packet: "av.Packet[av.VideoStream]", num_repeats: int) -> None:
        """Record the next packet, preceded by `num_repeats` repeats of the previous frame."""
        if not self._has_key and packet.is_keyframe:
            self._has_key, self._key_stamp = True, packet.pts
            self._stamps.clear()
            self._presentation_stamps.clear()
            self._num_repeats = self.num_lost = 0
        if not packet.is_discard:
            self._stamps.append(packet.dts)
            self._presentation_stamps.append(packet.pts)
            self._num_repeats += num_repeats
            self._last_duration = packet.duration or 0

    @property
    def count(self) -> int:
        num_frames = len(self._stamps)
        if self._has_fields:
            num_frames = sum(1 for _ in self._first_fields(self._times(self._stamps)))
        return num_frames + self._num_repeats

    def stamps_before(self, limit: int | None) -> list[int]:
        """Return the sorted presentation timestamps below a limit; none if any is missing."""
        stamps = [stamp for stamp in self._presentation_stamps if stamp is not None]
        if limit is None or self._key_stamp is None or len(stamps) < len(self._stamps):
            return []
        return sorted(stamp for stamp in stamps if self._key_stamp <= stamp < limit)

    def frame_seconds(self) -> list[float]:
        """Return each frame's time in presentation order."""
        stamps = [stamp for stamp in self._presentation_stamps if stamp is not None]
        if len(stamps) < len(self._stamps):
            return [*self._first_fields(self._times(self._stamps))]
        # Packets are in decoding order. Sort each segment of a concatenated recording separately.
        parts: list[list[int]] = [[]]
        for stamp, (before, now) in zip(stamps, pairwise([None, *self._stamps]), strict=True):
            if self._has_jumps and before is not None and now is not None and now < before:
                parts.append([])
            # Leading frames of a cut stream depend on a missing reference frame.
            if len(parts) > 1 or stamp >= stamps[0]:
                parts[-1].append(stamp)
        return [*self._first_fields(self._times(stamp for part in parts for stamp in sorted(part)))]

    @property
    def seconds(self) -> float:
        """Duration including pauses."""
        nominal_seconds = self.count / self._fps
        first, last = (self._stamps[0], self._stamps[-1]) if self._stamps else (None, None)
        if first is None or last is None:
            return nominal_seconds
        length = (last - first + self._last_duration) * self._unit
        if abs(length - nominal_seconds) * self._fps > 2:
            *_, length = self._times(self._stamps)
            return length + max(self._last_duration * self._unit, 1 / self._fps)
        return nominal_seconds

    def _times(self, stamps: Iterable[int | None]) -> Iterator[float]:
        clock = Clock(2 * self._fps if self._has_fields else self._fps, self._has_jumps)
        for stamp in stamps:
            yield clock.seconds(None if stamp is None else stamp * self._unit)

    def _first_fields(self, times: Iterable[float]) -> Iterator[float]:
        """Yield one time per frame of interlaced video, skipping each frame's second field."""
        last = -math.inf
        for now in times:
            is_second = self._has_fields and now - last < 0.75 / self._fps
            last = -math.inf if is_second else now
            if not is_second:
                yield now


class Thinning:
    """Temporal subsampling to about a target frame rate.

    At a constant rate, every `step`-th frame is selected. At a variable rate, frames are selected
    by their timestamps.

    >>> thinning = Thinning(fps=30, target_fps=15)
    >>> [thinning.keeps(number / 30) for number in range(5)]
    [True, False, True, False, True]
    >>> [thinning.keeps(1 + number / 10) for number in range(3)]
    [True, True, True]
    """

    def __init__(self, fps: float, target_fps: float | None) -> None:
        self._fps, self._target_fps = fps, target_fps
        self.step = 1 if target_fps is None else max(1, round(fps / target_fps))
        self._last_kept: float | None = None
        self._last = 0.0

    def keeps(self, seconds: float) -> bool:
        """Return whether to keep the next frame, given its time."""
        since_previous, self._last = seconds - self._last, seconds
        if self._last_kept is not None and not self._is_due(
            seconds - self._last_kept, since_previous
        ):
            return False
        self._last_kept = seconds
        return True

    def _is_due(self, since_kept: float, since_last: float) -> bool:
        if self._target_fps is None:
            return True
        nominal_step = 1 / self._fps
        if not since_last or abs(since_last - nominal_step) < ROUNDING:
            return since_kept > (self.step - 0.5) * nominal_step
        # Keep this frame if it is closer to the target time than the next is expected to be.
        return since_kept > 1 / self._target_fps - since_last / 2

"""When a video's frames are shown, how many are, and which are kept at a lower frame rate."""

import math
from collections.abc import Iterable, Iterator
from itertools import pairwise

import av

# Farther back than decoders reorder frames: the time stamps have begun anew.
MOST_REORDERED = 16
# Discs and broadcasts may jump by more within a film, FFmpeg's `dts_delta_threshold`.
LONGEST_PAUSE = 10.0
# Of time stamps: many containers count milliseconds.
ROUNDING = 0.0015


class Clock:
    """Seconds from the first frame on, from the time stamps of a file.

    Where the stamps of a joined recording begin anew, the next frame follows the last one. Frames
    without a stamp are evenly spaced.

    If it `has_jumps`, long pauses are jumps of the stamps, as in MPEG streams. If it `is_even`,
    stamps after the first are ignored. `start` is the first frame's stamp, where the frames before
    a time are left out.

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
        """When the next frame is shown, never before the last one."""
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
        if is_jump or elapsed < self._last - MOST_REORDERED * self._step:
            self._start, elapsed = stamp - following, following
        self._last = max(self._last, elapsed)
        return self._last


class ShownFrames:
    """The frames that players show of a file, told by its packets.

    They show nothing that an edit list hides, nor the rest of a scene with which a cut stream
    begins, before its first whole picture.

    Args:
        fps: Usual frames per second.
        unit: Of the packets' time stamps, in seconds.
        has_jumps: See `Clock`.
        has_fields: Whether the two fields of a frame come in packets of their own.

    Attributes:
        num_lost: Packets that could not be decoded.
    """

    def __init__(
        self, fps: float, unit: float, has_jumps: bool = False, has_fields: bool = False
    ) -> None:
        self._fps, self._unit = fps, unit
        self._has_jumps, self._has_fields = has_jumps, has_fields
        self._has_key = False
        self._stamps: list[int | None] = []
        self._presentation_stamps: list[int | None] = []
        self._num_repeats = self._last_duration = self.num_lost = 0

    def add(self, packet: "av.Packet[av.VideoStream]", num_repeats: int) -> None:
        """Take the next packet, before which the frame before it was shown again so often."""
        if not self._has_key and packet.is_keyframe:
            self._has_key = True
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

    def frame_seconds(self) -> list[float]:
        """Return when each frame is shown, in the order in which a decoder yields them."""
        stamps = [stamp for stamp in self._presentation_stamps if stamp is not None]
        if len(stamps) < len(self._stamps):
            return [*self._first_fields(self._times(self._stamps))]
        # Packets are in decoding order. Each part of a joined recording is sorted by itself.
        parts: list[list[int]] = [[]]
        for stamp, (before, now) in zip(stamps, pairwise([None, *self._stamps]), strict=True):
            if self._has_jumps and before is not None and now is not None and now < before:
                parts.append([])
            # The leading frames of a cut stream refer to a picture that is gone.
            if len(parts) > 1 or stamp >= stamps[0]:
                parts[-1].append(stamp)
        return [*self._first_fields(self._times(stamp for part in parts for stamp in sorted(part)))]

    @property
    def seconds(self) -> float:
        """Length with its pauses."""
        evenly = self.count / self._fps
        first, last = (self._stamps[0], self._stamps[-1]) if self._stamps else (None, None)
        if first is None or last is None:
            return evenly
        length = (last - first + self._last_duration) * self._unit
        if abs(length - evenly) * self._fps > 2:
            *_, length = self._times(self._stamps)
            return length + max(self._last_duration * self._unit, 1 / self._fps)
        return evenly

    def _times(self, stamps: Iterable[int | None]) -> Iterator[float]:
        clock = Clock(self._fps * (1 + self._has_fields), self._has_jumps)
        for stamp in stamps:
            yield clock.seconds(None if stamp is None else stamp * self._unit)

    def _first_fields(self, times: Iterable[float]) -> Iterator[float]:
        """Drop the time of each second field, which comes half a frame after the first."""
        last = -math.inf
        for now in times:
            is_second = self._has_fields and now - last < 0.75 / self._fps
            last = -math.inf if is_second else now
            if not is_second:
                yield now


class Thinning:
    """Chooses frames that are about so far apart as those of a lower frame rate.

    At an even rate that is every n-th frame, n being `step`. Elsewhere the frames that are farther
    apart are kept more often.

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
        """Whether the next frame is kept, shown at this time."""
        passed, self._last = seconds - self._last, seconds
        if self._last_kept is not None and not self._is_due(seconds - self._last_kept, passed):
            return False
        self._last_kept = seconds
        return True

    def _is_due(self, since_kept: float, since_last: float) -> bool:
        if self._target_fps is None:
            return True
        usual = 1 / self._fps
        if not since_last or abs(since_last - usual) < ROUNDING:
            return since_kept > (self.step - 0.5) * usual
        # This frame is nearer to the wanted time than the one before it.
        return since_kept > 1 / self._target_fps - since_last / 2

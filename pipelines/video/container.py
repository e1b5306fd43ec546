"""Decoding with FFmpeg: the frames that a player would show, numbered as in the video's index."""

import hashlib
from collections.abc import Container, Iterable, Iterator
from contextlib import closing, suppress
from functools import cached_property
from itertools import chain, islice
from pathlib import Path
from typing import TYPE_CHECKING

import av
import numpy as np

from pipelines.io.errors import UnreadableVideoError
from pipelines.io.file_identity import with_clock
from pipelines.video.demuxing import COMPLETE_SHARE, Demuxer
from pipelines.video.index_cache import cached_index
from pipelines.video.picture import NumberedFrame, Orientation, displayed_size, orientation_of
from pipelines.video.skipped_packets import find_skips
from pipelines.video.video_index import MAX_REORDERED_FRAMES, VideoIndex

if TYPE_CHECKING:
    from pipelines.video.demuxing import Packet

# With B-frames, the gaps of a skip are up to this many frames from it.
SKIP_STEPS = range(-8, 9)


class VideoContainer(Demuxer):
    """An open video file. Starting a new iterator over its frames invalidates earlier ones."""

    _num_lost = 0  # Packets that could not be decoded.
    _near_skips: Container[int] = ()  # The frames around the skips that `restored` has found.
    # The first decoded frame's time or number, which is subtracted from those of all frames.
    _origin: float | None = None

    @cached_property
    def index(self) -> VideoIndex:
        # Don't cache the index of a folder of frames: editing a frame leaves the folder's mtime
        # unchanged.
        if self._file.frames:
            return self.read_index()
        return cached_index(self._path, self.read_index)

    @property
    def has_empty_entries(self) -> bool:
        """Whether this is an AVI with empty index entries, which inflate its declared rate."""
        rate = self._stream.average_rate
        return bool(self._is_avi and rate and self.index.fps != float(rate))

    @property
    def is_divisible(self) -> bool:
        """Whether the video can be decoded in separate parts. Changing this rule reruns jobs."""
        is_reordered = self._is_avi and self._stream.cctx.has_b_frames
        has_fields = len(self.index.numbers) > 1.25 * self.index.num_frames
        has_length = self._file.frames or (self._container.duration and not self._is_raw)
        return bool(has_length and not (is_reordered or self._has_jumps or has_fields))

    @property
    def _numbers_by_time(self) -> bool:
        """Whether to number frames by their presentation times, which an MP4's header omits."""
        return self._is_mp4 and not (self.index.is_by_packet or self.index.is_inferred)

    def checksum(self) -> str:
        """Hash the content and any inferred frame rate. Features are cached by this hash."""
        digest = hashlib.sha256(str(self.index.fps).encode() if self._file.frames else b"")
        clock_key, self._is_at_start = self.index.clock_key, False
        self._file.seek(0)
        while block := self._file.read(2**18):
            digest.update(block)
        return with_clock(digest.hexdigest(), clock_key)

    @property
    def encoding(self) -> tuple[object, ...]:
        """The codec and its parameters, which the files of one camera or encoder share."""
        return self._stream.name, self._stream.cctx.extradata, self.height, self.width

    def displayed_size(self) -> tuple[int, int]:
        rotation = Orientation()
        if not self._is_avi:  # AVI has no rotation metadata.
            rotation = next((orientation_of(frame) for _, frame in self.frames()), rotation)
        return displayed_size(rotation, self.height, self.width, self.pixel_aspect)

    def check_complete(self, num_frames: int) -> None:
        """Raise an UnreadableVideoError of kind "truncated" if too many frames are missing."""
        index = self.index
        if index.num_expected or self._num_lost > (1 - COMPLETE_SHARE) * index.num_frames:
            expected = max(index.num_expected, index.num_frames)
            num_frames = min(num_frames, max(0, index.num_frames - self._num_lost))
            raise UnreadableVideoError(
                "truncated", f"{self._path}: {num_frames} of {expected} frames can be read"
            )

    def restored(
        self, frames: Iterable[NumberedFrame]
    ) -> Iterator[tuple[float, int, av.VideoFrame]]:
        """Yield the time and number of each frame. Number -1 repeats a frame for a lost one.

        Only damage counts as a loss, not a pause or a frame that is coded as unchanged.
        """
        index, skips = self.index, self._find_skips()
        self._near_skips = {number + step for number in skips for step in SKIP_STEPS}
        previous, shift = None, 0.0
        for number, frame in frames:
            first = previous[1] + 1 if previous else 0
            shift += sum(skips.get(n, 0) for n in range(first, number + 1))
            seconds = index.seconds_of(number) + shift
            if previous and (self._num_lost or number in self._near_skips):
                num_steps = number - previous[1]
                if number in self._near_skips:  # The index lacks the lost frames.
                    num_steps = max(1, round((seconds - previous[0]) * index.fps))
                for time in np.linspace(previous[0], seconds, num_steps + 1)[1:-1].tolist():
                    yield time, -1, previous[2]
            yield (previous := (seconds, number, frame))

    def _find_skips(self) -> dict[int, float]:
        """Return `find_skips` in seconds by frame number; without a gap, only an AVI has any."""
        index, skips = self.index, dict[int, float]()
        if self._is_avi or (np.diff(index.times) > 1.5 / index.fps).any():
            with closing(Demuxer(self._path)) as video, suppress(av.FFmpegError, IndexError):
                for count, num_ticks in find_skips(video._container, video._stream):
                    skips[int(index.numbers[count])] = float(
                        num_ticks * (video._stream.time_base or 0)
                    )
        return skips

    def frames(self, first: int = 0) -> Iterator[NumberedFrame]:
        """Yield the frames from a keyframe at or before number `first`, except corrupt ones."""
        keyframes = self.index.keyframes
        key, step = int(np.searchsorted(keyframes["frame"], first, side="right")) - 1, 1
        key = key if first > 0 else 0
        if key > 0 and self._origin is None and not self.index.is_by_packet:
            next(self.frames(), None)
        # Fall back to earlier keyframes, since decoding from a keyframe may begin after frame
        # `first`: the keyframe may be reordered, or the decoder may need more frames to recover.
        while key > 0:
            if frames := self._frames_from_keyframe(key, first):
                return frames
            key, step = key - step, 2 * step
        self._rewind()
        self._num_lost = 0
        return self._with_repeats(self._decode(enumerate(self._packets()), -1))

    def spread_frames(self, num: int) -> Iterator[av.VideoFrame]:
        """Yield about `num` frames from all over the video, or all frames of a short one."""
        index = self.index
        if index.num_frames <= num:
            yield from (frame for _, frame in self.frames())
            return
        # The gap between sampled frames grows with `count`. Don't make the gaps equal: cached
        # features depend on which frames are sampled.
        following, slack = 0, 1e-6 + (0.5 / index.fps if self._is_avi else 0)
        for count in range(num):
            seconds = index.seconds_of(following) + count * index.seconds / num
            first = index.number_at(seconds + slack) if following < index.num_frames else 0
            for number, frame in islice(self.frames(first), 1):
                following = number + 1
                yield frame

    def _frames_from_keyframe(self, key: int, latest: int) -> Iterator[NumberedFrame] | None:
        """Decode from keyframe `key`; return None if the first frame's number exceeds `latest`."""
        keyframe, is_stamped = self.index.keyframes[key], self.index.is_by_packet
        is_delayed = self._stream.cctx.reorder_depth and not self._numbers_by_time
        is_at_end = len(self.index.numbers) - keyframe["packet"] <= MAX_REORDERED_FRAMES
        if is_delayed and is_at_end and not is_stamped:
            return None  # Frames that are flushed after the last packet can't be numbered.
        if not (start := next(packets := self._seek(key), None)):
            return None
        frames = self._decode(chain([start], packets), int(keyframe["frame"]) - 1)
        is_last = not (self.index.keyframes["frame"][key + 1 :][:1] <= latest).any()
        for number, frame in frames:
            # FFmpeg drops the B-frames of interlaced MPEG-4 up to the next keyframe.
            is_spoiled = frame.interlaced_frame and self._stream.name == "mpeg4" and is_last
            if number > latest or is_spoiled:
                break
            # In an open GOP, the frames shown before the keyframe depend on skipped ones.
            if frame.pts == start[1].pts or number > keyframe["frame"] + MAX_REORDERED_FRAMES:
                return self._with_repeats(chain([(number, frame)], frames))
        return None

    def _seek(self, key: int) -> Iterator[tuple[int, Packet]]:
        """Return the packets from a keyframe on, with their indices.

        FFmpeg's seeks are inexact, so aim at the previous keyframe and read on to a known packet.
        """
        previous, keyframe = self.index.keyframes[key - 1 : key + 1]
        field, anchor = self.index.address, int(keyframe["anchor"])
        if previous["anchor"] and self._try_seek(int(previous["address"]), field == "pos"):
            for packet in (packets := self._packets()):
                address = getattr(packet, field)
                if (address, packet.size) == (keyframe["address"], keyframe["size"]):
                    counted = enumerate(chain([packet], packets), anchor)
                    return islice(counted, int(keyframe["packet"]) - anchor, None)
                if packet.is_keyframe and address is not None and address > keyframe["address"]:
                    break
        self._rewind()
        return islice(enumerate(self._packets()), int(keyframe["packet"]), None)

    def _decode(
        self, packets: Iterable[tuple[int, Packet]], number: int
    ) -> Iterator[NumberedFrame]:
        """Decode (index, packet) pairs into frames, whose numbers ascend and exceed `number`."""
        damaged = range(0)  # The indices of the packets that follow a damaged one.
        for count, packet in chain(packets, [(-1, None)]):
            if packet is not None and not self._numbers_by_time:
                # The decoder copies `pts` to the frame, which thus identifies its packet.
                packet.pts = count
            frames = self._decoded(packet)
            self._num_lost += frames is None
            if frames is None or (packet and packet.is_corrupt):
                damaged = range(count, count + MAX_REORDERED_FRAMES)
            for frame in frames or ():
                if packet is None:  # PyAV sets no time base on flushed frames.
                    frame.time_base = self._stream.time_base or frame.time_base
                if (listed := self._find_number(frame, count)) == -1:
                    continue
                # After damage, a frame may come too late, and would displace all later ones.
                if (
                    (number in self._near_skips or count in damaged)
                    and listed is not None
                    and listed <= number
                ):
                    continue
                number = max(number + 1, listed or 0)
                yield number, frame

    def _find_number(self, frame: av.VideoFrame, count: int) -> int | None:
        """Return a frame's number, or -1 if it isn't shown.

        `count` is the index of the packet that was last sent to the decoder.
        """
        index, numbers = self.index, self.index.numbers
        if frame.pts is not None and index.is_by_packet and frame.pts < len(numbers):
            number = int(numbers[frame.pts])
            return min(number, count) if count >= 0 else number  # in case of a corrupt timestamp
        if self._numbers_by_time and (seconds := frame.time) is not None:
            self._origin = seconds if self._origin is None else self._origin
            return index.number_at(seconds - self._origin + 1e-6)
        if index.is_by_packet or not 0 <= count < len(numbers):
            return None
        if numbers[count] < 0:
            return -1
        # Without presentation times: the decoder returns frames in order, with a known delay.
        number = max(0, int(numbers[max(0, count - self._stream.cctx.reorder_depth)]))
        self._origin = number if self._origin is None else self._origin
        return max(0, number - int(self._origin))

    def _with_repeats(self, frames: Iterator[NumberedFrame]) -> Iterator[NumberedFrame]:
        """Repeat each frame of an AVI once for every empty index entry that follows it."""
        numbers = self.index.numbers
        if not self._is_avi or len(numbers) >= self.index.num_frames:
            yield from frames
            return
        for number, frame in frames:
            following = numbers[np.searchsorted(numbers, np.int32(number), side="right") :][:1]
            for repeat in range(number, following[0] if len(following) else number + 1):
                yield repeat, frame


def read_index(path: Path) -> VideoIndex:
    """Return a video's index, without opening the file if it is cached."""

    def read() -> VideoIndex:
        with closing(Demuxer(path)) as video:
            return video.read_index()

    return cached_index(path, read)


def video_seconds(path: Path) -> float:
    return read_index(path).seconds

"""Demuxing and decoding with FFmpeg: the frames that a player would show, within size limits."""

import hashlib
from collections.abc import Iterable, Iterator
from contextlib import closing
from functools import lru_cache
from itertools import accumulate, chain, dropwhile, islice, pairwise
from pathlib import Path
from typing import TYPE_CHECKING

import av
from av.format import Flags

from pipelines.io.errors import UnreadableVideoError, check_memory
from pipelines.io.file_identity import file_key
from pipelines.video.media import MAX_FRAME_PIXELS, MediaFile, video_streams
from pipelines.video.picture import Orientation, displayed_size, orientation_of
from pipelines.video.times import LONGEST_PAUSE, ROUNDING, Clock, ShownFrames

# Without these limits, a crafted file of a few kB can take hours. They count frames and pixels
# rather than time, so that slow and fast machines accept the same videos.
MAX_FRAMES = 2**20  # ten hours at 30 fps
MAX_PIXELS = 2**39  # summed over all frames: 2.5 hours of 1080p

# Number of packets whose timestamps are used to estimate the frame rate.
NUM_TIMED = 1000
LONGEST_STEP = 1.0  # seconds; longer gaps between frames are pauses
# Number of packets decoded to detect separately coded interlaced fields.
NUM_DECODED = 24
PROGRESSIVE = 1  # AV_FIELD_PROGRESSIVE

# Fraction of the declared frames that a file must have; container metadata is imprecise.
COMPLETE_SHARE = 0.9

if TYPE_CHECKING:
    Packet = av.Packet[av.VideoStream]


class VideoContainer:
    """An open video file. With `is_header_only` it opens faster, but frames must not be read.

    Attributes:
        fps: Frames per second, without pauses.
        height: Height of the coded frames in px.
        width: Width of the coded frames in px.
        pixel_aspect: Width of a pixel divided by its height.
        num_listed: Frame count from the header; 0 if it is missing or unreliable.

    Raises:
        UnreadableVideoError: Kind "missing", "empty", "unreadable" or "too-large"; "too-large"
            can also occur while decoding.
        MachineError: On an I/O, memory or permission failure, in any method.
    """

    def __init__(self, path: Path, is_header_only: bool = False) -> None:
        self._path = path
        self._file = MediaFile(path, is_header_only)
        self._has_fields = False
        self._shown = ShownFrames(1, 1)
        self._resumed: Iterator[av.VideoFrame] | None = None  # the frames after a `seek`
        try:
            self._container = self._file.open()
            self._stream = self._video_stream()
            self.fps = self._frame_rate()
            num_frames = self._in_frames(self._stream.frames)
            self._check_limits(num_frames, 0)
        except BaseException as error:
            self._file.close()
            if isinstance(error, UnreadableVideoError):
                check_memory(path)
            raise
        self.height, self.width = self._stream.height, self._stream.width
        self.pixel_aspect = float(self._stream.sample_aspect_ratio or 1)
        # MP4 counts only the first fragment, and includes frames hidden by the edit list.
        self.num_listed = 0 if "mp4" in self._container.format.name else num_frames
        if self._file.frames:
            self.num_listed = self._file.frames.num_frames
        self.size_bytes = self._file.size_bytes

    def close(self) -> None:
        self._container.close()
        self._file.close()

    def checksum(self) -> str:
        self._file.seek(0)
        # Features are cached by checksum, so include a frame folder's rate.
        digest = hashlib.sha256(str(self.fps).encode() if self._file.frames else b"")
        while block := self._file.read(2**18):
            digest.update(block)
        return digest.hexdigest()

    def displayed_size(self) -> tuple[int, int]:
        rotation = Orientation()
        if not self._is_avi:  # AVI has no rotation metadata.
            rotation = next(map(orientation_of, self.frames()), rotation)
            self._reopen()
        return displayed_size(rotation, self.height, self.width, self.pixel_aspect)

    def count_frames(self) -> int:
        """Count the frames without decoding them."""
        for num_packets, _ in enumerate(self._packets(), start=1):
            self._check_limits(num_packets, num_packets * self.height * self.width)
        return self._shown.count

    def frame_seconds(self) -> list[float]:
        """Return each frame's time in seconds, consistent with `clock`, without decoding."""
        num_frames = self.count_frames()
        if self._is_avi:
            return [number / self.fps for number in range(num_frames)]
        return self._shown.frame_seconds()

    def may_pause_longer_than(self, seconds: float) -> bool:
        """Return False if the file's index shows that no step between frames is that long.

        MP4 and AVI index every frame, which saves reading the file. Matroska indexes key frames.
        """
        if self._file.frames:
            return False
        unit = float(self._stream.time_base or 0)
        times = sorted(entry.timestamp * unit for entry in self._stream.index_entries)
        if self._has_jumps or not times:
            return True
        times.append(times[0] + self.seconds)
        return any(after - before > seconds for before, after in pairwise(times))

    def scan_timestamps(self) -> tuple[list[float], float]:
        """Return the times of the stored frames, and the seconds of jumps that `clock` skips.

        Unlike `frame_seconds`, this omits the repeats of AVI, and accepts videos of any length.
        """
        self._reopen()
        stamps, steps = [], []
        for packet, num_repeats in self._packets():
            steps.append(1 + num_repeats)
            if self._has_jumps and packet.dts is not None:
                stamps.append(float(packet.dts * packet.time_base))
        if self._is_avi:
            return [(number - 1) / self.fps for number in accumulate(steps)], 0.0
        jumps = (after - before for before, after in pairwise(stamps))
        return self._shown.frame_seconds(), sum(jump for jump in jumps if jump > LONGEST_PAUSE)

    @property
    def delay_seconds(self) -> float:
        """Time from the start of the sound to the first frame."""
        starts = [
            float(stream.start_time * stream.time_base)
            for stream in (self._stream, *self._container.streams.audio)
            if stream.start_time is not None and stream.time_base
        ]
        return starts[0] - min(starts) if starts and self._stream.start_time is not None else 0.0

    def frames(self) -> Iterator[av.VideoFrame]:
        """Yield decoded frames, skipping those that cannot be decoded."""
        resumed, self._resumed = self._resumed, None
        return resumed or self._frames_of(self._packets())

    def frames_from(self, seconds: float) -> tuple[list[float | None], Iterator[av.VideoFrame]]:
        """Start decoding at a keyframe before a time; unlike `seek`, account for every frame.

        Returns the timestamps of the skipped frames, and the remaining frames. Nothing is skipped
        unless `can_skip_frames`.
        """
        key = self._keyframe_before(seconds) if seconds > 0 and self.can_skip_frames else None
        self._reopen()
        if key is None:
            return [], self.frames()
        packets = dropwhile(lambda pair: self._stamp(pair[0]) != key, self._packets())
        first_packet = [(packet, 0) for packet, _ in islice(packets, 1)]
        frames = self._frames_of(chain(first_packet, packets))
        if first_packet and self._is_avi:
            return [None] * (self._shown.count - 1), frames
        # In an open GOP, the frames shown before the keyframe depend on skipped ones.
        for frame in dropwhile(lambda frame: frame.pts is not None and frame.pts < key, frames):
            stamps, unit = self._shown.stamps_before(frame.pts), frame.time_base
            if stamps and unit:
                times = (stamp * unit.numerator / unit.denominator for stamp in stamps)
                return [*times], chain([frame], frames)
            break
        return self.frames_from(0)

    def _keyframe_before(self, seconds: float) -> int | None:
        self._reopen()
        self._skip_about(seconds)
        keyframes = (packet for packet in self._first_packets(NUM_TIMED) if packet.is_keyframe)
        return next(map(self._stamp, keyframes), None)

    def _stamp(self, packet: "Packet") -> int | None:
        return packet.dts if self._is_avi else packet.pts

    def _frames_of(self, packets: Iterable[tuple["Packet", int]]) -> Iterator[av.VideoFrame]:
        num_frames = num_pixels = 0
        last: list[av.VideoFrame] = []
        for packet, num_repeats in packets:
            for frame in [*last * num_repeats, *self._decoded(packet)]:
                num_frames += 1
                num_pixels += frame.height * frame.width
                self._check_limits(num_frames, num_pixels)
                last = [frame]
                yield frame
        for frame in self._decoded(None):
            frame.time_base = self._stream.time_base or frame.time_base  # PyAV omits it.
            yield frame

    def clock(self, start: float | None = None) -> Clock:
        """Return a `Clock` that converts frame timestamps to seconds since the first frame."""
        # AVI has no timestamps, and FFmpeg guesses them incorrectly with B-frames.
        return Clock(self.fps, self._has_jumps, start, is_even=self._is_avi)

    def seek(self, seconds: float) -> float:
        """Make `frames` begin with a keyframe at or before a time, or else at the start.

        Call before reading a frame. Returns the timestamp of the video's first frame, which is the
        origin of `seconds`.
        """
        first, margin = self._next_stamp(), 0.0
        # FFmpeg can land too late: by a keyframe interval in MPEG streams, which have no index,
        # and by a few frames with B-frames. So check the first frame, and back off exponentially.
        while first is not None and margin < seconds and not self._is_joined:
            if self._try_seek(first + seconds - margin):
                frames = self._frames_from_keyframe()
                frame = next(frames, None)
                if frame and frame.pts is not None and frame.time <= first + seconds + ROUNDING:
                    self._resumed = chain([frame], frames)
                    return first
            margin = max(1.0, 2 * margin)
        self._reopen()
        return first or 0.0

    def _frames_from_keyframe(self) -> Iterator[av.VideoFrame]:
        packets = self._packets()
        if self._has_jumps:
            # The first packet may be the tail of a frame, with the next one's timestamp. Packets
            # without a position have none stored, and FFmpeg would extrapolate from that one.
            packets = dropwhile(lambda pair: pair[0].pos is None, islice(packets, 1, None))
        return self._frames_of(dropwhile(lambda pair: not pair[0].is_keyframe, packets))

    def _skip_about(self, seconds: float) -> None:
        """Seek to about `seconds` after the next frame, or to the start if that is impossible."""
        stamp = self._next_stamp()
        if stamp is None or self._is_joined or not self._try_seek(stamp + seconds):
            self._reopen()

    def _next_stamp(self) -> float | None:
        return next((frame.time for frame in self.frames()), None)

    def _try_seek(self, stamp: float) -> bool:
        try:
            self._container.seek(round(stamp * av.time_base))
        except av.FFmpegError:
            check_memory(self._path)
            return False
        return True

    def spread_frames(self, num: int) -> Iterator[av.VideoFrame]:
        """Yield about `num` frames from all over the video, or all frames of a short one."""
        if self.num_declared <= num:
            yield from self.frames()
            return
        _, seconds = self._declared()
        for number in range(num):
            # The distances add up, but cached features depend on which frames these are.
            self._skip_about(number * seconds / num)
            yield from islice(self.frames(), 1)

    def check_complete(self, num_frames: int) -> None:
        """Raise an UnreadableVideoError of kind "truncated" if too many frames are missing."""
        shown = self._shown
        if shown.num_lost <= (1 - COMPLETE_SHARE) * shown.count and self._is_at_end():
            return
        expected = max(self.num_declared, shown.count)
        raise UnreadableVideoError(
            "truncated", f"{self._path}: {num_frames} of {expected} frames can be read"
        )

    @property
    def seconds(self) -> float:
        """Duration including pauses, measured from the packets if the header is unreliable."""
        if self._file.frames:
            return self.num_listed / self.fps
        if self._has_jumps:
            # In segments concatenated with `cat`, the header describes only one of them.
            return _seconds_by_frames(self._path, file_key(self._path))
        start, declared = self._declared()
        if declared and start < LONGEST_STEP:
            return max(declared, self.num_listed / self.fps)
        self.count_frames()
        return self.seconds_read

    @property
    def seconds_read(self) -> float:
        return self._shown.seconds

    @property
    def num_declared(self) -> int:
        """Frame count from the header, or else from the duration; 0 if both are missing."""
        return self.num_listed or round(self._declared()[1] * self.fps)

    @property
    def can_skip_frames(self) -> bool:
        """Whether packets can be matched to frames; not in MPEG streams or AVI with B-frames."""
        is_reordered = self._is_avi and self._stream.codec_context.has_b_frames
        return not (is_reordered or self._has_jumps or self._has_fields)

    @property
    def _is_avi(self) -> bool:
        return self._container.format.name == "avi"

    @property
    def _has_jumps(self) -> bool:
        return Flags.ts_discont in Flags(self._container.format.flags)

    @property
    def _is_joined(self) -> bool:
        """Whether the timestamps restart or jump, so that they can't be sought."""
        return self._has_jumps and abs(self.seconds - self._declared()[1]) > LONGEST_STEP

    def _video_stream(self) -> av.VideoStream:
        """Select the main video stream, ignoring cover art, and make decoding single-threaded."""
        streams, candidates = self._container.streams, video_streams(self._container)
        if not candidates:
            content = "only cover art" if streams.video else "no video stream"
            raise UnreadableVideoError("unreadable", f"{self._path} has {content}")
        best = streams.best("video")
        stream = next((candidate for candidate in candidates if candidate is best), candidates[0])
        if stream.codec_context is None:
            raise UnreadableVideoError(
                "unreadable",
                f"{self._path}: FFmpeg does not support its codec; convert it to H.264",
            )
        if not self._is_avi:  # AVI's count may include empty entries, see `_in_frames`.
            self._check_limits(stream.frames, 0)
        if not 0 < stream.height * stream.width <= MAX_FRAME_PIXELS:
            # FFmpeg reports no size for some oversized frames.
            raise UnreadableVideoError(
                "too-large" if stream.height else "unreadable",
                f"{self._path} has frames of more than {MAX_FRAME_PIXELS} px or of unknown size",
            )
        stream.thread_type = "NONE"
        stream.codec_context.thread_count = 1
        stream.codec_context.options = {"max_pixels": str(MAX_FRAME_PIXELS)}
        return stream

    def _frame_rate(self) -> float:
        if self._file.frames:
            return self._file.frames.fps
        stream, codec = self._stream, self._stream.codec_context
        rate = stream.average_rate or stream.guessed_rate
        if not rate:
            raise UnreadableVideoError("unreadable", f"{self._path} declares no frame rate")
        if self._container.format.name.endswith("_pipe"):
            return float(rate)
        if codec.name == "h264" and codec.field_order != PROGRESSIVE:
            self._has_fields = self._has_separate_fields()
        elif stream.frames and rate == stream.guessed_rate:
            return float(rate)
        # Browsers declare 1000 fps, and pauses in a recording lower the average rate.
        candidates = [rate]
        if self._is_avi and self._stream.frames and self._stream.guessed_rate:
            # The declared rate may count empty entries, see `_in_frames`.
            candidates.append(self._stream.guessed_rate)
        step = self._mean_step()
        for candidate in candidates:
            if not step or 0.8 < step * candidate < 1.25:
                return float(candidate)
        return 1 / step

    def _mean_step(self) -> float:
        """Return the mean seconds between the first frames, without pauses; 0 if unknown."""
        times = [
            float(stamp * packet.time_base)
            for packet in self._first_packets(NUM_TIMED)
            if (stamp := packet.dts if self._has_jumps else packet.pts) is not None
        ]
        if not self._has_jumps:
            times.sort()
        self._reopen()
        # Cameras may send frames in bursts with equal timestamps.
        pairs = pairwise(times[::2] if self._has_fields else times)
        steps = sorted(after - before for before, after in pairs if after >= before)
        if steps and steps[len(steps) // 2] <= LONGEST_STEP:
            steps = [step for step in steps if step <= LONGEST_STEP]
        return sum(steps) / max(1, len(steps))

    @property
    def has_empty_entries(self) -> bool:
        """Whether this is an AVI that declares the rate of its entries, and not of its frames."""
        rate = self._stream.average_rate
        return bool(self._is_avi and rate and self.fps != float(rate))

    def _in_frames(self, num_entries: int) -> int:
        """Convert a number of index entries to frames.

        In AVI, the declared rate is that of the entries. `ffmpeg -c copy` writes several for each
        frame, of which all but one are empty.
        """
        if self._is_avi and self._stream.average_rate:
            return round(num_entries * self.fps / self._stream.average_rate)
        return num_entries

    def _has_separate_fields(self) -> bool:
        """Return whether each interlaced field has a separate packet, as with camcorders."""
        num_packets = num_frames = 0
        for packet in self._first_packets(NUM_DECODED):
            if num_packets or packet.is_keyframe:
                num_packets += 1
                num_frames += len(self._decoded(packet))
        num_frames += len(self._decoded(None))
        self._reopen()
        return num_frames < 0.75 * num_packets

    def _first_packets(self, num_packets: int) -> Iterator["Packet"]:
        try:
            packets = islice(self._container.demux(self._stream), num_packets)
            yield from (packet for packet in packets if packet.size)
        except (av.FFmpegError, MemoryError, IndexError):
            check_memory(self._path)

    def _reopen(self) -> None:
        self._container.close()
        self._container = self._file.open()
        self._stream = self._video_stream()

    def _packets(self) -> Iterator[tuple["Packet", int]]:
        """Yield each non-empty packet and the number of repeats of the preceding frame."""
        unit, is_avi = float(self._stream.time_base or 0), self._is_avi
        is_image = self._container.format.name.endswith("_pipe") and not self._file.frames
        shown = ShownFrames(self.fps, unit, self._has_jumps, self._has_fields)
        self._shown, next_number, num_left = shown, None, self.num_listed
        has_empty_entries = self.has_empty_entries
        try:
            for packet in self._container.demux(self._stream):
                if not packet.size:
                    continue
                num_repeats = 0
                if is_avi and packet.dts is not None:
                    # Capture tools write empty entries for unchanged frames.
                    number = self._in_frames(packet.dts) if has_empty_entries else packet.dts
                    if next_number is not None:
                        number = max(number, next_number)
                        num_repeats = max(0, min(number - next_number, num_left))
                    next_number = number + 1
                    num_left -= 1 + num_repeats
                shown.add(packet, num_repeats)
                yield packet, num_repeats
                if is_image:
                    return  # Phones append auxiliary images, such as HDR gain maps.
        except (av.FFmpegError, MemoryError, IndexError):
            # Treat as end of file; `check_complete` detects truncation. PyAV raises IndexError
            # after the last packet if the audio starts late.
            check_memory(self._path)

    def _decoded(self, packet: "Packet | None") -> list[av.VideoFrame]:
        try:
            frames = self._stream.decode(packet)
        except (av.FFmpegError, MemoryError):
            check_memory(self._path)
            self._shown.num_lost += 1
            return []
        if self._is_avi:
            # AVI has no timestamps. Use the position of the packet that completed the frame.
            for frame in frames:
                frame.pts = frame.dts
        return frames

    def _check_limits(self, num_frames: int, num_pixels: int) -> None:
        if num_frames > MAX_FRAMES or num_pixels > MAX_PIXELS:
            raise UnreadableVideoError(
                "too-large",
                f"{self._path} has more than {MAX_FRAMES} frames or {MAX_PIXELS} px in total; "
                "split it into clips",
            )

    def _is_at_end(self) -> bool:
        """Return whether the frames read so far cover the declared length."""
        if self.num_listed:
            return self._shown.count >= COMPLETE_SHARE * self.num_listed
        start, declared = self._declared()
        # Matroska files declare either their end time or their duration.
        min_seconds = COMPLETE_SHARE * (declared - start if start < declared else declared)
        return self._shown.seconds >= min_seconds or self._longest_stream() >= min_seconds

    def _declared(self) -> tuple[float, float]:
        """Return the header's (start, duration) in seconds; the duration may be an end time."""
        if self._file.frames:
            return 0.0, self.num_listed / self.fps
        if self._stream.duration and self._stream.time_base:
            return 0.0, float(self._stream.duration * self._stream.time_base)
        start, length = self._container.start_time or 0, self._container.duration or 0
        return max(0.0, start / av.time_base), length / av.time_base

    def _longest_stream(self) -> float:
        """Return the duration of the longest stream; audio may outlast the video."""
        times: dict[int, list[float]] = {stream.index: [] for stream in self._container.streams}
        try:
            self._container.seek(0)
            for packet in self._container.demux():
                if packet.pts is not None:
                    times[packet.stream_index].append(float(packet.pts * packet.time_base))
        except (av.FFmpegError, IndexError):
            return 0.0
        return max(
            max(stream_times) - min(stream_times) if stream_times else 0.0
            for stream_times in times.values()
        )


@lru_cache
def _seconds_by_frames(path: Path, state: object) -> float:
    """Measure a file's duration from its packets. `state` is a cache key."""
    with closing(VideoContainer(path)) as video:
        video.count_frames()
        return video.seconds_read


def video_seconds(path: Path) -> float:
    with closing(VideoContainer(path)) as video:
        return video.seconds

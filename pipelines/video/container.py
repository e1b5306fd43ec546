"""A video file as FFmpeg reads it: the frames of its film that players show, within limits."""

import hashlib
from collections.abc import Iterator
from contextlib import closing
from functools import lru_cache
from itertools import islice, pairwise
from pathlib import Path
from typing import TYPE_CHECKING

import av
from av.format import Flags

from pipelines.io.errors import UnreadableVideoError, check_memory
from pipelines.video.media import MAX_FRAME_PIXELS, MediaFile, films
from pipelines.video.picture import Orientation, displayed_size, orientation_of
from pipelines.video.times import Clock, ShownFrames

# Far above any clip. Without them a file of a few kB can take hours. They count frames and pixels,
# not seconds, so that a slow machine uses the same videos as a fast one.
MAX_FRAMES = 2**20  # ten hours at 30 frames a second
MAX_PIXELS = 2**39  # of all frames: a film of two and a half hours in 1080p

# Frames whose times tell the frame rate.
NUM_TIMED = 1000
LONGEST_STEP = 1.0  # seconds; longer ones are pauses
# Packets that tell whether fields come one by one.
NUM_DECODED = 24
PROGRESSIVE = 1  # AV_FIELD_PROGRESSIVE

# Containers round: a file with nine tenths of the declared frames counts as whole.
COMPLETE_SHARE = 0.9

if TYPE_CHECKING:
    Packet = av.Packet[av.VideoStream]


class VideoContainer:
    """An open video file.

    Attributes:
        fps: Frames per second, without pauses.
        height: Of the stored frames, in px.
        width: Likewise.
        pixel_aspect: Width of a pixel divided by its height.
        num_listed: Frames by the file's own count; 0 where it has none, or counts hidden ones.

    Raises:
        UnreadableVideoError: Kind "missing", "empty", "unreadable" or "too-large"; the last also
            while frames are read.
        MachineError: If the machine cannot read the file now. All methods raise it.
    """

    def __init__(self, path: Path) -> None:
        self._path = path
        self._file = MediaFile(path)
        self._has_fields = False
        self._shown = ShownFrames(1, 1)
        try:
            self._container = self._file.open()
            self._stream = self._film()
            self.fps = self._frame_rate()
        except BaseException as error:
            self._file.close()
            if isinstance(error, UnreadableVideoError):
                check_memory(path)
            raise
        self.height, self.width = self._stream.height, self._stream.width
        self.pixel_aspect = float(self._stream.sample_aspect_ratio or 1)
        # MP4 counts the first fragment alone, and also what its edit list hides.
        self.num_listed = 0 if "mp4" in self._container.format.name else self._stream.frames
        if self._file.frames:
            self.num_listed = self._file.frames.num_frames
        self.size_bytes = self._file.size_bytes

    def close(self) -> None:
        self._container.close()
        self._file.close()

    def checksum(self) -> str:
        """SHA-256 of the file, 64 hexadecimal digits."""
        self._file.seek(0)
        # Features are cached by the checksum, and depend on the frame rate.
        digest = hashlib.sha256(str(self.fps).encode() if self._file.frames else b"")
        while block := self._file.read(2**18):
            digest.update(block)
        return digest.hexdigest()

    def displayed_size(self) -> tuple[int, int]:
        """Height and width at which players show the video."""
        turn = Orientation()
        if not self._is_avi:  # which says nothing of turns
            turn = next(map(orientation_of, self.frames()), turn)
            self._reopen()
        return displayed_size(turn, self.height, self.width, self.pixel_aspect)

    def count_frames(self) -> int:
        """Count the frames without decoding them."""
        for num_packets, _ in enumerate(self._packets(), start=1):
            self._check_limits(num_packets, num_packets * self.height * self.width)
        return self._shown.count

    def frame_seconds(self) -> list[float]:
        """Return the time of each frame as `clock` tells it, without decoding."""
        num_frames = self.count_frames()
        if self._is_avi:
            return [number / self.fps for number in range(num_frames)]
        return self._shown.frame_seconds()

    def frames(self) -> Iterator[av.VideoFrame]:
        """Decode frame by frame; frames whose data cannot be decoded are left out."""
        num_frames = num_pixels = 0
        last: list[av.VideoFrame] = []
        for packet, num_repeats in self._packets():
            for frame in [*last * num_repeats, *self._decoded(packet)]:
                num_frames += 1
                num_pixels += frame.height * frame.width
                self._check_limits(num_frames, num_pixels)
                last = [frame]
                yield frame
        for frame in self._decoded(None):
            frame.time_base = self._stream.time_base or frame.time_base  # PyAV leaves it out
            yield frame

    def clock(self, start: float | None = None) -> Clock:
        """Tells the seconds from the first frame on of the frames' time stamps; see `Clock`."""
        # AVI has no time stamps, and FFmpeg's guesses are wrong where frames need later ones.
        return Clock(self.fps, self._has_jumps, start, is_even=self._is_avi)

    def seek(self, seconds: float) -> float:
        """Let `frames` begin shortly before a time, or with the first frame where that is unknown.

        Gives the time stamp of the video's first frame, from which seconds count.
        """
        first = next((frame.time for frame in self.frames()), None)
        is_joined = self._has_jumps and abs(self.seconds - self._declared()[1]) > LONGEST_STEP
        try:
            if first is not None and not is_joined:
                self._container.seek(round((first + seconds) * av.time_base))
                return first
        except av.FFmpegError:
            check_memory(self._path)
        self._reopen()
        return first or 0.0

    def spread_frames(self, num: int) -> Iterator[av.VideoFrame]:
        """About so many frames from all parts of the video; all of a short one."""
        if self.num_declared <= num:
            yield from self.frames()
            return
        _, seconds = self._declared()
        for number in range(num):
            self.seek(number * seconds / num)
            yield from islice(self.frames(), 1)

    def check_complete(self, num_frames: int) -> None:
        """Raise an error of kind "truncated" unless these are about all that players show."""
        shown = self._shown
        if shown.num_lost <= (1 - COMPLETE_SHARE) * shown.count and self._is_at_end():
            return
        expected = max(self.num_declared, shown.count)
        raise UnreadableVideoError(
            "truncated", f"{self._path}: {num_frames} of {expected} frames can be read"
        )

    @property
    def seconds(self) -> float:
        """Length with its pauses. Where the file does not say it for certain, its frames do."""
        if self._file.frames:
            return self.num_listed / self.fps
        if self._has_jumps:
            # Cameras' parts may have been joined by `cat`, and the file declares one of them.
            status = self._path.stat()
            return _seconds_by_frames(self._path, (status.st_size, status.st_mtime_ns))
        start, declared = self._declared()
        if declared and start < LONGEST_STEP:
            return max(declared, self.num_listed / self.fps)
        self.count_frames()
        return self.seconds_read

    @property
    def seconds_read(self) -> float:
        """Length of the frames that were read or counted, with its pauses."""
        return self._shown.seconds

    @property
    def num_declared(self) -> int:
        """Frames by the file's own count, or else by its length; 0 where it says neither."""
        return self.num_listed or round(self._declared()[1] * self.fps)

    @property
    def _is_avi(self) -> bool:
        return self._container.format.name == "avi"

    @property
    def _has_jumps(self) -> bool:
        return Flags.ts_discont in Flags(self._container.format.flags)

    def _film(self) -> av.VideoStream:
        """The stream that players show, not a cover picture, to be decoded in this thread."""
        streams, candidates = self._container.streams, films(self._container)
        if not candidates:
            seen = "only a cover picture" if streams.video else "no video stream"
            raise UnreadableVideoError("unreadable", f"{self._path} has {seen}")
        best = streams.best("video")
        stream = next((candidate for candidate in candidates if candidate is best), candidates[0])
        if stream.codec_context is None:
            raise UnreadableVideoError(
                "unreadable", f"{self._path}: FFmpeg does not know its codec; convert it to H.264"
            )
        self._check_limits(stream.frames, 0)
        if not 0 < stream.height * stream.width <= MAX_FRAME_PIXELS:
            # FFmpeg gives some frames above the limit no size.
            raise UnreadableVideoError(
                "too-large" if stream.height else "unreadable",
                f"{self._path} has frames of more than {MAX_FRAME_PIXELS} px or of no size",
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
            self._has_fields = self._are_fields_apart()
        elif stream.frames and rate == stream.guessed_rate:
            return float(rate)
        # Browsers declare 1000 frames a second, and a recorder's pause lowers the average.
        times = [
            float(stamp * packet.time_base)
            for packet in self._beginning(NUM_TIMED)
            if (stamp := packet.dts if self._has_jumps else packet.pts) is not None
        ]
        if not self._has_jumps:
            times.sort()
        self._reopen()
        # Cameras may send frames in bursts, so that some have the same time.
        pairs = pairwise(times[:: 1 + self._has_fields])
        steps = sorted(after - before for before, after in pairs if after >= before)
        if steps and steps[len(steps) // 2] <= LONGEST_STEP:
            steps = [step for step in steps if step <= LONGEST_STEP]
        usual = sum(steps) / max(1, len(steps))
        return float(rate) if not usual or 0.8 < usual * rate < 1.25 else 1 / usual

    def _are_fields_apart(self) -> bool:
        """Whether a frame's two fields come in packets of their own, as from camcorders."""
        num_packets = num_frames = 0
        for packet in self._beginning(NUM_DECODED):
            if num_packets or packet.is_keyframe:
                num_packets += 1
                num_frames += len(self._decoded(packet))
        num_frames += len(self._decoded(None))
        self._reopen()
        return num_frames < 0.75 * num_packets

    def _beginning(self, num_packets: int) -> Iterator["Packet"]:
        try:
            packets = islice(self._container.demux(self._stream), num_packets)
            yield from (packet for packet in packets if packet.size)
        except (av.FFmpegError, MemoryError, IndexError):
            check_memory(self._path)

    def _reopen(self) -> None:
        self._container.close()
        self._container = self._file.open()
        self._stream = self._film()

    def _packets(self) -> Iterator[tuple["Packet", int]]:
        """Packets with data, and how often the frame before each is shown again."""
        unit, is_avi = float(self._stream.time_base or 0), self._is_avi
        is_picture = self._container.format.name.endswith("_pipe")
        shown = ShownFrames(self.fps, unit, self._has_jumps, self._has_fields)
        self._shown, next_time, num_left = shown, None, self.num_listed
        try:
            for packet in self._container.demux(self._stream):
                if not packet.size:
                    continue
                num_repeats = 0
                if is_avi and packet.dts is not None:
                    # Where nothing has changed, capture tools write an entry without data.
                    if next_time is not None and packet.dts > next_time:
                        num_repeats = max(0, min(packet.dts - next_time, num_left))
                    next_time = packet.dts + 1
                    num_left -= 1 + num_repeats
                shown.add(packet, num_repeats)
                yield packet, num_repeats
                if is_picture:
                    return  # Phones append others, such as a map of brightness.
        except (av.FFmpegError, MemoryError, IndexError):
            # The file ends here; check_complete decides whether enough came. PyAV's IndexError
            # comes after the last packet where sound begins late.
            check_memory(self._path)

    def _decoded(self, packet: "Packet | None") -> list[av.VideoFrame]:
        try:
            return self._stream.decode(packet)
        except (av.FFmpegError, MemoryError):
            check_memory(self._path)
            self._shown.num_lost += 1
            return []

    def _check_limits(self, num_frames: int, num_pixels: int) -> None:
        if num_frames > MAX_FRAMES or num_pixels > MAX_PIXELS:
            raise UnreadableVideoError(
                "too-large",
                f"{self._path} has more than {MAX_FRAMES} frames or {MAX_PIXELS} px in all; cut it "
                "into clips",
            )

    def _is_at_end(self) -> bool:
        """Whether the frames that were read last as long as the file says."""
        if self.num_listed:
            return self._shown.count >= COMPLETE_SHARE * self.num_listed
        start, declared = self._declared()
        # Matroska files say when they end or how long they are.
        least = COMPLETE_SHARE * (declared - start if start < declared else declared)
        return self._shown.seconds >= least or self._longest_stream() >= least

    def _declared(self) -> tuple[float, float]:
        """When the file begins by its own clock, where its length may include that; the length."""
        if self._file.frames:
            return 0.0, self.num_listed / self.fps
        if self._stream.duration and self._stream.time_base:
            return 0.0, float(self._stream.duration * self._stream.time_base)
        start, length = self._container.start_time or 0, self._container.duration or 0
        return max(0.0, start / av.time_base), length / av.time_base

    def _longest_stream(self) -> float:
        """Seconds of the longest stream: sound may go on after the video."""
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
def _seconds_by_frames(path: Path, state: tuple[int, int]) -> float:
    """Length of a file whose size and time of change are `state`; it is read once."""
    with closing(VideoContainer(path)) as video:
        video.count_frames()
        return video.seconds_read


def video_seconds(path: Path) -> float:
    with closing(VideoContainer(path)) as video:
        return video.seconds

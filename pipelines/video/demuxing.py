"""Reading a video stream's packets with FFmpeg, and indexing its frames without decoding them."""

import math
from collections.abc import Iterable, Iterator
from itertools import dropwhile, islice
from pathlib import Path
from typing import TYPE_CHECKING

import av
import numpy as np
from av.format import Flags

from pipelines.io.arrays import DoubleArray
from pipelines.io.errors import UnreadableVideoError, check_memory
from pipelines.video.frame_folders import ASSUMED_FPS, MAX_FPS, frame_rate
from pipelines.video.media import MAX_FRAME_PIXELS, MediaFile, video_streams
from pipelines.video.video_index import (
    MAX_REORDERED_FRAMES,
    PACKET,
    StreamFacts,
    VideoIndex,
    build_index,
    check_length,
)

# Number of packets decoded to detect separately coded interlaced fields.
NUM_DECODED = 24
PROGRESSIVE = 1  # AV_FIELD_PROGRESSIVE.
# An AVI with fewer frames than this is indexed by reading all packets. That is cheap, and finds the
# packets that the AVI's own index omits.
MIN_LISTED_FRAMES = 1000
# An MPEG-4 packet of at most UNCODED_BYTES means "same as the previous frame". In a video with
# fewer than TINY_PIXELS, it could also be a coded frame.
UNCODED_BYTES, TINY_PIXELS = 8, 2**14
# Fraction of its declared length that a file must have; headers are imprecise.
COMPLETE_SHARE = 0.9
UNKNOWN_COUNT = 2**30  # The placeholder frame count of an AVI that FFmpeg wrote to a pipe.

if TYPE_CHECKING:
    Packet = av.Packet[av.VideoStream]


class Demuxer:
    """The main video stream of an open file, or of a folder of frames.

    Attributes:
        height: Height of the coded frames in px.
        width: Width of the coded frames in px.
        pixel_aspect: Width of a pixel divided by its height.
        states_rate: False for a folder of frames, and for a raw stream without a frame rate.

    Raises:
        UnreadableVideoError: Kind "missing", "empty", "unreadable" or "too-large".
        MachineError: On an I/O, memory or permission failure, in any method.
    """

    def __init__(self, path: Path) -> None:
        self._path, self._file = path, MediaFile(path)
        try:
            self._open()
        except BaseException as error:
            self._file.close()
            if isinstance(error, UnreadableVideoError):
                check_memory(path)
            raise
        self.height, self.width = self._stream.cctx.height, self._stream.cctx.width
        self.pixel_aspect = float(self._stream.sample_aspect_ratio or 1)
        self.size_bytes = self._file.size_bytes
        name, flags = self._container.format.name, Flags(self._container.format.flags)
        self._is_avi, self._is_mp4 = name == "avi", "mp4" in name
        self._is_image = name.endswith("_pipe") and not self._file.frames
        self._is_raw = bool(self._file.frames) or Flags.no_timestamps in flags
        self._has_jumps = Flags.ts_discont in flags
        self._codec_rate = float(self._stream.cctx.framerate or 0)
        lacks_rate = self._file.frames or (self._is_raw and not 0 < self._codec_rate <= MAX_FPS)
        self.states_rate = self._is_image or not lacks_rate

    def close(self) -> None:
        self._container.close()
        self._file.close()

    @property
    def delay_seconds(self) -> float:
        """Time from the start of the sound to the first frame."""
        starts = [
            float(stream.start_time * stream.time_base)
            for stream in (self._stream, *self._container.streams.audio)
            if stream.start_time is not None and stream.time_base
        ]
        return starts[0] - min(starts) if starts and self._stream.start_time is not None else 0.0

    @property
    def declared_seconds(self) -> float:
        """The header's duration from the first frame on, including a longer audio track; or 0."""
        if self._is_raw or self._has_jumps:
            return 0.0
        start = max(0, self._stream.start_time or 0) * float(self._stream.time_base or 0)
        return max(0.0, (self._container.duration or 0) / av.time_base - start)

    def is_shorter_than(self, seconds: float) -> bool:
        """Return whether the header states a duration under `seconds`, without reading packets."""
        has_length = self._container.duration and not (self._is_raw or self._has_jumps)
        return bool(has_length and (self._container.duration or 0) < seconds * av.time_base)

    def _open(self) -> None:
        """Select the main video stream, ignoring cover art, and make decoding single-threaded."""
        self._container, self._is_at_start = self._file.open(), True
        streams, candidates = self._container.streams, video_streams(self._container)
        if not candidates:
            content = "only cover art" if streams.video else "no video stream"
            raise UnreadableVideoError("unreadable", f"{self._path} has {content}")
        best = streams.best("video")
        stream = next((candidate for candidate in candidates if candidate is best), candidates[0])
        if stream.cctx is None:
            raise UnreadableVideoError(
                "unreadable",
                f"{self._path}: FFmpeg does not support its codec; convert it to H.264",
            )
        # An AVI's `frames` also counts empty entries.
        is_avi = self._container.format.name == "avi"
        check_length(len(stream.index_entries) if is_avi else stream.frames, self._path)
        if not 0 < stream.cctx.height * stream.cctx.width <= MAX_FRAME_PIXELS:
            # FFmpeg reports no size for some oversized frames.
            raise UnreadableVideoError(
                "too-large" if stream.cctx.height else "unreadable",
                f"{self._path} has frames of more than {MAX_FRAME_PIXELS} px or of unknown size",
            )
        stream.cctx.thread_type = "NONE"
        stream.cctx.thread_count = 1
        stream.cctx.options = {"max_pixels": str(MAX_FRAME_PIXELS)}
        self._stream = stream

    def _rewind(self) -> None:
        if not self._is_at_start:  # Not all formats can be sought.
            self._container.close()
            self._open()

    def _try_seek(self, address: int, is_byte: bool = False) -> bool:
        self._is_at_start = False
        try:
            self._container.seek(address, stream=self._stream, unsupported_byte_offset=is_byte)
        except av.FFmpegError:
            check_memory(self._path)
            return False
        return True

    def _packets(self) -> Iterator[Packet]:
        """Yield the non-empty packets from the current position."""
        self._is_at_start = False
        try:
            packets = (packet for packet in self._container.demux(self._stream) if packet.size)
            # Phones append auxiliary images to a photo, such as HDR gain maps.
            yield from islice(packets, 1 if self._is_image else None)
        except av.FFmpegError, MemoryError, IndexError:
            # Treat as end of file; the index notices truncation. PyAV raises IndexError after the
            # last packet if the audio starts late.
            check_memory(self._path)

    def _decoded(self, packet: Packet | None) -> list[av.VideoFrame] | None:
        """Return the frames that a packet completes; None if it is corrupt."""
        try:
            return self._stream.decode(packet)
        except av.FFmpegError, MemoryError:
            check_memory(self._path)
            return None

    def read_index(self) -> VideoIndex:
        has_fields = self._has_separate_fields()
        self._rewind()
        reorder_depth, time_base = self._stream.cctx.reorder_depth, self._stream.time_base
        unit = (time_base.numerator, time_base.denominator) if time_base else (0, 1)
        listed = None if has_fields else self._listed_packets()
        packets, last_duration = listed or self._scan_packets()
        lacks_offsets = self._lacks_composition_offsets(packets)
        address = "dts" if listed or self._is_avi or lacks_offsets else "pts"
        if self._is_raw or self._container.format.name in ("mpeg", "mpegts"):
            address = "pos"
        rates = [
            float(rate) for rate in (self._stream.average_rate, self._stream.guessed_rate) if rate
        ]
        is_counted = self._is_raw and (not self.states_rate or np.isnan(packets["dts"]).any())
        if self._is_raw and not self._is_image:  # A raw stream's `average_rate` is a mere default.
            rates = [self._codec_rate if self.states_rate else frame_rate(self._path)]
        if is_counted:
            packets["pts"] = packets["dts"] = math.nan
            last_duration = 0
        elif lacks_offsets:
            packets["pts"] = math.nan
        elif not listed:
            self._hide_leading_packets(packets)
        flags = self._is_avi, self._has_jumps, has_fields, self._stream.name == "mpeg4"
        facts = StreamFacts(
            unit, rates or [ASSUMED_FPS], address, *flags, reorder_depth, self._is_mp4, self._is_raw
        )
        index = build_index(packets, facts, last_duration * unit[0] / unit[1], self._path)
        if self._is_raw:
            index = index._replace(is_inferred=not self._file.frames and index.fps != ASSUMED_FPS)
        elif lacks_offsets:
            index = index._replace(is_inferred=True)
        elif self._is_avi and not self._stream.frames and index.num_frames > len(packets):
            # An unfinished AVI's header lacks the frame count.
            index = index._replace(is_inferred=True)
        if (
            self._is_avi
            and facts.is_mpeg4
            and not reorder_depth
            and self.height * self.width >= TINY_PIXELS
        ):
            is_uncoded = (packets["size"] > 1) & (packets["size"] <= UNCODED_BYTES)
            index = index._replace(num_uncoded=int(is_uncoded.sum()))
        return index._replace(num_expected=self._count_expected(index))

    def _listed_packets(self) -> tuple[np.ndarray, int] | None:
        """Return what `_scan_packets` would, using only the header; None if that is not enough."""
        if self._is_image:
            return np.array([(0, 0, 0, 1, True, True)], PACKET), 0
        if self._file.frames:
            starts = self._file.frames.starts
            files = zip(starts, np.diff(starts).tolist(), strict=False)
            return _table((None, None, pos, size, True, True) for pos, size in files if size), 0
        if not (self._is_mp4 or (self._is_avi and self._stream.frames >= MIN_LISTED_FRAMES)):
            return None
        packets = _table(
            (None, entry.timestamp, entry.pos, entry.size, entry.is_keyframe, not entry.is_discard)
            for entry in self._stream.index_entries
        )
        if len(packets) < 2 or not packets["is_key"][0]:
            return None
        steps = np.diff(packets["dts"])
        declared = self._stream.frames if self._is_avi else self._stream.duration or 0
        last_duration = int(declared - steps.sum())
        is_whole = (packets["pos"] + packets["size"]).max() <= self.size_bytes
        is_whole &= 0 < last_duration <= 2 * steps[-1]
        if not (is_whole and packets["is_shown"].all() and packets["size"].all()):
            return None
        # An MP4's index has only decoding times. With B-frames, the presentation times can be
        # derived from them only at a constant frame rate.
        is_reordered = self._is_mp4 and self._stream.cctx.has_b_frames
        if is_reordered and (np.ptp(steps) or not self._ends_evenly(packets["dts"])):
            return None
        return packets, last_duration

    def _ends_evenly(self, dts: DoubleArray) -> bool:
        """Return whether the presentation times of an MP4's last frames are evenly spaced.

        Decoding times lag by the reorder depth, so evenly spaced decoding times don't rule out a
        pause at the video's end.
        """
        even = dts - dts[0] + (self._stream.start_time or 0)
        is_sought = self._try_seek(int(even[-MAX_REORDERED_FRAMES - 1 :][0]))
        stamps = np.sort(np.array([packet.pts for packet in self._packets()], float))
        is_even = is_sought and np.array_equal(stamps, even[-len(stamps) :])
        self._is_at_start = is_even and self._try_seek(int(dts[0]))  # faster than reopening
        return is_even

    def _lacks_composition_offsets(self, packets: np.ndarray) -> bool:
        """Return whether an MP4 stamps its B-frames in decoding order, as if copied from AVI."""
        if not (self._is_mp4 and self._stream.cctx.has_b_frames):
            return False
        is_delayed = self._stream.start_time not in packets["dts"][packets["is_shown"]][:1]
        if is_delayed or (np.diff(packets["pts"]) < 0).any():
            return False
        # Some encoders declare B-frames, and use none.
        stamps = [frame.pts for frame in self._decode_start()[1] if frame.pts is not None]
        return stamps != sorted(stamps)

    def _scan_packets(self) -> tuple[np.ndarray, int]:
        """Return all packets as `PACKET`s, and the duration of the last frame in the time base."""
        last_stamp, last_duration = -math.inf, 0

        def rows() -> Iterator[tuple[object, ...]]:
            nonlocal last_stamp, last_duration
            for count, packet in enumerate(self._packets(), start=1):
                check_length(count, self._path)
                if packet.is_keyframe or packet.pts is None or packet.pts > last_stamp:
                    last_stamp, last_duration = packet.pts or 0, packet.duration or 0
                flags = packet.is_keyframe, not packet.is_discard
                yield packet.pts, packet.dts, packet.pos, packet.size, *flags

        self._rewind()
        packets = _table(rows())
        if len(packets):
            packets["is_shown"][: packets["is_key"].argmax()] = False
        return packets, last_duration

    def _hide_leading_packets(self, packets: np.ndarray) -> None:
        """Hide the B-frames before the first keyframe, if a cut has removed their reference."""
        if self._is_avi or not len(packets):
            return
        first = int(packets["is_key"].argmax())
        head = packets[first : first + MAX_REORDERED_FRAMES + 1]
        if (head["is_shown"] & (head["pts"] < head["pts"][0])).any():
            stamps = [frame.pts for frame in self._decode_start()[1] if frame.pts is not None]
            head["is_shown"] &= ~(head["pts"] < min(stamps, default=-math.inf))

    def _has_separate_fields(self) -> bool:
        """Return whether each interlaced field has a separate packet, as with camcorders."""
        codec = self._stream.cctx
        if codec.name != "h264" or codec.field_order == PROGRESSIVE:
            return False
        num_packets, frames = self._decode_start()
        return 0 < len(frames) < 0.75 * num_packets

    def _decode_start(self) -> tuple[int, list[av.VideoFrame]]:
        """Decode some packets from the first keyframe on; return their number and their frames."""
        self._rewind()
        num_packets, frames = 0, []
        for packet in dropwhile(lambda packet: not packet.is_keyframe, self._packets()):
            num_packets += not packet.is_discard
            frames += self._decoded(packet) or []
            if num_packets == NUM_DECODED:
                break
        return num_packets, frames + (self._decoded(None) or [])

    def _count_expected(self, index: VideoIndex) -> int:
        """Return the header's frame count if too many of those frames are missing; else 0."""
        stream, container = self._stream, self._container
        if self._file.frames:
            declared = self._file.frames.num_frames / index.fps
        elif self._is_raw or self._has_jumps or stream.frames == UNKNOWN_COUNT:
            return 0  # For these formats, FFmpeg only estimates the duration.
        elif length := (stream.frames if self._is_avi else stream.duration):
            declared = float(length * (stream.time_base or 0))
        else:
            start, declared = (
                max(0, ticks or 0) / av.time_base
                for ticks in (container.start_time, container.duration)
            )
            # Matroska files declare either their end time or their duration.
            declared -= start if start < declared else 0
        min_seconds = COMPLETE_SHARE * declared
        if index.seconds >= min_seconds or self._other_seconds() >= min_seconds:
            return 0
        return round(declared * index.fps)

    def _other_seconds(self) -> float:
        """Return the duration of the non-video streams, which the header's length may include."""
        if self._is_avi or len(self._container.streams) == 1:
            return 0.0
        self._rewind()
        # A timecode track is one packet as long as the video, even in a truncated file.
        streams = self._container.streams
        indices = {stream.index for stream in (streams.audio if self._stream.duration else streams)}
        self._is_at_start, first, last = False, math.inf, -math.inf
        try:
            for packet in self._container.demux():
                if packet.pts is not None and packet.stream_index in indices:
                    unit, end = float(packet.time_base), packet.pts + (packet.duration or 0)
                    first, last = min(first, packet.pts * unit), max(last, end * unit)
        except av.FFmpegError, IndexError:
            check_memory(self._path)
        return last - first


def _table(rows: Iterable[tuple[object, ...]]) -> np.ndarray:
    return np.fromiter(rows, PACKET)  # None becomes NaN.

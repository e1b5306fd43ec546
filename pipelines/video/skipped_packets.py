"""Find damage that a demuxer skips without an error, and that the index therefore hides."""

from collections.abc import Iterator

import av
from av.container import InputContainer

# Matroska has some bytes of headers around each packet; more than these belong to no packet.
MAX_HEADER_BYTES = 1024
AVI_HEADER_BYTES = 8


def find_skips(container: InputContainer, video: av.VideoStream) -> Iterator[tuple[int, int]]:
    """Yield the index of each video packet that follows skipped data, and a number of ticks.

    These, in the time base, are the loss that the timestamps don't show. Other losses look like
    pauses.
    """
    name = container.format.name
    if name == "avi":
        return _in_avi(container, video)
    if name == "mpegts":
        return _in_transport_stream(container, video)
    return _in_matroska(container, video) if "matroska" in name else iter(())


def _in_avi(container: InputContainer, video: av.VideoStream) -> Iterator[tuple[int, int]]:
    """Compare FFmpeg's count of the chunks with their numbers in the file's own index."""
    numbers = {entry.pos + AVI_HEADER_BYTES: entry.timestamp for entry in video.index_entries}
    offset = None
    for count, packet in enumerate(packet for packet in container.demux(video) if packet.size):
        if packet.pos in numbers and packet.dts is not None:
            former, offset = offset, numbers[packet.pos] - packet.dts
            if former is not None and offset > former:
                yield count, offset - former


def _in_transport_stream(
    container: InputContainer, video: av.VideoStream
) -> Iterator[tuple[int, int]]:
    """Find gaps at a jump of the continuity counter. One before a keyframe may join two files."""
    suspects, last_dts, last_step = range(0), 0, 0
    for count, packet in enumerate(packet for packet in container.demux(video) if packet.size):
        step = (packet.dts or last_dts) - last_dts
        if count in suspects and step > 1.5 * last_step and not packet.is_keyframe:
            yield count, 0
        if packet.is_corrupt:  # FFmpeg's parser flags one of the two packets before the jump.
            suspects = range(count + 1, count + 3)
        last_dts, last_step = last_dts + step, step


def _in_matroska(container: InputContainer, video: av.VideoStream) -> Iterator[tuple[int, int]]:
    count, end = 0, 0
    for packet in container.demux():
        if packet.pos is not None:
            if end and packet.pos - end > MAX_HEADER_BYTES:
                yield count, 0
            # Laced packets share a position, and transparency is stored as side data.
            num_bytes = packet.size + sum(data.data_size for data in packet.iter_sidedata())
            end = max(end, packet.pos) + num_bytes
        count += bool(packet.size and packet.stream_index == video.index)

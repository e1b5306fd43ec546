"""Detect damage that a demuxer skips without an error, which otherwise looks like a pause."""

from av.container import InputContainer

# Matroska has some bytes of headers around each packet; more than these belong to no packet.
MAX_HEADER_BYTES = 1024


def has_skipped_packets(container: InputContainer) -> bool:
    """Read a container to its end, and return whether packets are missing from its middle."""
    is_matroska, end = "matroska" in container.format.name, None
    if not is_matroska and container.format.name != "mpegts":
        return False
    for packet in container.demux():
        # In a transport stream, FFmpeg flags the packet at which the continuity counter jumps.
        if packet.is_corrupt:
            return True
        if is_matroska and packet.pos is not None:
            if end is not None and packet.pos - end > MAX_HEADER_BYTES:
                return True
            # Laced packets share a position, and transparency is stored as side data.
            num_bytes = packet.size + sum(data.data_size for data in packet.iter_sidedata())
            end = max(end or 0, packet.pos) + num_bytes
    return False

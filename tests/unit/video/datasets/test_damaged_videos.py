"""Whatever bytes a video file holds, it is read or refused, soon and in little memory."""

import resource
from pathlib import Path

import av
import numpy as np
import pytest

from pipelines.io.errors import UnreadableVideoError
from pipelines.video.decoding import VideoReader
from pipelines.video.probe_videos import probe_file

NUM_COPIES = 60
# Sizes, counts and offsets that a reader may trust.
NUMBERS = np.array([0, 1, 10**8, 2**31 - 1, 2**31, 2**32 - 1])


def write_video(path: Path) -> bytes:
    """A bar that moves over noise, in the codec that FFmpeg chooses for the container."""
    background = np.random.default_rng(0).integers(0, 120, (48, 64, 3), dtype=np.uint8)
    with av.open(str(path), "w") as container:
        stream = container.add_stream(container.default_video_codec, rate=25)
        stream.cctx.height, stream.cctx.width, stream.cctx.pix_fmt = 48, 64, "yuv420p"
        for left in range(0, 40, 2):
            frame = background.copy()
            frame[:, left : left + 4] = 255
            container.mux(stream.encode(av.VideoFrame.from_ndarray(frame)))
        container.mux(stream.encode())
    return path.read_bytes()


def damaged(content: bytes, rng: np.random.Generator) -> bytes:
    """A copy with one to three faults, most of them among the first or last 1000 bytes."""
    for _ in range(rng.integers(1, 4)):
        places = [rng.integers(1000), len(content) - rng.integers(1000), rng.integers(len(content))]
        start = max(0, int(rng.choice(places)))
        length, number = int(rng.integers(1, 200)), rng.choice(NUMBERS)
        faults = [
            rng.bytes(1),
            rng.bytes(length),
            bytes(length),
            number.astype(">u4").tobytes(),
            number.astype("<u4").tobytes(),
        ]
        fault = faults[rng.integers(len(faults))]
        content = content[:start] + fault + content[start + len(fault) :]
    return content[: rng.integers(1, len(content))] if rng.random() < 0.1 else content


@pytest.mark.slow
@pytest.mark.parametrize("suffix", ["avi", "flv", "mkv", "mov", "mp4", "mpg", "webm", "wmv"])
def test_a_damaged_file_raises_nothing_else(tmp_path, suffix):
    path = tmp_path / f"x.{suffix}"
    whole = write_video(path)
    probe_file(path)
    rng = np.random.default_rng(20261217)
    num_refused = 0
    # The peak belongs to the process, which may have loaded a large model in an earlier test.
    # If it is still at that peak, even a small allocation raises it.
    limit_kb = max(2**21, resource.getrusage(resource.RUSAGE_SELF).ru_maxrss + 2**18)
    for number in range(NUM_COPIES):
        # A new name: Python's message of a failure then shows which copy it was.
        copy = tmp_path / f"{number}.{suffix}"
        copy.write_bytes(damaged(whole, rng))
        for read in (probe_file, decode):
            try:
                read(copy)
            except UnreadableVideoError:
                num_refused += 1

    assert 0 < num_refused < 2 * NUM_COPIES
    assert resource.getrusage(resource.RUSAGE_SELF).ru_maxrss <= limit_kb


def decode(path: Path) -> None:
    """Read all frames, one at a time."""
    with VideoReader(path, (16, 16)) as reader:
        for _ in reader:
            pass

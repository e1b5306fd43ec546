"""H.264 frames, and flow and motion maps as JPEG, behind the usual readers."""

import re
from dataclasses import replace
from pathlib import Path

import cv2
import h5py
import numpy as np
import pytest

from pipelines.features.flow import extract_flow, motion_jpeg
from pipelines.features.flow.edge_store import MAP_KINDS, EdgeSettings, EdgeShardWriter, EdgeStore
from pipelines.features.flow.extract_flow import FlowShardWriter, FlowStore
from pipelines.features.flow.methods import build_flow
from pipelines.io.errors import ContractError
from pipelines.settings.motion import FlowConfig, RaftParameters
from pipelines.video import decode_frames, h264
from pipelines.video.decoding import VideoReader
from pipelines.video.frame_store import FrameShardWriter, FrameStore
from pipelines.video.probe_videos import probe_file
from pipelines.video.probed_files import write_probed
from tests.commands import run_command

SIZE = 37, 51  # H.264 pads odd sides, and JPEG blocks straddle the channels.
LENGTHS = {"single": 1, "short": 11, "long": 70}
RANGES = {"frames": (30, 220), "edges": (0, 10), "frame-difference": (0, 255)}
every_kind = pytest.mark.parametrize("kind", ["frames", "flow", *MAP_KINDS])


def smooth_rows(kind, length):
    """Unrelated smooth images, so that a wrong row is far from the right one."""
    num_channels = {"frames": 3, "flow": 2, "raw-flow": 2}.get(kind, 1)
    rng = np.random.default_rng(length)
    corners = rng.uniform(*RANGES.get(kind, (-6, 6)), (length * num_channels, 2, 2))
    rows = np.float32([cv2.resize(c, SIZE[::-1]) for c in corners]).reshape(length, -1, *SIZE)
    return np.ascontiguousarray(rows.transpose(0, 2, 3, 1), np.uint8) if kind == "frames" else rows


def failing(rows):
    yield from rows
    raise EOFError


def write(path, kind):
    """Write the videos of `LENGTHS`, each after one that fails, and return the reader's class."""
    if kind == "frames":
        writer, reader = FrameShardWriter(path, SIZE, 90, {}, "h264"), FrameStore
    elif kind == "flow":
        writer, reader = FlowShardWriter(path, SIZE, 127, "", {}, codec="jpeg"), FlowStore
    else:
        writer, reader = (
            EdgeShardWriter(path, EdgeSettings(kind, 0, "", "", SIZE), {}, "jpeg"),
            EdgeStore,
        )
    timed = enumerate if kind == "frames" else iter
    with writer:
        for video, length in LENGTHS.items():
            with pytest.raises(EOFError):
                writer.add("broken", 25, timed(failing(smooth_rows(kind, length + 20))))
            writer.add(video, 25, timed(smooth_rows(kind, length)))
    return reader


@pytest.mark.slow
@every_kind
@pytest.mark.parametrize("cache_mb", [0, 0.02, 100])
def test_any_rows_come_back_nearly_as_written(tmp_path, kind, cache_mb):
    store = write(tmp_path / "a.h5", kind)([tmp_path / "a.h5"], cache_mb)
    rng = np.random.default_rng(0)

    assert [*store.index] == [*LENGTHS]
    for video, length in LENGTHS.items():
        written, whole = smooth_rows(kind, length), store.read(video, np.arange(length))
        error = whole.astype(float) - written
        assert np.abs(error).mean() < 0.02 * np.ptp(written)
        assert abs(error.mean()) < 0.003 * np.ptp(written)
        for wanted in rng.integers(length, size=(5, 6)):
            np.testing.assert_array_equal(store.read(video, wanted), whole[wanted])


@pytest.mark.slow
@every_kind
def test_the_same_rows_give_the_same_file(tmp_path, kind):
    for name in "ab":
        write(tmp_path / name, kind)

    assert (tmp_path / "a").read_bytes() == (tmp_path / "b").read_bytes()


@pytest.mark.slow
def test_h264_does_not_depend_on_uninitialised_memory():
    rng, frames, streams = np.random.default_rng(0), smooth_rows("frames", 70), set()

    for _ in range(20):
        sizes = (2 ** rng.uniform(9, 18, 100)).astype(int)
        garbage = [rng.integers(-200, 200, size, np.int16) for size in sizes]
        garbage = garbage[::7]  # The encoder reuses the memory of the others.
        streams.add(hash(b"".join(h264.encode(frames))))

    assert len(streams) == 1


@pytest.mark.slow
@every_kind
@pytest.mark.parametrize("suffix", ["", "_offsets"])
def test_a_flipped_bit_names_the_shard(tmp_path, kind, suffix):
    reader = write(path := tmp_path / "shard.h5", kind)
    with h5py.File(path) as file:
        chunk = file[("h264" if kind == "frames" else "jpeg") + suffix].id.get_chunk_info(0)
    content = bytearray(path.read_bytes())
    content[chunk.byte_offset + 400] ^= 1
    path.write_bytes(content)

    with pytest.raises(ContractError, match=path.name):
        reader([path]).read("short", np.arange(3))


@pytest.mark.slow
@every_kind
def test_the_documented_code_reads_the_same(tmp_path, kind):
    page, documented = Path(__file__).parents[4] / "docs/artifacts.md", {}
    exec(re.findall("```python(.*?)```", page.read_text("utf-8"), re.DOTALL)[1], documented)
    store = write(tmp_path / "a.h5", kind)([tmp_path / "a.h5"])
    name = {"frames": "h264_frames", "flow": "jpeg_flow", "raw-flow": "jpeg_flow"}.get(
        kind, "jpeg_maps"
    )

    with h5py.File(tmp_path / "a.h5") as file:
        rows = [*documented[name](file, 1, *(["map_offsets"] if kind == "raw-flow" else []))]

    np.testing.assert_allclose(rows, store.read("short", np.arange(11)), atol=1e-5)


def test_bands_are_rows_of_the_maps(tmp_path):
    store = write(tmp_path / "a.h5", "frame-difference")([tmp_path / "a.h5"])
    wanted = np.array([9, 2])

    bands = [*store.bands("long", wanted, 5, 20)]

    np.testing.assert_array_equal(bands, store.read("long", wanted)[:, :, 5:25])


@pytest.mark.parametrize("code", [0, 1, -127, 8128, 32767, -32767])
def test_constant_flow_keeps_its_value_over_the_whole_range(code):
    codes = np.full((2, *SIZE), code, np.int16)

    (restored,) = motion_jpeg.decompress(motion_jpeg.compress(codes[None]), codes.shape, np.int16)

    np.testing.assert_allclose(restored, codes, rtol=0.02)


@pytest.mark.slow
def test_the_flow_of_h264_frames_is_that_of_the_video(tmp_path, make_video):
    make_video(video := tmp_path / "a.avi", num_frames=6)
    write_probed(
        tmp_path / "videos.parquet", [replace(probe_file(video), video_id="a", path="a.avi")], {}
    )
    source, config = {"root": tmp_path, "videos": tmp_path / "videos.parquet"}, {"size": SIZE}
    frames, out = tmp_path / "frames.h5", tmp_path / "flow.h5"
    run_command(
        decode_frames, **source, frames=config, codec="h264", out=frames, skipped=tmp_path / "s"
    )
    arguments = source | {"frames": frames, "flow": {"source": "tvl1-opencv"}, "decoding": config}

    run_command(extract_flow, **arguments, out=out)

    with VideoReader(video, SIZE) as reader:
        expected = [*build_flow("tvl1-opencv", FlowConfig(), RaftParameters())[0](reader)]
    np.testing.assert_allclose(FlowStore([out]).read("a", np.arange(5)), expected, atol=1 / 128)
    make_video(video, num_frames=4)
    with pytest.raises(ContractError, match="6 frames"):
        run_command(extract_flow, **arguments, out=out)


def test_a_crop_of_h264_has_the_pixels_of_the_whole_frame(tmp_path):
    store, rng = write(tmp_path / "a.h5", "frames")([tmp_path / "a.h5"]), np.random.default_rng(0)
    whole, wanted = store.read("long", np.arange(70)), rng.integers(70, size=100)

    for index, frame in zip(wanted, store.pictures("long", wanted), strict=True):
        crop = tuple(slice(*sorted(rng.choice(side + 1, 2, replace=False))) for side in SIZE)
        np.testing.assert_array_equal(frame[crop], whole[index][crop])


@pytest.mark.slow
@every_kind
def test_rows_in_distant_chunks_are_read_apart(tmp_path, monkeypatch, kind):
    monkeypatch.setattr("pipelines.video.ragged_store.CHUNK_BYTES", 256)
    store, wanted = write(tmp_path / "a.h5", kind)([tmp_path / "a.h5"]), np.array([69, 1, 2, 33])

    whole = store.read("long", np.arange(70))

    np.testing.assert_array_equal(store.read("long", wanted), whole[wanted])

"""Batches that span videos, with the CPU's solver or a stand-in in place of the GPU's."""

import subprocess
import sys
import threading
from contextlib import contextmanager, nullcontext
from dataclasses import replace

import cv2
import numpy as np
import pytest

from pipelines.features.artifacts import extract_images
from pipelines.features.flow import batches, extract_edges, extract_flow
from pipelines.features.flow.batches import DEVICE_VARIABLE, Solver, solved_ahead
from pipelines.features.flow.methods import build_flow
from pipelines.features.flow.tvl1 import Tvl1Solver
from pipelines.io.errors import ConfigError, MachineError, UnreadableVideoError
from pipelines.io.hdf5 import arrays_digest
from pipelines.settings.motion import FlowConfig, RaftParameters
from pipelines.video.probe_videos import probe_file
from pipelines.video.probed_files import read_problems, write_probed
from tests.commands import run_command
from tests.shards import write_frame_shard
from tests.unit.features.flow.conftest import moving, textured
from tests.unit.features.flow.test_extract_flow import FAST

SIZE, BATCH_SIZE, NUM_BATCHES = (4, 6), 8, 3


@pytest.fixture
def gpu_job(monkeypatch):
    monkeypatch.setenv(DEVICE_VARIABLE, "cuda")
    monkeypatch.setenv("PIPELINE_NUM_WORKERS", "2")


@pytest.fixture
def solved(gpu_job, monkeypatch):
    """The batches of a stand-in, whose flow is the pair itself."""
    solved = []

    def solve(pairs, starts):
        solved.append(np.array(pairs))
        return [*solved[-1]]

    solver = Solver(solve, lambda _: BATCH_SIZE, lambda _: NUM_BATCHES)
    monkeypatch.setattr(batches, "build_solver", lambda _: solver)
    return solved


@contextmanager
def video(levels, size=SIZE, error=None):
    """Uniform frames of these grey levels, and then the error."""

    def frames():
        yield from (np.full((*size, 3), level, np.uint8) for level in levels)
        if error:
            raise error

    if error and not levels:
        raise error
    yield float(len(levels)), frames()


def ahead(videos, offset=1):
    return solved_ahead(dict(enumerate(videos)), object(), FlowConfig(), [SIZE], offset)


def read(source, flow, offset=1):
    with source as (fps, frames):
        return fps, [tuple(field[:, 0, 0]) for field in flow(frames, offset)]


@pytest.mark.parametrize("offset", [1, -1, 3, -5, 11])
def test_each_video_gets_its_own_pairs(solved, offset):
    lengths = [3, 3, 1, 0, 30, 8, 9, 2, 2, 12]
    levels = [range(20 * number, 20 * number + length) for number, length in enumerate(lengths)]
    sizes = [SIZE] * 7 + [(6, 4), SIZE, SIZE]

    with ahead(map(video, levels, sizes, strict=True), offset) as (sources, flow):
        found = [read(source, flow, offset) for source in sources.values()]

    for (fps, pairs), own in zip(found, levels, strict=True):
        assert pairs == [(level, level + offset) for level in own if level + offset in own]
        assert fps == len(own)
    assert max(map(len, solved)) <= BATCH_SIZE


@pytest.mark.parametrize("num_frames", [0, 2, 20])
def test_an_unreadable_video_does_not_disturb_its_neighbours(solved, num_frames):
    damaged = video(range(50, 50 + num_frames), error=UnreadableVideoError("damaged", ""))

    with ahead([video([1, 2]), damaged, video([7, 8, 9])]) as (sources, flow):
        assert read(sources[0], flow) == (2, [(1, 2)])
        with pytest.raises(UnreadableVideoError):
            read(sources[1], flow)
        assert read(sources[2], flow) == (3, [(7, 8), (8, 9)])
    assert (len(solved) == 1) == (num_frames < BATCH_SIZE)


def test_another_error_ends_the_job_and_its_threads(solved):
    videos = [video(range(40)), video([1], error=MachineError("gone")), video(range(200))]
    before = set(threading.enumerate())

    with pytest.raises(MachineError), ahead(videos) as (sources, flow):
        [read(source, flow) for source in sources.values()]

    assert set(threading.enumerate()) <= before


def test_a_long_video_is_read_only_a_few_batches_ahead(solved):
    frames = iter([np.zeros((*SIZE, 3), np.uint8)] * 1000)

    with ahead([nullcontext((25.0, frames))]) as (sources, flow), sources[0] as (_, replayed):
        for count, _ in enumerate(flow(replayed)):
            assert 1000 - frames.__length_hint__() - count <= (NUM_BATCHES + 3) * BATCH_SIZE

    assert count == 998


def test_a_size_that_does_not_fit_is_refused_before_any_work(gpu_job, monkeypatch):
    def refuse(size):
        raise ConfigError(size)

    monkeypatch.setattr(batches, "build_solver", lambda _: Solver(None, None, refuse))

    with pytest.raises(ConfigError), ahead([None]):
        pass


@pytest.mark.slow
def test_without_the_kernel_the_jobs_cores_give_the_cpus_flow(gpu_job, monkeypatch, caplog):
    monkeypatch.setitem(sys.modules, "pipelines.features.flow.tvl1_gpu", None)
    monkeypatch.setattr(batches, "build_solver", batches.build_solver.__wrapped__)
    frames, config = [np.dstack([frame] * 3) for frame in moving((24, 32), 11)], FlowConfig()
    flow, _ = build_flow("tvl1", config, RaftParameters())

    with ahead([nullcontext((25.0, iter(frames)))]) as (sources, replay), sources[0] as (_, own):
        np.testing.assert_array_equal([*replay(own)], [*flow(frames)])

    assert "compute.flow_device" in caplog.text


@pytest.fixture(scope="module")
def files(tmp_path_factory):
    """A frame shard, and videos of two sizes, of which one pans fast and one is damaged."""
    root, ground = tmp_path_factory.mktemp("videos"), textured((64, 400)).astype(np.uint8)
    shapes = {"a": (5, 1, 64), "b": (5, 1, 64), "c": (14, 17, 64), "d": (2, 1, 64), "e": (7, 2, 48)}
    videos = {
        name: [np.dstack([ground[:height, t * px : t * px + 80]] * 3) for t in range(count)]
        for name, (count, px, height) in shapes.items()
    }
    stored = [(name, 25.0, videos[name]) for name in "abcd"]
    write_frame_shard(root / "frames.h5", stored, (64, 80), 95, {})
    probed = []
    for name, frames in videos.items():
        path, size = root / f"{name}.avi", frames[0].shape[1::-1]
        writer = cv2.VideoWriter(str(path), cv2.VideoWriter_fourcc(*"MJPG"), 25, size)
        for frame in frames:
            writer.write(frame)
        writer.release()
        probed.append(replace(probe_file(path), video_id=name, path=path.name))
    (root / "b.avi").write_bytes(bytes(probed[1].size_bytes))
    probed[1] = replace(probed[1], checksum="")
    write_probed(root / "videos.parquet", probed, {})
    return root


COMMANDS = {
    "flow": (extract_flow, {}),
    "flow-jpeg": (extract_flow, {"codec": "jpeg"}),
    "edges": (extract_edges, {"edges": {"frame_gap": 2, "size": None}}),
    "edges-of-videos": (extract_edges, {"edges": {"frame_gap": 2, "size": 48}, "codec": "jpeg"}),
    "flow-images": (extract_images, {"kind": "flow_images", "images": {}}),
    "edge-images": (extract_images, {"kind": "edge_images", "images": {}, "edges": {}}),
}


def run(name, method, files, out):
    """Run a command, and return a digest of its shard and its problems."""
    command, values = COMMANDS[name]
    values = values | {"flow": {"source": method, "tvl1": FAST}, "out": out / "shard.h5"}
    if "edges" in values:
        values["edges"] = values["edges"] | {"flow": method}
    if command is not extract_images:
        values["frames"] = files / "frames.h5"
    if command is not extract_flow:
        values |= {"root": files, "videos": files / "videos.parquet", "skipped": out / "skipped"}
        values |= {"target_fps": None, "max_frames": None}
    run_command(command, **values)
    problems = read_problems("", values["skipped"]) if "skipped" in values else []
    return arrays_digest(values["out"]), problems


@pytest.mark.slow
@pytest.mark.parametrize("method", ["tvl1", "tvl1-dis"])
@pytest.mark.parametrize("name", COMMANDS)
def test_a_command_stores_the_same_with_batches(
    name, method, files, tmp_path, request, monkeypatch
):
    expected, has_starts = run(name, method, files, tmp_path), []

    def build_solver(parameters):
        def solve(pairs, starts):
            has_starts.append(bool(starts))
            return Tvl1Solver(pairs[0][0].shape, parameters).solve(pairs, starts)

        return Solver(solve, lambda _: 12, lambda _: 2)

    request.getfixturevalue("gpu_job")
    monkeypatch.setattr(batches, "build_solver", build_solver)

    assert run(name, method, files, tmp_path) == expected
    assert has_starts
    assert any(problem.video_id == "b" for problem in expected[1]) == name.endswith(
        ("videos", "images")
    )
    if name.startswith("flow"):
        assert any(has_starts) == (method == "tvl1-dis")


@pytest.mark.gpu
@pytest.mark.slow
@pytest.mark.parametrize("method", ["tvl1", "tvl1-dis"])
@pytest.mark.parametrize("name", COMMANDS)
def test_on_a_gpu_a_shard_does_not_depend_on_the_batch_size(
    name, method, files, tmp_path, gpu_job, monkeypatch, caplog
):
    if not pytest.importorskip("torch").cuda.is_available():
        pytest.skip("no GPU in this machine")
    monkeypatch.setenv("PIPELINE_DEVICE", "cuda")
    monkeypatch.setattr(batches, "build_solver", batches.build_solver.__wrapped__)
    expected = run(name, method, files, tmp_path)

    monkeypatch.setattr("pipelines.features.flow.tvl1_gpu.MAX_PAIRS", 3)

    assert run(name, method, files, tmp_path) == expected
    assert "compute.flow_device" not in caplog.text


@pytest.mark.slow
def test_a_job_without_a_gpu_does_not_import_torch(files, tmp_path):
    command = [sys.executable, "-X", "importtime", "-m", extract_flow.__name__, "--flow", "{}"]
    command += ["--frames", files / "frames.h5", "--out", tmp_path / "flow.h5"]

    imports = subprocess.run(command, capture_output=True, text=True, check=True).stderr.split()

    assert "numba" in imports
    assert not {"torch", "triton"} & {*imports}

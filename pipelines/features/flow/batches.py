"""TV-L1 of a shard's videos in batches that span videos, for a job that was given a GPU.

Threads decode the next videos in chunks, and other threads solve batches of these chunks. The
command still reads video after video, and gets flow that is already computed.
"""

import math
import os
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, closing, contextmanager
from functools import cache
from itertools import groupby, islice
from typing import NamedTuple, cast

from pipelines.features.flow.methods import PairSolver, with_restarts
from pipelines.io.arrays import GrayArray, GrayPair
from pipelines.io.command import log
from pipelines.io.errors import MissingGpuError, UnreadableVideoError
from pipelines.io.threads import chained, in_chunks
from pipelines.settings.motion import FlowConfig, Tvl1Parameters
from pipelines.video.decoding import FlowArray, FlowStream, FrameArray, grey, lagged

DEVICE_VARIABLE = "PIPELINE_FLOW_DEVICE"
MAX_DECODERS = 8
CPU_BATCH_SIZE = 4

Size = tuple[int, int]
Video = tuple[float, Iterator[FrameArray]]  # Frame rate and frames.
Source = AbstractContextManager[Video]


class Solver(NamedTuple):
    solve: PairSolver
    batch_size: Callable[[Size], int]
    num_batches: Callable[[Size], int]  # At once. It raises if the size doesn't fit.


class _Chunk(NamedTuple):
    """Consecutive frames, and the pairs that end in them. A chunk without frames ends a video."""

    fps: float = 0.0
    frames: Sequence[FrameArray] = ()
    pairs: Sequence[GrayPair] = ()
    fields: Sequence[FlowArray] = ()
    error: UnreadableVideoError | None = None


def flow_threads() -> int:
    """Return the job's cores if it was given a GPU for TV-L1, else 1."""
    return int(os.environ.get("PIPELINE_NUM_WORKERS") or 0) + 1 if _has_gpu() else 1


def _has_gpu() -> bool:
    return os.environ.get(DEVICE_VARIABLE) == "cuda"


@cache
def build_solver(parameters: Tvl1Parameters) -> Solver:
    """Return the GPU's solver or, if its kernel can't run here, one for the job's cores."""
    try:
        from pipelines.features.flow.tvl1_gpu import GpuSolver
        from pipelines.models.device import device

        gpu = GpuSolver(parameters, device())
        return Solver(gpu.solve, gpu.batch_size, gpu.num_batches)
    except MissingGpuError:
        raise
    except Exception as error:  # noqa: BLE001 - Triton's errors have no common class
        log.warning(
            "TV-L1 runs on the CPU, since the GPU kernel failed: %s. It needs Triton, a C compiler "
            "and a GPU that Triton supports; without them, set compute.flow_device to cpu",
            repr(error),
        )
    from pipelines.features.flow.tvl1 import Tvl1Solver

    return Solver(
        lambda pairs, starts: Tvl1Solver(pairs[0][0].shape, parameters).solve(pairs, starts),
        lambda _: CPU_BATCH_SIZE,
        lambda _: flow_threads() + 1,  # The thread whose batch is being stored is idle.
    )


@contextmanager
def solved_ahead[Flow: FlowStream | None](
    sources: Mapping[str, Source],
    flow: Flow,
    config: FlowConfig | None,
    sizes: Iterable[Size],
    offset: int = 1,
) -> Iterator[tuple[Mapping[str, Source], Flow]]:
    """Replace the sources and their flow function, if the job was given a GPU for that flow.

    Read the sources in order, each to its end, and pass all its frames to the flow function with
    this `offset`. `sizes` are the frames' sizes, which are checked before any work.
    """
    if not (_has_gpu() and flow and config and config.source in ("tvl1", "tvl1-dis")):
        yield sources, flow
        return
    solver = build_solver(config.tvl1)
    num_batches = min(map(solver.num_batches, set(sizes)), default=1)

    def solve(pairs: Sequence[GrayPair]) -> list[FlowArray]:
        if config.source == "tvl1":
            return solver.solve(pairs, ())
        return with_restarts(solver.solve, pairs, math.ceil(flow_threads() / num_batches))

    videos = (_decoded(source, offset, solver) for source in sources.values())
    with closing(chained(videos, min(flow_threads(), MAX_DECODERS))) as decoded:
        batches = (_solved(batch, solve) for batch in _batches(decoded, solver))
        with closing(chained(batches, num_batches)) as chunks:
            replay = _Replay(chunks)
            yield {key: replay.source() for key in sources}, cast(Flow, replay.flow)


def _decoded(source: Source, offset: int, solver: Solver) -> Iterator[_Chunk]:
    recent = deque[GrayArray](maxlen=abs(offset))
    try:
        with source as (fps, frames):
            for size, same in groupby(frames, lambda frame: frame.shape[:2]):
                for chunk in in_chunks(same, solver.batch_size(size)):
                    images = [*recent, *map(grey, chunk)]
                    recent.extend(images[len(recent) :])
                    pairs = [p if offset > 0 else p[::-1] for p in lagged(images, abs(offset))]
                    yield _Chunk(fps, chunk, pairs)
    except UnreadableVideoError as error:
        yield _Chunk(error=error)
    else:
        yield _Chunk()


def _batches(chunks: Iterable[_Chunk], solver: Solver) -> Iterator[list[_Chunk]]:
    """Join consecutive chunks of one frame size, up to the batch size."""
    batch, size, num_frames = list[_Chunk](), None, 0
    for chunk in chunks:
        if chunk.frames:
            last_size, size = size, chunk.frames[0].shape[:2]
            num_frames += len(chunk.frames)
            if size != last_size or num_frames > solver.batch_size(size):
                yield batch
                batch, num_frames = [], len(chunk.frames)
        batch.append(chunk)
    yield batch


def _solved(
    batch: Sequence[_Chunk], solve: Callable[[Sequence[GrayPair]], list[FlowArray]]
) -> Iterator[_Chunk]:
    pairs = [pair for chunk in batch for pair in chunk.pairs]
    fields = iter(solve(pairs) if pairs else ())
    for chunk in batch:
        yield chunk._replace(fields=[*islice(fields, len(chunk.pairs))])


class _Replay:
    """Solved chunks as the sources of their videos, and as a `FlowStream`."""

    def __init__(self, chunks: Iterator[_Chunk]) -> None:
        self._chunks, self._fields = chunks, deque[FlowArray]()

    @contextmanager
    def source(self) -> Iterator[Video]:
        first = next(self._chunks)
        yield first.fps, self._frames(first)

    def _frames(self, chunk: _Chunk) -> Iterator[FrameArray]:
        while chunk.frames:
            self._fields.extend(chunk.fields)
            yield from chunk.frames
            chunk = next(self._chunks)
        if chunk.error:
            raise chunk.error

    def flow(self, frames: Iterable[FrameArray], offset: int = 1) -> Iterator[FlowArray]:
        return (self._fields.popleft() for _ in lagged(frames, abs(offset)))

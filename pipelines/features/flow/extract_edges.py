"""Command: compute the motion maps of one shard's videos (MoDist, section 3.2).

Maps are computed from the stored frames or, if a size is configured, from the original videos.
Originals are subsampled in time like the stored frames, so frame indices match.
"""

from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext
from functools import partial
from pathlib import Path

from msgspec.structs import replace

from pipelines.features.flow.edge_store import EdgeSettings, EdgeShardWriter, MapArray, motion_maps
from pipelines.features.flow.extract_flow import stored_frames
from pipelines.features.flow.methods import build_flow
from pipelines.io.command import run
from pipelines.io.errors import ConfigError, UnreadableVideoError
from pipelines.settings.motion import EdgeParameters, FlowConfig, RaftParameters, Tvl1Parameters
from pipelines.settings.storage import MotionCodec
from pipelines.video.decoding import FlowStream, FrameArray
from pipelines.video.frame_store import FrameStore
from pipelines.video.probed_files import ProbedFile, read_probed
from pipelines.video.segment_reader import open_probed
from pipelines.video.shards import ShardArguments, write_shard

# Context manager that yields a video's frame rate and frames.
Source = AbstractContextManager[tuple[float, Iterator[FrameArray]]]


class ExtractEdges(ShardArguments, kw_only=True):
    edges: EdgeParameters
    target_fps: float | None
    max_frames: int | None
    flow: FlowConfig = FlowConfig()
    raft: RaftParameters = RaftParameters()
    tvl1: Tvl1Parameters | None = None  # overrides `flow.tvl1`
    codec: MotionCodec = "lossless"
    frames: Path | None = None  # The frame shard to read, if `edges.size` is null.
    videos: Path | None = None  # The list of videos to decode, if `edges.size` is set.
    root: Path | None = None


def main(args: ExtractEdges) -> None:
    edges = args.edges
    sources, size = _sources(args)
    flow, weights = None, ""
    if edges.kind != "frame-difference":
        config = replace(args.flow, tvl1=args.tvl1 or args.flow.tvl1)
        flow, weights = build_flow(edges.flow, config, args.raft)
    name = edges.flow if flow else ""
    settings = EdgeSettings(edges.kind, edges.frame_gap, name, weights, size)

    def add(writer: EdgeShardWriter, video: tuple[str, Source]) -> None:
        video_id, source = video
        with source as (fps, frames):
            writer.add(video_id, fps, checked_maps(frames, edges, flow))

    videos = {video_id: (video_id, source) for video_id, source in sources.items()}
    open_writer = partial(EdgeShardWriter, settings=settings, codec=args.codec)
    write_shard(args, videos, "extract_edges", open_writer, add)


def _sources(args: ExtractEdges) -> tuple[dict[str, Source], tuple[int, int]]:
    """Return a lazy frame reader per video id, and the motion map size ((0, 0) if it varies)."""
    size = args.edges.size
    if size is None:
        if args.frames is None:
            raise ConfigError("motion.edges.size is null: pass a frame shard with --frames")
        store = FrameStore([args.frames])
        return {
            key: nullcontext((fps, stored_frames(store, key))) for key, fps in store.fps.items()
        }, store.size
    if args.videos is None or args.root is None:
        raise ConfigError(f"motion.edges.size is {size}: pass --videos and --root")
    by_video: dict[str, Source] = {
        video.video_id: _decoded(args.root, video, args, size) for video in read_probed(args.videos)
    }
    return by_video, (0, 0) if isinstance(size, int) else size


@contextmanager
def _decoded(
    root: Path, video: ProbedFile, args: ExtractEdges, size: int | tuple[int, int]
) -> Iterator[tuple[float, Iterator[FrameArray]]]:
    with open_probed(root, video, size, args.target_fps, args.max_frames) as reader:
        yield reader.fps, iter(reader)


def checked_maps(
    frames: Iterator[FrameArray], edges: EdgeParameters, flow: FlowStream | None
) -> Iterator[MapArray]:
    """Yield a video's motion maps, and raise an UnreadableVideoError if it has none."""
    num_maps = 0
    for values in motion_maps(frames, edges.kind, edges.frame_gap, flow):
        yield values
        num_maps += 1
    if not num_maps:
        raise UnreadableVideoError(
            "short", f"expected more than {edges.frame_gap} frames (the frame gap)"
        )


if __name__ == "__main__":
    run(main, ExtractEdges)

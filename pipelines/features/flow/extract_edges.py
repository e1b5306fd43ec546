"""Command: compute the motion maps of one shard's videos (MoDist, section 3.2).

Maps are computed from the stored frames or, if a size is configured, from the original videos.
Originals are subsampled in time like the stored frames, so frame indices match.
"""

from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from functools import partial
from pathlib import Path

from msgspec.structs import replace

from pipelines.features.flow.batches import Source, Video, flow_threads, solved_ahead
from pipelines.features.flow.edge_store import EdgeSettings, EdgeShardWriter, MapArray, motion_maps
from pipelines.features.flow.extract_flow import stored_sources
from pipelines.features.flow.methods import build_flow
from pipelines.io.command import run
from pipelines.io.errors import ConfigError, UnreadableVideoError
from pipelines.settings.motion import EdgeParameters, FlowConfig, RaftParameters, Tvl1Parameters
from pipelines.settings.storage import MotionCodec
from pipelines.settings.values import short_side_size
from pipelines.video.decoding import FlowStream, FrameArray
from pipelines.video.frame_store import FrameStore
from pipelines.video.probed_files import ProbedFile, read_probed
from pipelines.video.segment_reader import open_probed
from pipelines.video.shards import ShardArguments, write_shard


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
    sources, size, sizes = _sources(args)
    config = replace(args.flow, source=edges.flow, tvl1=args.tvl1 or args.flow.tvl1)
    flow, weights = None, ""
    if edges.kind != "frame-difference":
        flow, weights = build_flow(edges.flow, config, args.raft)
    name = edges.flow if flow else ""
    settings = EdgeSettings(edges.kind, edges.frame_gap, name, weights, size)

    def add(writer: EdgeShardWriter, video_id: str) -> None:
        with sources[video_id] as (fps, frames):
            writer.add(video_id, fps, checked_maps(frames, edges, flow), flow_threads())

    open_writer = partial(EdgeShardWriter, settings=settings, codec=args.codec)
    with solved_ahead(sources, flow, config, sizes, -edges.frame_gap) as (sources, flow):
        write_shard(args, {key: key for key in sources}, "extract_edges", open_writer, add)


def _sources(
    args: ExtractEdges,
) -> tuple[Mapping[str, Source], tuple[int, int], list[tuple[int, int]]]:
    """Return a lazy reader per video id, the maps' size ((0, 0) if it varies), and all sizes."""
    size = args.edges.size
    if size is None:
        if args.frames is None:
            raise ConfigError("motion.edges.size is null: pass a frame shard with --frames")
        store = FrameStore([args.frames])
        return stored_sources(store), store.size, [*store.sizes.values()]
    if args.videos is None or args.root is None:
        raise ConfigError(f"motion.edges.size is {size}: pass --videos and --root")
    videos = read_probed(args.videos)
    sources = {video.video_id: _decoded(args.root, video, args, size) for video in videos}
    if isinstance(size, int):
        sizes = [short_side_size(video.height, video.width, size) for video in videos]
        return sources, (0, 0), sizes
    return sources, size, [size]


@contextmanager
def _decoded(
    root: Path, video: ProbedFile, args: ExtractEdges, size: int | tuple[int, int]
) -> Iterator[Video]:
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

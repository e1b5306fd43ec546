"""Command: compute images of the frames, flow or motion maps of one shard's videos.

Unlike the training shards, which resize all videos to one size, these images are computed from the
original videos, keep their aspect ratio, and are compressed only once.
"""

import math
from collections import deque
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager
from functools import partial

from pipelines.features.artifacts.image_store import ImageShardWriter, to_codes
from pipelines.features.flow import tvl1  # noqa: F401 - the fork server then loads numba once for all shards
from pipelines.features.flow.batches import Source, Video, flow_threads, solved_ahead
from pipelines.features.flow.edge_store import encode
from pipelines.features.flow.extract_edges import checked_maps
from pipelines.features.flow.methods import build_flow
from pipelines.features.flow.reach import CheckedFlow
from pipelines.io.command import run
from pipelines.io.errors import reading_planned
from pipelines.io.progress import Progress
from pipelines.settings.motion import EdgeParameters, FlowConfig, ImagesConfig, RaftParameters
from pipelines.settings.values import short_side_size
from pipelines.video.decoding import FlowStream, FrameArray, VideoReader
from pipelines.video.probed_files import ProbedFile, Problem, read_probed
from pipelines.video.ragged_store import Row
from pipelines.video.shards import VideoArguments, write_shard


class ExtractImages(VideoArguments, kw_only=True):
    kind: str  # frame_images, flow_images or edge_images
    images: ImagesConfig
    target_fps: float | None
    max_frames: int | None
    flow: FlowConfig | None = None  # Null for frames and frame differences, which need no flow.
    raft: RaftParameters = RaftParameters()
    edges: EdgeParameters | None = None  # for edge_images


def main(args: ExtractImages) -> None:
    flow = build_flow(args.flow.source, args.flow, args.raft)[0] if args.flow else None
    videos = {video.video_id: video for video in read_probed(args.videos)}
    remarks: list[Problem] = []
    sources: Mapping[str, Source] = {
        key: _decoded(video, args, remarks) for key, video in videos.items()
    }
    # Report progress in frames instead of videos, since a shard may hold a single long video.
    num_frames = sum(video.num_frames for video in videos.values())
    progress = Progress("extract images", num_frames, "frames")
    is_clipped = args.kind == "flow_images" and not args.images.float_format
    bound_px = args.images.bound_px if is_clipped else math.inf

    def add(writer: ImageShardWriter, video: ProbedFile) -> None:
        checked = CheckedFlow(flow, bound_px, flow_threads()) if flow else None
        with sources[video.video_id] as (fps, frames):
            images = _images(_counted(frames, fps, video, progress), checked, args)
            writer.add(video.video_id, fps, images, flow_threads())
        if checked and checked.is_unreliable():
            detail = f"{video.path} ({sum(checked.is_lost)} of {len(checked.is_lost)} pairs)"
            remarks.append(Problem(video.video_id, "extract_images", "unreliable-flow", detail))

    first_frame = args.edges.frame_gap if args.edges else 0
    writer = partial(ImageShardWriter, kind=args.kind, config=args.images, first_frame=first_frame)
    sizes = (_size(video, args.images) for video in videos.values())
    offset = -args.edges.frame_gap if args.edges else 1
    with solved_ahead(sources, flow, args.flow, sizes, offset) as (sources, flow), progress:
        write_shard(args, videos, "extract_images", writer, add, remarks)


def _size(video: ProbedFile, config: ImagesConfig) -> tuple[int, int]:
    size = video.height, video.width
    return short_side_size(*size, config.reduced_side_px(*size) or min(size))


@contextmanager
def _decoded(video: ProbedFile, args: ExtractImages, remarks: list[Problem]) -> Iterator[Video]:
    size = args.images.reduced_side_px(video.height, video.width)
    with (
        reading_planned(path := args.root / video.path, video.size_bytes, video.checksum),
        VideoReader(path, size, args.target_fps, args.max_frames) as reader,
    ):
        yield reader.fps, reader.with_repeats()
    if lost := reader.repeated:
        detail = f"{video.path} ({len(lost)} of the frames {lost[0] + 1} to {lost[-1] + 1})"
        remarks.append(Problem(video.video_id, "extract_images", "lost-frames", detail))


def _counted(
    frames: Iterator[FrameArray], fps: float, video: ProbedFile, progress: Progress
) -> Iterator[FrameArray]:
    start = progress.done
    for index, frame in enumerate(frames):
        yield frame
        progress.reach(start + min(index * video.fps / fps, video.num_frames))
    progress.reach(start + video.num_frames)


def _images(
    frames: Iterator[FrameArray], flow: FlowStream | None, args: ExtractImages
) -> Iterator[Row]:
    if edges := args.edges:
        return (encode(values, edges.kind)[0] for values in checked_maps(frames, edges, flow))
    if flow:
        return _frames_with_flow(frames, flow, args.images)
    return frames


def _frames_with_flow(
    frames: Iterable[FrameArray], flow: FlowStream, config: ImagesConfig
) -> Iterator[Row]:
    """Yield each frame, followed by its flow: two images, or float32 (H, W, 2)."""
    waiting = deque[FrameArray]()  # RAFT reads a batch of frames before it yields their flow.

    def queued() -> Iterator[FrameArray]:
        for frame in frames:
            waiting.append(frame)
            yield frame

    for field in flow(queued()):
        yield waiting.popleft()
        if config.float_format:
            yield field.transpose(1, 2, 0)
        else:
            yield from to_codes(field, config.bound_px)
    yield from waiting


if __name__ == "__main__":
    run(main, ExtractImages)

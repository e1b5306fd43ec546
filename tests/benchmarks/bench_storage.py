"""The compact codecs against the plain ones: bytes, error and speed at the papers' sizes."""

from functools import cache, partial
from pathlib import Path

import numpy as np

from pipelines.features.flow.edge_store import (
    MAP_KINDS,
    EdgeSettings,
    EdgeShardWriter,
    EdgeStore,
    motion_maps,
    sobel_edges,
)
from pipelines.features.flow.extract_flow import FlowShardWriter, FlowStore
from pipelines.settings.clips import FramesConfig
from pipelines.settings.motion import EdgeParameters, FlowConfig
from pipelines.video.frame_store import FrameShardWriter, FrameStore
from tests.benchmarks.contest import Contest, benchmark, rate
from tests.benchmarks.material import original, tvl1, videos

SMALL, LARGE = FramesConfig().size, (256, 342)
MAX_FRAMES, NUM_FIELDS, NUM_MAPS, GAP = 96, 20, 3, EdgeParameters().frame_gap
FIRST_FRAME = 8  # of flow and maps; many clips start with a repeated frame
MAX_FLOW_ERROR_PX = 0.04


def write_frames(size, codec):
    path = Path(f"storage-frames-{size[0]}-{codec}.h5")
    with FrameShardWriter(path, size, FramesConfig().jpeg_quality, {}, codec) as writer:
        for video in videos():
            writer.add(video, 25.0, enumerate(original(video, size, MAX_FRAMES)))
    return path


@cache
def frame_store(size, codec):
    return FrameStore([write_frames(size, codec)])


def read_all(store, video):
    first = getattr(store, "first_frame", 0)
    return store.read(video, first + np.arange(store.index[video].num_rows))


@cache
def flow_from(video, frame_codec):
    """Flow of the stored frames, or with None of the original ones."""
    if frame_codec:
        frames = read_all(frame_store(SMALL, frame_codec), video)
    else:
        frames = original(video, SMALL, MAX_FRAMES)
    return np.array([*tvl1()(frames[FIRST_FRAME:][: NUM_FIELDS + 1])])


@cache
def flow_store(codec):
    path = Path(f"storage-flow-{codec}.h5")
    with FlowShardWriter(path, SMALL, FlowConfig().bound_px, "tvl1", {}, codec=codec) as writer:
        for video in videos():
            writer.add(video, 25.0, flow_from(video, "jpeg"))
    return FlowStore([path])


@cache
def maps_of(video, kind):
    if kind == "edges":
        return np.array([sobel_edges(field)[None] for field in maps_of(video, "raw-flow")])
    gap = 1 if kind == "frame-difference" else GAP  # as in MoDist's Table 3b
    frames = original(video, LARGE, FIRST_FRAME + gap + NUM_MAPS)[FIRST_FRAME:]
    return np.array([*motion_maps(frames, kind, gap, tvl1())])


@cache
def map_store(kind, codec):
    path = Path(f"storage-{kind}-{codec}.h5")
    with EdgeShardWriter(path, EdgeSettings(kind, GAP, "", "", LARGE), {}, codec) as writer:
        for video in videos():
            writer.add(video, 25.0, maps_of(video, kind))
    return EdgeStore([path])


def megapixels(store):
    return sum(location.num_rows for location in store.index.values()) * np.prod(store.size) / 1e6


def size_of(store_of, codec):
    """Bytes per MP, without the padding of the last chunk, which a full shard would not notice."""
    store = store_of(codec)
    file = store.dataset(0, "file")
    if codec == "lossless":
        num_bytes = file.get("fields", file.get("values")).id.get_storage_size()
    else:
        num_bytes = file[codec].nbytes + file[f"{codec}_offsets"].nbytes
    return num_bytes / megapixels(store)


def end_point_error(first, second):
    return np.linalg.norm(first - second, axis=1).mean()


def frame_error(size, codec):
    store = frame_store(size, codec)
    return np.mean(
        [
            np.abs(read_all(store, v).astype(np.int16) - original(v, size, MAX_FRAMES)).mean()
            for v in videos()
        ]
    )


def flow_error_by_frames(codec):
    return np.mean([end_point_error(flow_from(v, codec), flow_from(v, None)) for v in videos()])


def map_error(kind, codec):
    store = map_store(kind, codec)
    return np.mean([end_point_error(read_all(store, v), maps_of(v, kind)) for v in videos()])


def reading_speed(store_of, length, stride, codec):
    store, rng, clips = store_of(codec), np.random.default_rng(0), []
    for video in 3 * videos():
        num_rows = store.index[video].num_rows
        rows = np.arange(0, num_rows, stride)[:length]
        first = getattr(store, "first_frame", 0) + rng.integers(num_rows - rows[-1])
        clips.append((video, first + rows))

    def read():
        for clip in clips:
            store.read(*clip)

    return rate(read, sum(len(rows) for _, rows in clips) * np.prod(store.size) / 1e6)()


def writing_speed(codec):
    return rate(partial(write_frames, SMALL, codec), megapixels(frame_store(SMALL, codec)))()


def compare(name, unit, codecs, measure, target=None):
    compact, plain = codecs
    is_timed = unit.endswith("/s")
    contest = Contest(
        partial(measure, compact), partial(measure, plain), 5 if is_timed else 1, is_timed
    )
    benchmark(f"{name}, {compact}", unit, plain, target)(lambda: contest)


FRAMES, MOTION = ("h264", "jpeg"), ("jpeg", "lossless")
compare("decoding videos into frames of 128 px", "MP/s", FRAMES, writing_speed)
for size, length, stride in ((SMALL, 16, 1), (LARGE, 8, 8)):
    name, store_of = f"frames of {size[0]} px", partial(frame_store, size)
    compare(f"size of {name}", "bytes a MP", FRAMES, partial(size_of, store_of))
    compare(f"error of {name}", "grey levels", FRAMES, partial(frame_error, size))
    speed = partial(reading_speed, store_of, length, stride)
    compare(f"reading {length} {name} at stride {stride}", "MP/s", FRAMES, speed)
compare("error of flow if computed from stored frames", "px", FRAMES, flow_error_by_frames)
compare("size of flow", "bytes a MP", MOTION, partial(size_of, flow_store))
compare("reading 16 flow fields", "MP/s", MOTION, partial(reading_speed, flow_store, 16, 1), 1)


@benchmark("error of flow, jpeg", "px", "the limit", target=1)
def flow_error():
    store = flow_store("jpeg")
    errors = [end_point_error(read_all(store, v), flow_from(v, "jpeg")) for v in videos()]
    return Contest(lambda: np.mean(errors), lambda: MAX_FLOW_ERROR_PX, 1, False)


for kind in MAP_KINDS:
    store_of = partial(map_store, kind)
    compare(f"size of {kind}", "bytes a MP", MOTION, partial(size_of, store_of))
    compare(f"error of {kind}", "units", MOTION, partial(map_error, kind))
    compare(f"reading {kind}", "MP/s", MOTION, partial(reading_speed, store_of, 2, 2))

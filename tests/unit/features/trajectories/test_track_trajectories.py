import av
import numpy as np
import pytest

from pipelines.features.trajectories import track_trajectories
from pipelines.features.trajectories.boxes_store import write_boxes
from pipelines.features.trajectories.track_trajectories import TrackReader, TrackShardWriter
from pipelines.features.trajectories.tracks import TrackBatch
from pipelines.io.errors import UnreadableVideoError
from pipelines.video.probed_files import read_problems, write_probed
from tests.commands import run_command
from tests.shards import probed_as_is
from tests.unit.features.trajectories.conftest import moving_patch


def write(path, frames, times=None, pix_fmt="yuv420p"):
    with av.open(str(path), "w", format="mp4" if times else "avi") as container:
        stream = container.add_stream("mpeg4" if pix_fmt == "yuv420p" else "ffv1", rate=25)
        stream.cctx.height, stream.cctx.width = frames[0].shape[:2]
        stream.cctx.pix_fmt = pix_fmt
        for number, pixels in enumerate(frames):
            frame = av.VideoFrame.from_ndarray(pixels, format="rgb24")
            frame.pts = number if times is None else times[number]
            container.mux(stream.encode(frame))
        container.mux(stream.encode())


def run(folder, names):
    write_probed(
        folder / "probed.parquet", [probed_as_is(folder / f"{name}.avi") for name in names], {}
    )
    write_boxes(folder / "boxes.parquet", [], {})
    run_command(
        track_trajectories,
        tracks={},
        max_height_px=None,
        root=folder,
        videos=folder / "probed.parquet",
        boxes=folder / "boxes.parquet",
        out=folder / "tracks.h5",
        skipped=folder / "skipped.parquet",
    )
    problems = read_problems("track_trajectories", folder / "skipped.parquet")
    reader = TrackReader(folder / "tracks.h5")
    tracks = {
        name: np.concatenate([np.empty((0, 10)), *(batch.info for batch in reader.stream(name))])
        for name in reader.num_tracks
    }
    return tracks, {problem.video_id: problem.kind for problem in problems}


@pytest.mark.slow
def test_odd_videos_work_or_are_refused_by_name(tmp_path):
    moving = moving_patch(18)
    still = [moving[0]] * 18
    times = np.cumsum([1 + number % 3 for number in range(18)]).tolist()
    write(tmp_path / "good.avi", moving)
    write(tmp_path / "grey.avi", moving, pix_fmt="gray")
    write(tmp_path / "variable.avi", moving, times)
    write(tmp_path / "odd.avi", [frame[:79, :95].copy() for frame in moving], pix_fmt="bgr0")
    write(tmp_path / "black.avi", [np.zeros_like(moving[0])] * 18)
    write(tmp_path / "static.avi", still, pix_fmt="gray")
    write(tmp_path / "one.avi", moving[:1])
    write(tmp_path / "short.avi", moving[:15])
    write(tmp_path / "tiny.avi", [frame[:8, :8].copy() for frame in moving])
    (tmp_path / "bytes.avi").write_bytes(b"")
    names = sorted(path.stem for path in tmp_path.glob("*.avi"))

    tracks, skipped = run(tmp_path, names)

    assert skipped == {
        "one": "one-frame",
        "short": "short",
        "tiny": "small",
        "bytes": "empty",
    }
    moved = {name for name, info in tracks.items() if len(info)}
    assert moved == {"good", "grey", "variable", "odd"}
    assert len(tracks["black"]) == len(tracks["static"]) == 0


def batch(count, seed):
    rng = np.random.default_rng(seed)
    return TrackBatch(
        rng.uniform(0, 300, (count, 10)).astype(np.float32),
        rng.uniform(-1, 1, (count, 426)).astype(np.float32),
    )


def test_a_video_that_fails_leaves_nothing(tmp_path):
    def failing():
        yield batch(2000, 0)
        raise UnreadableVideoError("truncated", "half")

    path = tmp_path / "tracks.h5"
    with TrackShardWriter(path, {}) as writer:
        writer.add("a", [batch(3, 1)])
        with pytest.raises(UnreadableVideoError):
            writer.add("bad", failing())
        writer.add("b", [batch(4, 2)])

    assert TrackReader(path).num_tracks == {"a": 3, "b": 4}


def ended_in(frame, count):
    rows = batch(count, frame)
    rows.info[:, 0] = frame
    return rows


def test_one_video_is_read_in_the_batches_that_were_written(tmp_path):
    # Chunks of 1024 rows begin and end inside batches, and video b inside a chunk.
    videos = {
        "a": [ended_in(15, 300)],
        "b": [ended_in(15, 5), ended_in(16, 1500), ended_in(19, 900), ended_in(20, 1)],
        "none": [],
        "c": [ended_in(20, 7)],
    }
    with TrackShardWriter(tmp_path / "tracks.h5", {}) as writer:
        for name, batches in videos.items():
            writer.add(name, batches)
    reader = TrackReader(tmp_path / "tracks.h5")

    for name in ("c", "b", "none", "a"):
        found = list(reader.stream(name))
        assert len(found) == len(videos[name])
        for rows, written in zip(found, videos[name], strict=True):
            assert np.array_equal(rows.info, written.info)
            assert rows.descriptors.dtype == np.float32
            assert np.array_equal(rows.descriptors, written.descriptors.astype(np.float16))

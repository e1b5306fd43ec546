import multiprocessing

import cv2
import h5py
import numpy as np
import pytest

from pipelines.io.errors import ContractError
from pipelines.video.decoding import TimedFrame
from pipelines.video.frame_store import FrameShardWriter, FrameStore
from tests.shards import timed, write_frame_shard

# Mean error in grey levels of quality 98 with halved chroma on smooth pictures.
JPEG_TOLERANCE = 3


@pytest.fixture
def store(tmp_path, write_shard) -> FrameStore:
    write_shard(tmp_path / "one.h5", ["a/1", "b/ü"])
    write_shard(tmp_path / "two.h5", ["c"])
    return FrameStore([tmp_path / "one.h5", tmp_path / "two.h5"])


def test_frames_come_back_by_id(store, videos):
    assert store.num_frames == {name: len(frames) for name, frames in videos.items()}
    assert store.size == (24, 32)
    assert store.fps["c"] == 10
    assert store.index["c"].shard == 1
    for name, frames in videos.items():
        found = store.read(name, np.arange(len(frames))).astype(int)
        assert abs(found - frames).mean() <= JPEG_TOLERANCE


def test_frames_keep_their_times(tmp_path, videos):
    times = [0.0, 0.1, 0.5, 2.0, 2.1]
    film = [TimedFrame(*frame) for frame in zip(times, videos["a/1"], strict=True)]
    shard = tmp_path / "one.h5"
    write_frame_shard(shard, [("even", 10.0, videos["c"]), ("uneven", 2.0, film)], (24, 32), 90, {})

    store = FrameStore([shard])

    assert store.times("uneven").tolist() == times
    np.testing.assert_allclose(store.times("even"), np.arange(23) / 10)
    del store
    # Files of version 0.1 have none.
    with h5py.File(shard, "r+") as target:
        del target["seconds"]
    np.testing.assert_allclose(FrameStore([shard]).times("uneven"), np.arange(5) / 2)


@pytest.mark.parametrize("size", [(12, 32), (24, 40)])
def test_a_picture_of_another_size_is_damage(tmp_path, write_shard, size):
    write_shard(tmp_path / "one.h5", ["c"])
    other = cv2.imencode(".jpg", np.zeros((*size, 3), np.uint8))[1].ravel()
    with h5py.File(tmp_path / "one.h5", "r+") as target:
        first = int(target["jpeg_offsets"][1])
        assert len(other) <= first
        target["jpeg"][:first] = np.pad(other, (0, first - len(other)))

    with pytest.raises(ContractError, match=r"cannot be read \(frame 0 .*rule decode_frames"):
        FrameStore([tmp_path / "one.h5"]).read("c", np.arange(2))


@pytest.mark.parametrize(
    "indices", [[3, 4, 5], [0], [], [9, 2, 2, 22, 0], [22, 21, 20], [0, 11, 22, 0, 11]]
)
@pytest.mark.parametrize("cache_mb", [0, 1, 0.005])
def test_any_order_and_repetition_equals_reading_everything(store, tmp_path, indices, cache_mb):
    everything, wanted = store.read("c", np.arange(23)), np.array(indices, np.int64)

    for method in ("read", "pictures"):
        cached = FrameStore([tmp_path / "two.h5"], cache_mb)
        for _ in range(2):
            found = getattr(cached, method)("c", wanted)
            assert len(found) == len(indices)
            for frame, index in zip(found, indices, strict=True):
                np.testing.assert_array_equal(frame, everything[index])
        with pytest.raises(IndexError):
            getattr(cached, method)("c", np.array([23]))


def test_cached_frames_do_not_change_with_what_was_returned(tmp_path, store):
    cached = FrameStore([tmp_path / "two.h5"], 1)
    first = cached.read("c", np.arange(4))
    kept = first.copy()
    first[:] = 0

    np.testing.assert_array_equal(cached.read("c", np.arange(4)), kept)


def test_failing_video_leaves_no_trace(tmp_path, videos):
    def breaks_at_the_end():
        yield from videos["c"]
        raise OSError("cut")

    with FrameShardWriter(tmp_path / "one.h5", (24, 32), 98, {}) as writer:
        writer.add("a/1", 10.0, timed(videos["a/1"], 10.0))
        with pytest.raises(OSError, match="cut"):
            writer.add("c", 10.0, timed(breaks_at_the_end(), 10.0))
        writer.add("b/ü", 5.0, timed(videos["b/ü"], 5.0))
    with FrameShardWriter(tmp_path / "two.h5", (24, 32), 98, {}) as writer:
        writer.add("a/1", 10.0, timed(videos["a/1"], 10.0))
        writer.add("b/ü", 5.0, timed(videos["b/ü"], 5.0))

    with h5py.File(tmp_path / "one.h5") as one, h5py.File(tmp_path / "two.h5") as two:
        assert set(one) == set(two)
        for name in one:
            np.testing.assert_array_equal(one[name][:], two[name][:])


def test_store_can_be_used_after_a_fork(store):
    expected = store.read("c", np.arange(23))
    context = multiprocessing.get_context("fork")
    answers = context.Queue()

    def read_in_child() -> None:
        answers.put(store.read("c", np.arange(23)))

    child = context.Process(target=read_in_child)
    child.start()
    found = answers.get(timeout=120)
    child.join(timeout=120)

    np.testing.assert_array_equal(found, expected)
    np.testing.assert_array_equal(store.read("c", np.arange(23)), expected)

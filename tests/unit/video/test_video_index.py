"""Limits, caches and unstated rates of a video's index, and the results that depend on it."""

import os
from dataclasses import replace
from pathlib import Path

import av
import numpy as np
import pytest
from PIL import Image

from pipelines.io.errors import DatasetError, UnreadableVideoError, reading_planned
from pipelines.io.file_identity import file_digest, sampled_digest
from pipelines.io.upgrade.wrong_results import FinishedJob, explain_wrong_result
from pipelines.labs.features.step_settings import StepSettings
from pipelines.labs.features.step_source import StepSource
from pipelines.labs.tracks.recording_times import read_frame_clock, read_timeline
from pipelines.runner.datasets.catalog import list_videos
from pipelines.runner.datasets.select_split import shard_files
from pipelines.runner.plan.datasets import choose_shard_count
from pipelines.video import index_cache, picture
from pipelines.video.container import read_index
from pipelines.video.datasets.manifest import Video
from pipelines.video.datasets.outdated_probes import is_probe_outdated
from pipelines.video.decoding import VideoReader
from pipelines.video.demuxing import Demuxer
from pipelines.video.probe_videos import probe_file
from pipelines.video.probed_files import Problem, write_probed, write_problems
from pipelines.video.segments import frames_of, segment_ids
from tests.films import greys, write_film
from tests.numbered_videos import SIZE, copy_without_offsets, number_in, write_numbered

WEEK_FRAMES = 7 * 24 * 3600 * 30


def step_source(path):
    return StepSource.of(path, None, "whole", StepSettings())


def write_unrated(path):
    if path.suffix:
        return write_film(path, greys(20), "mjpeg", pixels="yuvj420p")
    path.mkdir()
    for number, pixels in enumerate(greys(20)):
        Image.fromarray(pixels).save(path / f"{number}.jpg")
    return path


def test_concatenated_jpeg_files_are_a_video_and_not_a_photo(tmp_path):
    frames = sorted(write_unrated(tmp_path / "frames").iterdir())
    (tmp_path / "a.mjpeg").write_bytes(b"".join(map(Path.read_bytes, frames)))

    assert probe_file(tmp_path / "a.mjpeg").num_frames == len(frames)


@pytest.mark.parametrize("name", ["frames", "a.mjpeg"])
def test_an_unstated_rate_is_refused_only_where_frames_become_seconds(tmp_path, name):
    path, videos = write_unrated(tmp_path / name), [Video("a", name, None, None, {})]
    probed, planned = probe_file(path), shard_files(videos, str(tmp_path), 1)
    with VideoReader(path, 16) as reader:
        assert len([*reader]) == probed.num_frames == 20
    for convert in (read_timeline, read_frame_clock, step_source):
        with pytest.raises(DatasetError, match=r"fps\.txt"):
            convert(path)

    (tmp_path / "fps.txt").write_text("10")

    assert read_timeline(path).seconds == step_source(path).seconds == 2
    assert read_frame_clock(path).seconds(15) == 1.5
    assert probe_file(path).checksum != probed.checksum
    assert shard_files(videos, str(tmp_path), 1) != planned


def test_a_declared_rate_that_is_a_fifth_too_high_does_not_change_times(tmp_path):
    ticks = [round(number * 30 / 25) for number in range(100)]

    path = write_numbered(tmp_path / "a.mkv", "h264", ticks, fps=30)

    assert read_index(path).fps == 30  # as in release 0.15, since frames may have been dropped
    assert read_index(path).times == pytest.approx(np.divide(ticks, 30), abs=1e-3)


def write_with_packets(path, codec, content, indices):
    """Write 90 numbered frames as MPEG-4, with other packets inserted at these indices."""
    whole = write_numbered(path.with_stem("whole"), codec, height=128)
    with av.open(str(whole)) as old, av.open(str(path), "w") as new:
        copy = new.add_stream_from_template(old.streams.video[0])
        packets = [packet for packet in old.demux() if packet.size]
        for index in indices:
            packets.insert(index, av.Packet(content))
        for index, packet in enumerate(packets):
            packet.stream, packet.time_base = copy, old.streams.video[0].time_base
            packet.pts = packet.dts = index
            new.mux(packet)
    return path


def test_the_placeholders_for_frames_that_xvid_holds_back_take_no_time(tmp_path):
    path = write_with_packets(tmp_path / "a.avi", "mpeg4", b"\x7f", [1, 30])

    with VideoReader(path, SIZE) as reader:
        assert [reader.number for _ in reader] == [*range(90)]
    assert step_source(path).content == sampled_digest(path)


def test_the_frames_that_xvid_marks_as_unchanged_take_time(tmp_path):
    uncoded = bytes.fromhex("000001b6 504f")  # a P-VOP whose flag vop_coded is 0
    path = write_with_packets(tmp_path / "a.avi", "mpeg4_no_b_frames", uncoded, [30, 31])

    with VideoReader(path, SIZE) as reader:
        assert [reader.number for _ in reader] == [*range(30), *range(32, 92)]
    assert step_source(path).content != sampled_digest(path)


def test_an_error_of_a_filter_is_the_videos_fault(tmp_path, monkeypatch):
    def fail(frame):
        raise av.error.PermissionError(1, "Operation not permitted")

    monkeypatch.setattr(picture, "_deinterlacer", fail)
    path = write_numbered(tmp_path / "a.ts", "mpeg2_interlaced")

    with pytest.raises(UnreadableVideoError), VideoReader(path, SIZE) as reader:
        list(reader)


def test_a_stored_index_is_used_until_its_file_changes(tmp_path, monkeypatch):
    monkeypatch.setattr(index_cache, "cache_folder", lambda: tmp_path / "cache")
    monkeypatch.setattr(index_cache, "MIN_STORED_BYTES", 0)
    monkeypatch.setattr(index_cache, "MIN_STORED_SECONDS", 0)
    os.utime(path := write_numbered(tmp_path / "a.ts", "h264"), (1, 1))
    with VideoReader(path, SIZE) as reader:
        expected = [*reader][70:]
    index_cache._memory_slot.cache_clear()

    with monkeypatch.context() as patch:
        patch.setattr(Demuxer, "read_index", None)
        with VideoReader(path, SIZE) as reader:
            reader.start_at(70 / 25)
            np.testing.assert_array_equal([*reader], expected)
    os.utime(write_numbered(path, "h264", range(30)), (1, 1))
    assert read_index(path).num_frames == 30


def test_planning_grows_with_the_frames_and_files(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    ticks = [number + 25 * 3 * 365 * 86400 * (number > 9) for number in range(20)]
    path = write_numbered(tmp_path / "jump.mkv", "h264_no_b_frames", ticks)

    listing = list_videos("pool", {"adapter": "folder", "root": ".", "segment_seconds": 10})

    assert len(listing.videos) == 1
    assert step_source(path).num_parts <= 100
    assert choose_shard_count("pool", 36_000, tmp_path, num_files=3) == 3


def test_the_segments_of_a_week_are_in_order():
    ids = segment_ids("a", WEEK_FRAMES, 30, 3600)

    assert ids == sorted(ids)
    assert sum(len(frames_of(video_id, WEEK_FRAMES)) for video_id in ids) == WEEK_FRAMES


def explain_probe(path, row, problems=(), stamp=None):
    """Return why a stored probe with this row is outdated."""
    outputs = [Path("results/data/a", kind, "shard-0.parquet") for kind in ("probed", "problems")]
    write_probed(outputs[0], [row], stamp or {})
    write_problems(outputs[1], problems, {})
    job = FinishedJob(outputs, lambda: {"root": path.parent}, is_probe_outdated=is_probe_outdated)
    return explain_wrong_result("probe_videos", job)


@pytest.mark.parametrize(
    ("name", "fps", "was_wrong"),
    [
        *((name, 30, True) for name in ("a.h264", "a.mpg")),
        *((name, 30, False) for name in ("a.mp4", "a.mkv", "a.avi", "a.ts")),
        ("a.h264", 25, False),
    ],
)
def test_only_results_with_wrong_times_are_outdated(tmp_path, monkeypatch, name, fps, was_wrong):
    monkeypatch.chdir(tmp_path)
    path = write_numbered(tmp_path / name, "h264", fps=fps)
    probed = probe_file(path)

    # The caches of clips are keyed by the checksum, and those of recordings by the content.
    assert (probed.checksum != file_digest(path)) == was_wrong
    assert (step_source(path).content != sampled_digest(path)) == was_wrong
    assert bool(explain_probe(path, replace(probed, checksum=file_digest(path)))) == was_wrong
    assert not explain_probe(path, probed)


@pytest.mark.parametrize("name", ["raw.mp4", "raw.mkv", "raw.m4v", "wrapped.mp4"])
def test_wrong_times_are_outdated_whatever_the_suffix(tmp_path, monkeypatch, name):
    monkeypatch.chdir(tmp_path)
    path = tmp_path / name
    if name == "wrapped.mp4":
        copy_without_offsets(write_numbered(tmp_path / "a.mp4", "h264"), path)
    else:
        suffix, codec = (".m2v", "mpeg2") if name == "raw.m4v" else (".h264", "h264")
        write_numbered(path.with_suffix(suffix), codec, fps=30).rename(path)
    probed = probe_file(path)

    assert explain_probe(path, replace(probed, checksum=file_digest(path)))
    assert not explain_probe(path, probed)


def test_mpeg4_without_composition_offsets_is_outdated(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    path = copy_without_offsets(write_numbered(tmp_path / "a.mp4", "mpeg4"), tmp_path / "b.mp4")
    probed = probe_file(path)

    assert explain_probe(path, replace(probed, checksum=file_digest(path)))
    assert not explain_probe(path, probed)


@pytest.mark.parametrize("codec", ["h264", "h264_no_b_frames"])
@pytest.mark.parametrize(
    ("ticks", "fps"),
    [([*range(200), *range(235, 335)], 26.866), ([*range(1010), *range(1010, 2210, 6)], 30)],
    ids=["a short pause", "a lower rate later"],
)
def test_an_uneven_mp4_keeps_the_rate_of_stored_features(tmp_path, codec, ticks, fps):
    path = write_numbered(tmp_path / "a.mp4", codec, ticks, fps=30)

    probed = probe_file(path)

    assert probed.fps == pytest.approx(fps, rel=0.01)  # as in release 0.15
    assert probed.checksum == file_digest(path)


@pytest.mark.parametrize("name", ["a.mkv", "a.webm", "a.flv", "a.ts"])
@pytest.mark.parametrize(
    "ticks",
    [[*range(70), *range(90, 130)], [*range(1010), *range(1010, 1610, 4)]],
    ids=["dropped frames", "a lower rate later"],
)
def test_other_uneven_videos_keep_the_rate_of_stored_features(tmp_path, name, ticks):
    path = write_numbered(tmp_path / name, "vp8" if "webm" in name else "h264", ticks, fps=30)

    probed = probe_file(path)

    assert (probed.fps, probed.checksum) == (30, file_digest(path))  # as in release 0.15


@pytest.mark.parametrize("name", ["a.mp4", "a.mov", "a.mkv"])
def test_planning_reads_no_index_of_an_ordinary_finished_video(tmp_path, monkeypatch, name):
    monkeypatch.chdir(tmp_path)
    probed = probe_file(path := write_numbered(tmp_path / name, "h264"))
    monkeypatch.setattr("pipelines.video.container.read_index", None)

    assert not explain_probe(path, probed)


@pytest.mark.parametrize("codec", ["h264", "h264_open_gop", "h264_no_b_frames", "hevc", "mpeg4"])
def test_an_ordinary_mp4_is_not_scanned_and_keeps_its_checksum(tmp_path, monkeypatch, codec):
    path = write_numbered(tmp_path / "a.mp4", codec)
    monkeypatch.setattr(Demuxer, "_scan_packets", None)

    assert probe_file(path).checksum == file_digest(path)


def test_only_a_raw_stream_is_planned_again_for_a_rate_file(tmp_path):
    write_numbered(tmp_path / "a.h264", "h264").rename(tmp_path / "raw.mp4")
    write_numbered(tmp_path / "whole.mp4", "h264")
    videos = [Video(name, f"{name}.mp4", None, None, {}) for name in ("raw", "whole")]
    (before,) = shard_files(videos, str(tmp_path), 1)

    (tmp_path / "fps.txt").write_text("10")

    (after,) = shard_files(videos, str(tmp_path), 1)
    assert [old == new for old, new in zip(before, after, strict=True)] == [False, True]


def test_a_tie_in_the_subsampling_keeps_the_frames_of_stored_features(tmp_path):
    ticks = [number + 90 * (number // 40) for number in range(120)]
    path = write_numbered(tmp_path / "a.mp4", "h264", ticks, fps=30)

    with VideoReader(path, SIZE, target_fps=12) as reader:
        assert [*map(number_in, reader)][:4] == [0, 3, 6, 9]  # as release 0.15 read them


def test_a_large_video_needs_no_home_folder(tmp_path, monkeypatch):
    def fail(*_, **__):
        raise RuntimeError("could not determine the home directory")

    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("platformdirs.user_cache_path", fail)
    monkeypatch.setattr(index_cache, "MIN_STORED_BYTES", 0)

    assert read_index(write_numbered(tmp_path / "a.ts", "h264", range(30))).num_frames == 30


def test_a_probe_that_left_out_a_long_recording_is_outdated(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    path = write_numbered(tmp_path / "a.mp4", "h264")
    detail = f"b.mp4 has more than {2**20} frames or {2**39} px in total; split it into clips"
    problems = [Problem("b", "probe_videos", "too-large", detail)]

    assert explain_probe(path, probe_file(path), problems)
    assert not explain_probe(path, probe_file(path), problems, {"timed_by": "packets"})


def test_a_checksum_with_a_clock_still_identifies_its_file(tmp_path):
    path = write_numbered(tmp_path / "a.h264", "h264", fps=30)
    probed = probe_file(path)

    with pytest.raises(UnreadableVideoError), reading_planned(path, None, probed.checksum):
        raise UnreadableVideoError("truncated", "It is the video's fault, and no edit.")

import random
from contextlib import closing

import numpy as np
import pytest
from PIL import Image

from pipelines.io.errors import DatasetError, UnreadableVideoError
from pipelines.runner.datasets import catalog
from pipelines.runner.datasets.select_split import shard_files
from pipelines.video.container import VideoContainer
from pipelines.video.datasets.manifest import Video
from pipelines.video.decoding import VideoReader
from pipelines.video.frame_folders import frame_sequences
from pipelines.video.probe_videos import probe_file
from pipelines.video.video_files import describe_ignored_files, find_video_files


def write_frames(folder, count=12, name="img_{}.jpg", **options):
    folder.mkdir(parents=True, exist_ok=True)
    for number in range(1, count + 1):
        Image.new("RGB", (64, 48), (number * 4, 90, 200)).save(
            folder / name.format(number), **options
        )
    return folder


@pytest.mark.parametrize("options", [{}, {"progressive": True}, {"subsampling": 0}])
def test_frames_are_decoded_in_numerical_order_as_pillow_reads_them(tmp_path, options):
    write_frames(tmp_path, **options)
    write_frames(tmp_path, 13, "flow_x_{}.jpg")

    with VideoReader(tmp_path, None) as reader:
        times, frames = zip(*reader.timed(), strict=True)

    expected = [Image.open(tmp_path / f"img_{number}.jpg") for number in range(1, 13)]
    np.testing.assert_allclose(np.stack(frames).astype(int), np.stack(expected), atol=3)
    np.testing.assert_allclose(times, np.arange(12) / 25, atol=1e-4)


@pytest.mark.parametrize("seed", range(20))
def test_any_numbered_sequence_is_found_among_other_files(seed):
    rng = random.Random(seed)
    prefix, width = rng.choice(["", "img_", "v_g01_c01-", "a.b ", "é"]), rng.choice([1, 5])
    suffix = rng.choice([".jpg", ".JPG", ".jpeg"])
    frames = [f"{prefix}{n:0{width}d}{suffix}" for n in sorted(rng.sample(range(2000), 30))]
    names = [*frames, *(f"._{name}" for name in frames), "cover.jpg", "n_frames", "thumb1.jpg"]
    rng.shuffle(names)

    assert frame_sequences(names) == [frames]


def test_several_sequences_are_refused_but_not_stray_images_or_motion_maps(tmp_path):
    write_frames(tmp_path, 9)
    write_frames(tmp_path, 7, "thumb{}.jpg")
    write_frames(tmp_path, 8, "edges_{}.jpg")
    assert probe_file(tmp_path).num_frames == 9

    write_frames(tmp_path, 8, "other-{}.jpg")

    with pytest.raises(UnreadableVideoError, match=r"img_1\.jpg, other-1\.jpg"):
        probe_file(tmp_path)


def test_a_frame_rate_changes_times_checksum_and_plan(tmp_path):
    folder = write_frames(tmp_path / "wave/1", 60)
    videos = [Video("a", "wave/1", None, None, {})]
    before, planned = probe_file(folder), shard_files(videos, str(tmp_path), 1)

    (tmp_path / "fps.txt").write_text("10\r\n", encoding="utf-16")

    after = probe_file(folder)
    assert (after.num_frames, after.fps, after.duration_seconds) == (60, 10, pytest.approx(6))
    assert after.checksum != before.checksum
    assert shard_files(videos, str(tmp_path), 1) != planned
    with VideoReader(folder, None) as reader:
        reader.skip_to(4)
        frame = next(frame for frame in reader.timed() if frame.seconds > 3.99)
    assert frame.pixels[0, 0, 0] == pytest.approx(41 * 4, abs=2)
    with closing(VideoContainer(folder)) as video:
        assert video.index.seconds == 6

    (tmp_path / "fps.txt").write_text("fast")
    with pytest.raises(DatasetError, match=r"fps\.txt"):
        probe_file(folder)


def test_empty_frames_are_reported(tmp_path):
    write_frames(tmp_path)
    for number in range(5, 13):
        (tmp_path / f"img_{number}.jpg").write_bytes(b"")

    with pytest.raises(UnreadableVideoError, match="4 of 12"):
        probe_file(tmp_path)


def test_frames_count_only_where_there_is_no_video_file(tmp_path):
    write_frames(tmp_path / "rawframes/a")
    write_frames(tmp_path / "rawframes/b")
    assert [file.path for file in find_video_files(tmp_path)] == ["rawframes/a", "rawframes/b"]
    assert describe_ignored_files(tmp_path) == ""

    (tmp_path / "z").mkdir()
    (tmp_path / "z/a.avi").touch()

    assert [file.path for file in find_video_files(tmp_path)] == ["z/a.avi"]


UCF101 = {"annotations/classInd.txt": "1 Biking"} | {
    f"annotations/{role}list0{split}.txt": "Biking/v_Biking_g08_c01.avi 1" * (role == "train")
    for role in ("train", "test")
    for split in "123"
}
HMDB51 = {f"annotations/run_test_split{split}.txt": "Dr._No_run.avi 1" for split in "123"}
CLIP = "aaaaaaaaaaa_000001_000011"
KINETICS = {
    "annotations/kinetics_train.csv": "label,youtube_id,time_start,time_end\n"
    "air drumming,aaaaaaaaaaa,1,11"
}


@pytest.mark.parametrize(
    ("adapter", "files", "video", "label"),
    [
        ("ucf101", UCF101, "videos/Biking/v_Biking_g08_c01.avi", "Biking"),
        ("ucf101", UCF101, "rawframes/Biking/v_Biking_g08_c01", "Biking"),
        ("hmdb51", HMDB51, "videos/run/Dr._No_run.avi", "run"),
        ("hmdb51", HMDB51, "rawframes/run/Dr._No_run", "run"),
        ("kinetics", KINETICS, f"videos_train/air_drumming/{CLIP}.mp4", "air drumming"),
        ("kinetics", KINETICS, f"rawframes_train/air_drumming/{CLIP}", "air drumming"),
        ("kinetics", {}, f"videos_train/air_drumming/{CLIP}.mp4", "air_drumming"),
        ("kinetics", {"kinetics400_train_list_videos.txt": "a.mp4 7"}, "videos_train/a.mp4", "7"),
    ],
)
def test_mmaction2_layouts_are_read(tmp_path, adapter, files, video, label):
    if video.startswith("rawframes"):
        write_frames(tmp_path / video, name="img_{:05d}.jpg")
    else:
        files = files | {video: "video"}
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)

    listing = catalog.list_videos("name", {"adapter": adapter, "root": str(tmp_path)})

    assert [(video.path, video.label) for video in listing.videos] == [(video, label)]
    assert not listing.problems

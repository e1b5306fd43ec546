import math
from unittest.mock import patch

import pandas as pd
import pytest
from msgspec.structs import replace

from pipelines.models.backbones import BACKBONES, build_backbone
from pipelines.runner.costs import estimates, work
from pipelines.runner.costs.work import Jobs, Videos, stored_frames
from pipelines.settings.clips import ClipConfig, FramesConfig
from pipelines.settings.training import RecipeConfig, ScheduleConfig
from pipelines.video.datasets.manifest import ProbedVideo
from tests.benchmarks.backbone_sizes import bytes_per_megapixel, giga_operations


def video(number, role="train", num_frames=100, fps=30.0):
    return ProbedVideo(
        video_id=f"mine/v{number}",
        path="v.avi",
        label="a",
        group=None,
        roles={"split1": role},
        shard=0,
        duration_seconds=num_frames / fps,
        fps=fps,
        height=240,
        width=320,
        num_frames=num_frames,
        size_bytes=1,
        checksum="0" * 64,
    )


TRAIN, ALL = Videos("mine", "split1", ("train",)), Videos("mine")
CLIPS = ClipConfig(num_frames=8, stride=2, crop_px=50)
FRAMES = FramesConfig(size=(100, 200))
RECIPE = RecipeConfig(
    clips_per_video=2, batch_size=3, schedule=ScheduleConfig(unit="epochs", length=4)
)
TRAINING = work.Training("net", CLIPS, RECIPE)
MEASURED = {
    ("decode", "", "cpu"): 100.0,
    ("train", "net", "cpu"): 2.0,
    ("evaluate", "net", "cpu"): 8.0,
    ("frames", "jpeg", "disk"): 1e6,
    ("model", "net", "disk"): 5e7,
}


def estimate(jobs, videos, measured):
    """Return the estimate from all videos instead of a sample."""
    with (
        patch.object(estimates, "measured_throughputs", lambda: measured),
        patch.object(Videos, "like", lambda part, sample: sample),
    ):
        return estimates.estimate_from_samples(jobs, videos)


def test_every_speed_is_measured_once_and_positive():
    with estimates.MEASURED.open(newline="") as table:
        num_rows = len(table.readlines()) - 1

    throughputs = estimates.measured_throughputs()

    assert len(throughputs) == num_rows
    assert min(throughputs.values()) > 0


@pytest.mark.parametrize("num_frames", [1, 2, 7, 100])
@pytest.mark.parametrize("target_fps", [None, 60.0, 15.0, 7.0])
@pytest.mark.parametrize("max_frames", [None, 5])
def test_stored_frames_are_every_so_many_th(num_frames, target_fps, max_frames):
    step = 1 if target_fps is None else max(1, round(30.0 / target_fps))
    literal = len(list(range(num_frames))[::step][:max_frames])
    frames = FramesConfig(target_fps=target_fps, max_frames=max_frames)

    assert stored_frames(video(0, num_frames=num_frames), frames) == literal


@pytest.mark.parametrize("num_frames", [4, 15, 29, 30, 100])
def test_clips_side_by_side_are_those_of_a_literal_loop(num_frames):
    starts = [start for start in range(0, num_frames, 15) if start + 15 <= num_frames]

    volume = work.FeatureExtraction("net", CLIPS, None, FRAMES).volume(
        [video(0, num_frames=num_frames)]
    )

    assert volume.num_stored == max(1, len(starts))


def test_hours_and_disk_are_amounts_times_what_was_measured():
    jobs = [
        Jobs("decode_frames", 5, work.Decoding(FRAMES), (ALL,)),
        Jobs("finetune", 3, TRAINING, (TRAIN,), 3),
        Jobs("index_frames", 1),
    ]

    table = estimate(jobs, {"mine": [video(n) for n in range(7)]}, MEASURED)

    decoded, tuned, other = table.to_dict("records")
    assert decoded["cpu_hours"] == pytest.approx(7 * 100 * 0.0768 / 100, rel=1e-2)
    assert decoded["disk_gb"] == pytest.approx(7 * 100 * 0.02 * 1e6 / 1e9)
    # Three trainings; 4 epochs; 7 videos in steps of 3 are 3 steps; 3 videos of 2 clips.
    clips = 3 * 4 * 3 * 3 * 2
    assert tuned["cpu_hours"] == pytest.approx(clips * 8 * 2500 / 1e6 / 2, rel=1e-2)
    assert tuned["disk_gb"] == pytest.approx(0.15)
    assert math.isnan(other["cpu_hours"])


def test_a_teacher_looks_at_every_clip_too():
    taught = replace(TRAINING, has_teacher=True)
    jobs = [Jobs("distill", 1, work, (TRAIN,)) for work in (TRAINING, taught)]

    alone, both = estimate(jobs, {"mine": [video(0)]}, MEASURED)["cpu_hours"]

    assert both / alone == pytest.approx(1.25, rel=1e-2)


def test_other_networks_are_as_much_slower_on_a_gpu_as_they_have_operations():
    known = {("train", "r2plus1d-18", "gpu"): 100.0, ("train", "known", "gpu"): 7.0}
    counts = {"r2plus1d-18": 400.0, "other": 200.0, "known": 1.0}
    measured = known | {("operations", name, "any"): value for name, value in counts.items()}

    speeds = [
        estimates.speed_of(measured, *asked, "gpu")
        for asked in (("train", "known"), ("train", "other"), ("evaluate", "other"))
    ]

    # Forward alone is a third of the work.
    assert speeds == [7.0, 200.0, 600.0]
    assert estimates.speed_of(measured, "train", "unknown", "gpu") is None
    measured["train", "any network", "cpu"] = 1000.0
    assert estimates.speed_of(measured, "train", "other", "cpu") == 5.0


@pytest.mark.parametrize("name", BACKBONES)
def test_every_backbone_has_a_time_and_a_size(name):
    measured = estimates.measured_throughputs()
    speeds = [estimates.speed_of(measured, "train", name, device) for device in ("cpu", "gpu")]

    advice = f"python -m tests.benchmarks.backbone_sizes {name} >> {estimates.MEASURED}"
    assert all([*speeds, measured.get(("model", name, "disk"))]), advice


@pytest.mark.slow
@pytest.mark.parametrize("name", ["r3d-18", "slow-r50", "s3d-g"])
def test_operations_are_those_that_pytorch_counts(name):
    counted = giga_operations(build_backbone(name, 3))

    assert estimates.measured_throughputs()["operations", name, "any"] == pytest.approx(
        counted, 1e-2
    )


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["train", "recompute", "evaluate"])
def test_memory_is_that_on_the_meta_device(kind):
    stored = {name: estimates.measured_throughputs()[kind, name, "memory"] for name in BACKBONES}
    counted = bytes_per_megapixel(build_backbone("r2plus1d-10", 3), kind)

    assert stored["r2plus1d-10"] == pytest.approx(counted, 0.05)


def test_a_paper_takes_gpu_days_and_what_no_gpu_does():
    measured = MEASURED | {("train", "net", "gpu"): 4.0, ("trajectories", "", "cpu"): 10.0}
    jobs = [
        Jobs("finetune", 1, TRAINING, (TRAIN,)),
        Jobs("encode_fisher", 2, work.Tracking(120), (ALL,)),
    ]
    table = estimate(jobs, {"mine": [video(n) for n in range(7)]}, measured)

    total = estimates.Total.of(table)

    assert total.gpu_hours == pytest.approx(table["gpu_hours"][0])
    # 7 videos of 100 frames of 240 x 320 px at half the height.
    assert total.cpu_hours == pytest.approx(7 * 100 * 0.0192 / 10, rel=1e-2)


def test_tracking_on_one_scale_takes_half_the_time_of_a_pyramid():
    measured = MEASURED | {("trajectories", "", "cpu"): 10.0}
    works = work.Tracking(120), work.Tracking(120, max_scales=1)
    jobs = [Jobs("track_trajectories", 1, tracking, (ALL,)) for tracking in works]

    pyramid, one_scale = estimate(jobs, {"mine": [video(0)]}, measured)["cpu_hours"]

    assert one_scale == pytest.approx(pyramid / 2, rel=0.01)


def test_tracking_has_a_cost_for_each_frame_of_the_sampled_videos():
    measured = {("trajectories", "", "cpu"): 1e9, ("trajectories", "per frame", "cpu"): 50.0}
    jobs = [Jobs("sample_descriptors", 1, work.Tracking(96, num_videos=2), (ALL,))]

    table = estimate(jobs, {"mine": [video(n) for n in range(7)]}, measured)

    assert table["cpu_hours"][0] == pytest.approx(2 * 100 / 50)


def test_only_the_frames_that_subsampling_keeps_are_converted():
    measured = {("decode", "", "cpu"): 1e9, ("convert", "", "cpu"): 1.0}
    jobs = [Jobs("decode_frames", 1, work.Decoding(replace(FRAMES, target_fps=7.5)), (ALL,))]

    table = estimate(jobs, {"mine": [video(0)]}, measured)

    assert table["cpu_hours"][0] == pytest.approx(25 * 0.0768)


def test_loading_is_counted_apart_for_every_visit_of_a_video():
    measured = MEASURED | {("load", "frames", "cpu"): 2.0, ("load", "motion maps", "cpu"): 8.0}
    loading = work.Loading("frames", (100, 200), 16), work.Loading("motion maps", 120, 32)
    works = TRAINING, replace(TRAINING, loading=loading)
    jobs = [Jobs("pretrain", 2, work, (TRAIN,), repeats=2) for work in works]

    table = estimate(jobs, {"mine": [video(n) for n in range(6)]}, measured)

    # Two trainings of 4 epochs of 6 videos; maps have the videos' shape, 120 x 160 px.
    hours = 2 * 4 * 6 * (16 * 0.02 / 2 + 32 * 0.0192 / 8)
    assert table["loading_hours"][1] == pytest.approx(hours, rel=1e-2)
    assert table["cpu_hours"][0] == table["cpu_hours"][1]
    assert estimates.Total.of(table).loading_hours == pytest.approx(hours, rel=1e-2)


def test_an_estimate_from_a_sample_equals_that_from_the_manifest():
    source = Videos("big", "split1", ("train",), num_videos=2000, adapter="ucf101")
    recipe = replace(RECIPE, schedule=ScheduleConfig(length=100_000))
    loading = (work.Loading("frames", FRAMES.size, 16),)
    jobs = [
        Jobs("decode_frames", 4, work.Decoding(FRAMES), (source,)),
        Jobs("finetune", 1, work.Training("r3d-18", CLIPS, recipe, loading=loading), (source,)),
        Jobs("index_frames", 1),
    ]
    lengths = (30, 180, 900, 50)
    probed = {"big": [video(n, num_frames=lengths[n % 4]) for n in range(2000)]}
    sample = [work.TypicalVideo(length, 30.0, 240, 320) for length in lengths]

    table = estimates.estimate_from_samples(jobs, {"big": sample})

    expected = estimate(jobs, probed, estimates.measured_throughputs())
    pd.testing.assert_frame_equal(table, expected, check_dtype=False)


@pytest.mark.parametrize(
    ("total", "figures"),
    [
        ((2400, 24_000, 2400, 9940), ("100 GPU-days", "1,100 core-days", "9.9 TB")),
        ((0, 0, 0.00012, 20), ("0 GPU-hours", "0.00012 core-hours", "20 GB")),
    ],
)
def test_totals_have_two_digits_and_a_fitting_unit(total, figures):
    text = f"{estimates.Total(*total).times()}, {estimates.disk_size(total[-1])}"

    assert all(figure in text for figure in figures)


def test_people_are_looked_for_in_every_so_many_th_frame():
    videos = [video(0, num_frames=11), video(1, num_frames=10)]

    assert work.PeopleDetection("hog", 5).volume(videos).amount == 3 + 2


def test_clusters_of_kinetics_take_the_measured_time_and_four_copies_of_the_vectors():
    bank = work.Clustering(num_features=128, num_clusters=6000, num_iterations=20, times=3)
    joint = replace(bank, num_features=2128)
    rate = estimates.measured_throughputs()["cluster", "", "cpu"]
    videos = range(234_619)

    # 12,000 rows of 128 columns in 1,200 clusters: 1.14 s for 5 passes over all pairs; 6,000 of
    # 2,128 in 600: 2.06 s.
    passes = 3 * 22 * 234_619 * 6000 / 5 / 3600
    expected = [passes * 1.14 / 12_000 / 1200, passes * 2.06 / 6000 / 600]
    found = [work.volume(videos).amount / rate for work in (bank, joint)]
    assert found == pytest.approx(expected, rel=0.05)
    assert joint.memory_gb(len(videos)) == pytest.approx(8.0, rel=0.01)


def test_what_was_not_measured_stays_empty():
    jobs = [Jobs("finetune", 1, replace(TRAINING, backbone="other"), (TRAIN,))]

    assert estimate(jobs, {"mine": [video(0)]}, MEASURED).isna().all(axis=None)


def test_the_work_of_published_encoders_follows_from_their_size():
    videos = [video(number) for number in range(6)]
    taught = replace(TRAINING, tera_operations=1.5)

    assert work.Encoding("big", 11.5).volume(videos).amount == 69
    assert work.Testing("big", CLIPS, 10, 1.5).volume(videos).amount == 6 * 10 * 1.5
    # 4 epochs of 2 steps, 3 videos of 2 clips, forwards and twice as much backwards.
    assert taught.volume(videos).amount == 4 * 2 * 3 * 2 * 1.5 * 3
    assert work.Encoding("unknown", None).volume(videos).speeds == (("encode", "unknown"),)

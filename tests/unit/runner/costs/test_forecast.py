from pathlib import Path
from types import SimpleNamespace

import cv2
import numpy as np
import pytest

from pipelines.io import gpu_slots
from pipelines.runner.costs import hardware, loader_memory, planned_work
from pipelines.runner.costs.cost_table import Cost, cost_rows
from pipelines.runner.costs.device_memory import fitted_groups
from pipelines.runner.costs.estimates import (
    GPU_START,
    estimate_from_samples,
    measured_throughputs,
    speed_of,
)
from pipelines.runner.costs.forecast import forecast, sample_videos
from pipelines.runner.costs.job_forecast import job_minutes
from pipelines.runner.costs.job_time import JobTime, describe_data_wait
from pipelines.runner.costs.loader_workers import affordable_workers, needed_workers
from pipelines.runner.costs.planned_work import job_groups
from pipelines.runner.costs.schedule import Demand, Resources, simulate
from pipelines.runner.plan.evaluation import finetune
from pipelines.runner.plan.evaluation import test_model as plan_test
from pipelines.runner.plan.flow import extract_flow
from pipelines.runner.plan.headers import TypicalVideo
from pipelines.runner.plan.pretraining import pretrain
from pipelines.runner.plan.training import extract_features
from pipelines.runner.plan.trajectories import (
    cluster_vectors,
    detect_people,
    encode_fisher,
    track_trajectories,
)
from pipelines.runner.plan.video import decode_frames


class FakeJob(SimpleNamespace):
    __hash__, __eq__ = object.__hash__, object.__eq__


def makespan(*arguments):
    return max(slot.end for slot in simulate(*arguments).values())


def job_at(plan, name, address, **wildcards):
    return FakeJob(name=name, stage=plan.stages[address], wildcards={"stage": address, **wildcards})


@pytest.fixture
def training(make_plan, monkeypatch):
    """Forecast one fine-tuning of the demo with some changed settings."""
    monkeypatch.setattr("pipelines.runner.costs.forecast.slowness", lambda: 1.0)

    def estimate(changes="", device="cpu"):
        plan = make_plan(set=changes, compute={"device": device})
        job = job_at(
            plan, "finetune", finetune(plan, "demo", "random", "split1", 0), split="split1"
        )
        return forecast(
            plan, {job: Demand(Resources(1, 1), 2880, [])}, Resources(2, device == "cuda")
        )

    return estimate


@pytest.mark.slow
def test_the_time_follows_steps_network_and_device(training):
    usual = training()
    longer = training("evaluation.methods.random.schedule.length=2000000")
    unmeasured_network = training("backbones.appearance=r3d-34")
    steps = longer.seconds_by_rule["finetune"] / usual.seconds_by_rule["finetune"]

    assert steps == pytest.approx(1000, rel=0.02)
    assert unmeasured_network.seconds > 10 * usual.seconds > 10 * training(device="cuda").seconds
    assert not unmeasured_network.unmeasured


def test_weeks_and_a_full_disk_are_too_much(training):
    usual = training()

    assert not usual.excess
    assert usual._replace(seconds=14 * 86_400).excess
    assert usual._replace(free_gb=usual.total.disk_gb / 2).excess


def test_videos_that_have_yet_to_be_generated_need_disk_space(make_plan):
    job = FakeJob(name="generate_demo", wildcards={"dataset": "demo"})

    estimate = forecast(make_plan(), {job: Demand(Resources(1), 60, [])}, Resources(2))

    assert estimate.total.disk_gb == pytest.approx(0.11, rel=0.1)


def test_only_the_waiting_shards_count(make_plan):
    plan = make_plan()
    address = decode_frames(plan, "demo")
    job = job_at(plan, "decode_frames", address, dataset="demo", shard="0002-of-0004")

    ((group, _),) = job_groups(plan, [job])

    assert group.repeats == 0.25


def test_more_cores_do_not_shorten_a_chain():
    seconds = dict.fromkeys("abcd", 100.0)
    jobs = {name: Demand(Resources(1), 0, "a" if name == "b" else "") for name in seconds}

    times = [makespan(jobs, seconds, Resources(cores)) / 100 for cores in (1, 2, 16)]

    assert times == pytest.approx([4, 2, 2])


@pytest.mark.parametrize(("num_preprocessing", "expected"), [(4, 30 + 40), (2, 60)])
def test_a_training_waits_for_all_flow_unless_cores_are_reserved(num_preprocessing, expected):
    # The jobs of optical flow end one by one, so two cores are never free at once.
    seconds = {"first": 5, "frames": 1, **dict.fromkeys(range(11), 10), "training": 40}
    jobs = {name: Demand(Resources(1, 0, 1), 0, ()) for name in seconds}
    jobs["training"] = Demand(Resources(2, 1), 0, ["frames"], priority=10)

    total = makespan(jobs, seconds, Resources(4, 1, num_preprocessing))

    assert total == pytest.approx(expected, abs=1)


@pytest.mark.parametrize(("flow_hours", "bottleneck"), [(1, "GPU"), (9, "CPU")])
def test_the_table_names_methods_first_score_and_bottleneck(flow_hours, bottleneck):
    flow = FakeJob(name="extract_flow", wildcards={})
    jobs, costs = {flow: Demand(Resources(1), 0, [])}, {flow: Cost(0, flow_hours, 5)}
    for method, hours in ("mosi", 1), ("modist", 2):
        network = FakeJob(name="pretrain", wildcards={})
        test = FakeJob(name="test_model", wildcards={"method": method})
        jobs[network] = Demand(Resources(1, 1), 0, [flow])
        jobs[test] = Demand(Resources(1, 1), 0, [network], priority=1)
        costs |= {network: Cost(hours), test: Cost(0.5)}
    seconds = {job: 3600 * (cost.gpu_hours + cost.core_hours) for job, cost in costs.items()}

    *rows, total, first, last = cost_rows(jobs, costs, simulate(jobs, seconds, Resources(4, 1)), "")

    assert [row.rows for row in rows] == ["", "mosi", "mosi", "modist", "modist"]
    assert total[2:7] == (5, 4, flow_hours, 5, flow_hours + 4)
    assert first.wall_hours == flow_hours + 1.5
    assert bottleneck in last.remark


def test_lengths_come_from_the_files_that_open(make_plan, make_video, tmp_path):
    make_video(tmp_path / "pool/a.avi", num_frames=12)
    (tmp_path / "pool/b.avi").write_text("no video")
    plan = make_plan(datasets={"pool": {"root": "pool", "labels": "none"}})

    assert [video.num_frames for video in sample_videos(plan, "pool")] == [12]


LARGE = "backbones.appearance=r2plus1d-18"


@pytest.fixture
def rtx_3090(monkeypatch):
    monkeypatch.setenv("CUDA_VISIBLE_DEVICES", "0,1")
    printed = "NVIDIA RTX A6000, 49140, 580.65\nNVIDIA GeForce RTX 3090, 24576, 580.65\n"
    monkeypatch.setattr(gpu_slots.subprocess, "check_output", lambda *_, **__: printed)


def test_the_memory_of_the_smallest_gpu_is_used(training, rtx_3090):
    assert "25.8 GB" in str(training("backbones.appearance=slow-r50", "cuda"))


@pytest.mark.slow
def test_frozen_stages_have_no_backward_pass(training):
    whole, frozen = (
        training([LARGE, f"evaluation.methods.random.trainable={stages}"]).seconds_by_rule
        for stages in ("all", "last_2")
    )

    # PyTorch counts 45 % of the operations in such a step.
    assert frozen["finetune"] / whole["finetune"] == pytest.approx(0.45, abs=0.02)


def test_reclustering_runs_on_the_gpu_of_its_training(make_plan):
    plan, source = make_plan(compute={"device": "cuda"}), "demo.split1"
    job = job_at(plan, "pretrain", pretrain(plan, "paper", "video_la", source, 0), source=source)

    estimate = forecast(plan, {job: Demand(Resources(9, 1), 2880, [])}, Resources(9, 1))

    assert len(job_groups(plan, [job])) == 2
    assert estimate.total.cpu_hours == 0


@pytest.mark.parametrize(("num_cores", "hours", "num_lines"), [(9, 1, 1), (25, 1, 0), (9, 0.01, 0)])
def test_a_long_wait_for_data_names_the_cores_that_end_it(num_cores, hours, num_lines):
    compute = {"num_processes": 1, "num_threads": 1, "num_workers": None, "jobs_per_gpu": 1}

    lines = [*describe_data_wait([JobTime(num_cores, True, hours, 32 * hours)], compute)]

    assert ["75 %" in line and "30 cores" in line for line in lines] == [True] * num_lines


def test_workers_follow_the_recipe_and_fit_the_memory(make_plan):
    plan = make_plan(storage={"frames": "h264"}, set="training.common.precision=bfloat16")
    modist, tiny, like_motionfit = (
        pretrain(plan, preset, recipe, "demo.split1", 0)
        for preset, recipe in (("modist", "modist"), ("demo", "modist"), ("paper", "vcop"))
    )
    memory = loader_memory.of_stage(plan, modist)

    assert needed_workers(plan, tiny) == needed_workers(plan, like_motionfit) == 8
    assert affordable_workers(plan, modist, 10**6) == needed_workers(plan, modist) == 32
    assert affordable_workers(plan, modist, memory.total_mb(12)) == 12
    assert affordable_workers(plan, modist, 0) == 8


@pytest.mark.parametrize(("cores_per_gpu", "is_named"), [(9, False), (30, True)])
def test_more_workers_are_advised_only_with_the_cores_for_them(cores_per_gpu, is_named):
    compute = {"num_processes": 1, "num_threads": 1, "num_workers": None, "jobs_per_gpu": 1}

    (line,) = describe_data_wait([JobTime(9, True, 1, 32)], compute, cores_per_gpu)

    assert ("compute.num_workers=29" in line) == is_named


@pytest.mark.slow
@pytest.mark.parametrize(
    "change", ["validation.fraction=0.1", "neighbour_score={dataset: demo, split: split1}"]
)
def test_a_validation_adds_the_memory_of_up_to_eight_workers(make_plan, change):
    def memory(*changes):
        keys = [f"pretraining.vcop.{one}" for one in ("validation.fraction=0", *changes)]
        plan = make_plan(set=keys)
        return loader_memory.of_stage(plan, pretrain(plan, "paper", "vcop", "demo.split1", 0))

    added = [memory(change).total_mb(count) - memory().total_mb(count) for count in (0, 4, 8, 32)]

    assert added == pytest.approx([0, 2000, 4000, 4000], rel=0.05)


@pytest.fixture
def on_videos(make_plan, monkeypatch):
    """Forecast a rule of trajectories on videos of 10 s."""
    monkeypatch.setattr("pipelines.runner.costs.forecast.flow_slowness", lambda: 1.0)

    def estimate(function, height, width, *names, changes=""):
        videos = [TypicalVideo(300, 30.0, height, width)]
        monkeypatch.setattr("pipelines.runner.costs.forecast.sample_videos", lambda *_: videos)
        plan = make_plan(set=changes)
        job = job_at(plan, function.__name__, function(plan, "paper", *names), dataset="demo")
        return forecast(plan, {job: Demand(Resources(1), 720, [])}, Resources(1))

    return estimate


@pytest.mark.slow
@pytest.mark.parametrize(
    ("calibration", "expected"), [("flow_slowness", [3, 1]), ("slowness", [1, 3])]
)
def test_each_job_is_scaled_by_its_own_kind_of_work(
    on_videos, training, monkeypatch, calibration, expected
):
    def seconds():
        tracking = on_videos(track_trajectories, 240, 320).seconds_by_rule["track_trajectories"]
        return np.array([tracking, training().seconds_by_rule["finetune"]])

    on_reference = seconds()
    monkeypatch.setattr(f"pipelines.runner.costs.forecast.{calibration}", lambda: 3.0)

    assert seconds() / on_reference == pytest.approx(expected)


def test_the_calibration_keeps_the_threads_of_opencv():
    num_threads = cv2.getNumThreads()
    cv2.setNumThreads(2)
    try:
        assert hardware.flow_slowness.__wrapped__() > 0
        assert cv2.getNumThreads() == 2
    finally:
        cv2.setNumThreads(num_threads)


@pytest.mark.slow
def test_the_affine_camera_model_saves_time_but_no_disk_space(on_videos):
    homography, affine = (
        on_videos(track_trajectories, 240, 320, changes=changes).total
        for changes in ("", "trajectories.tracks.camera_model=affine")
    )

    assert 0.4 < affine.cpu_hours / homography.cpu_hours < 0.7
    assert affine.disk_gb == homography.disk_gb


@pytest.mark.slow
def test_hog_costs_the_area_of_frames_above_its_own_height(on_videos):
    tiny, small, large, scaled = (
        on_videos(detect_people, *size, changes=changes).total.cpu_hours
        for size, changes in [
            ((90, 160), ""),
            ((360, 640), ""),
            ((720, 1280), ""),
            ((720, 1280), "trajectories.max_height_px=256"),
        ]
    )

    assert [tiny, large / 4, scaled] == pytest.approx([small] * 3, rel=0.01)


@pytest.mark.slow
def test_only_stored_trajectories_need_disk_space(on_videos):
    small, large = (on_videos(track_trajectories, n * 256, n * 340).total for n in (1, 2))

    assert large.disk_gb == pytest.approx(4 * small.disk_gb, rel=0.01)
    assert small.disk_gb > 1
    assert on_videos(encode_fisher, 256, 340, "demo.split1").total.disk_gb == 0


@pytest.mark.slow
def test_a_large_dataset_of_mixed_resolutions_gets_a_larger_sample(
    make_plan, make_video, monkeypatch
):
    monkeypatch.setattr("pipelines.runner.costs.forecast.NUM_SAMPLED", 2)
    monkeypatch.setattr("pipelines.runner.costs.forecast.LARGE_DATASET", 4)
    for number, height in enumerate((32, 32, 64, 32)):
        make_video(Path(f"mixed/{number}.avi"), 2, (height, 32), seed=number)
        make_video(Path(f"equal/{number}.avi"), 2, (32, 32), seed=number)
    plan = make_plan(
        datasets={name: {"root": name, "labels": "none"} for name in ("mixed", "equal")}
    )

    assert [len(sample_videos(plan, name)) for name in ("mixed", "equal")] == [4, 2]


@pytest.mark.slow
def test_kmeans_on_a_cluster_counts_all_its_cores(make_plan):
    plan, source = make_plan(), "demo.split1"
    job = job_at(plan, "cluster_vectors", cluster_vectors(plan, "paper", source), source=source)

    alone, on_nine = (job_minutes(plan, job, num_cores, has_gpu=False) for num_cores in (1, 9))

    assert alone / on_nine == pytest.approx(9)


@pytest.mark.slow
def test_the_forecast_counts_precision_checkpointing_and_the_teacher(make_plan, monkeypatch):
    def hours(method, precision, memory_gb=None, device="gpu_hours"):
        changes = f"training.common.precision={precision} backbones.appearance=r2plus1d-18"
        plan = make_plan(
            set=f"{changes} evaluation.methods.{method}.schedule.length=1000",
            compute={"device_memory_gb": memory_gb},
        )
        address = finetune(plan, "demo", method, "split1", 0)
        ((group, _),) = fitted_groups(plan, [job_at(plan, "finetune", address, split="split1")])
        return estimate_from_samples([group], {"demo": sample_videos(plan, "demo")})[device][0]

    monkeypatch.setattr(planned_work, "lacks_bfloat16", lambda: False)
    usual = hours("random", "auto")

    assert hours("random", "float32") / usual == pytest.approx(480 / 208, rel=0.02)
    assert hours("mars", "auto") / usual == pytest.approx(4 / 3, rel=0.02)
    assert hours("random", "auto", memory_gb=0.1) / usual == pytest.approx(4 / 3, rel=0.02)
    assert hours("mars", "auto", memory_gb=0.1) / usual == pytest.approx(5 / 3, rel=0.02)
    assert hours("mars", "auto", device="cpu_hours") == hours("mars", "float32", device="cpu_hours")
    monkeypatch.setattr(planned_work, "lacks_bfloat16", lambda: True)
    assert hours("random", "auto") == hours("random", "float32")


def feature_jobs(plan, num_shards):
    teacher = "demo.split1.flow.seed0"
    address = extract_features(plan, "paper", teacher)
    shards = (f"{index:04}-of-{num_shards:04}" for index in range(num_shards))
    return [job_at(plan, "extract_features", address, dataset="demo", shard=one) for one in shards]


def test_a_gpu_starts_once_for_each_training_and_once_for_all_shards(make_plan, monkeypatch):
    plan = make_plan(compute={"device": "cuda"})
    trainings = (finetune(plan, "demo", "random", "split1", seed) for seed in range(2))
    jobs = [job_at(plan, "finetune", address, split="split1") for address in trainings]
    demands = dict.fromkeys([*jobs, *feature_jobs(plan, 10)], Demand(Resources(1, 1), 720, []))

    def with_start(seconds):
        monkeypatch.setitem(measured_throughputs(), GPU_START, seconds)
        estimate = forecast(plan, demands, Resources(2, 1))
        total = estimate.rows[-3]
        return np.array([estimate.seconds / 3600, estimate.total.gpu_hours, total.gpu_hours])

    assert with_start(3600) - with_start(0) == pytest.approx([3, 3, 3], rel=0.01)


@pytest.mark.parametrize(
    ("precision", "work"), [("auto", "evaluate bfloat16"), ("float32", "evaluate")]
)
def test_inference_is_timed_in_the_precision_of_the_training(
    make_plan, monkeypatch, precision, work
):
    monkeypatch.setattr(planned_work, "lacks_bfloat16", lambda: False)
    plan = make_plan(set=f"training.common.precision={precision}")
    address = plan_test(plan, "demo", "random", "split1", 0, "test")
    jobs = [job_at(plan, "test_model", address, split="split1"), *feature_jobs(plan, 1)]

    volumes = [group.work.volume([]) for group, _ in job_groups(plan, jobs)]

    assert [volume.speeds[0][0] for volume in volumes] == [work] * 2


def test_a_measured_speed_outranks_one_that_is_scaled_by_flops():
    measured = {("operations", "r2plus1d-18", "any"): 4, ("operations", "net", "any"): 2}
    speeds = []
    for work, backbone, speed in (
        ("train bfloat16", "r2plus1d-18", 10),
        ("evaluate bfloat16", "r2plus1d-18", 40),
        ("evaluate bfloat16", "net", 50),
    ):
        measured[work, backbone, "gpu"] = speed
        speeds.append(speed_of(measured, "evaluate bfloat16", "net", "gpu"))

    assert speeds == [60, 80, 50]


@pytest.mark.parametrize(
    ("flow_device", "num_gpus", "is_on_gpu"),
    [("auto", 1, True), ("auto", 0, False), ("cpu", 0, False)],
)
def test_tvl1_is_timed_on_the_device_that_its_job_requests(
    make_plan, monkeypatch, flow_device, num_gpus, is_on_gpu
):
    monkeypatch.setitem(measured_throughputs(), ("flow", "tvl1", "gpu"), 1e12)
    plan = make_plan(compute={"flow_device": flow_device})
    job = job_at(plan, "extract_flow", extract_flow(plan, "paper"), dataset="demo")

    estimate = forecast(plan, {job: Demand(Resources(1, num_gpus), 720, [])}, Resources(2, 1))

    assert (estimate.seconds_by_rule["extract_flow"] < 1) == is_on_gpu
    assert (estimate.total.gpu_hours > 0) == (flow_device == "auto")

"""Between two readings of the losses, the host waits for the GPU in no task."""

import json
from contextlib import contextmanager
from functools import partial

import msgspec
import numpy as np
import pytest
import torch

from pipelines.features.flow.edge_store import EdgeSettings, EdgeShardWriter, EdgeStore
from pipelines.models.heads import build_classifier
from pipelines.models.preparation import prepare_network
from pipelines.papers.action_boxes.finetune_detector import ActionDetection
from pipelines.papers.training import tasks
from pipelines.papers.training.clip_sources import open_clip_source, training_batches
from pipelines.papers.training.engine import STEPS_PER_READING, CheckpointFolder, Run, train
from pipelines.papers.training.monitors import FILE_NAME, NonFiniteError
from pipelines.papers.training.optimizer import build_optimizer
from pipelines.papers.training.self_train import NeighbourClassification
from pipelines.settings.clips import ClipConfig, ColourConfig
from pipelines.settings.training import RecipeConfig, ScheduleConfig
from tests.joint_objectives import IDENTITY, MOTION, OBJECTIVES, VIDEOS, built
from tests.numerics.test_gpu import task_and_batch
from tests.tiny_dataset import CLIPS, NUM_FRAMES, SIZE

GPU = torch.device("cuda")
COLOUR = {"hue": 0.2, "probability": 0.8, "grey_probability": 0.2}
MAPS = {"backbone": "tiny3d", "clips": {"num_frames": 4, "stride": 1, "crop_px": 12}}
ALL_TERMS = ["visual", "motion", "distillation"]
OPTIONS = {
    "instance_recognition": {"colour": COLOUR},
    "local_aggregation": {"colour": COLOUR},
    "modist": {"colour": COLOUR, "num_groups": 2, "terms": ALL_TERMS, "motion": MAPS},
    "mosi": {"colours": COLOUR, "motion": MOTION | {"flip": "relabel", "mask_after_jitter": True}},
}
CLIP_TASKS = "fine-tuning", "class and order", "neighbours", "MERS", "MARS"

pytestmark = [
    pytest.mark.gpu,
    pytest.mark.skipif(not torch.cuda.is_available(), reason="needs CUDA"),
    pytest.mark.slow,
]


@pytest.fixture(autouse=True)
def on_gpu(on_cpu, monkeypatch):
    monkeypatch.setenv("PIPELINE_DEVICE", "cuda")


@contextmanager
def without_waits():
    if counts := getattr(torch, "simulated_counts", None):
        before = counts.copy()
        yield
        assert not {"waits", "blocking uploads"} & {*(counts - before)}
        return
    torch.cuda.set_sync_debug_mode("error")
    try:
        yield
    finally:
        torch.cuda.set_sync_debug_mode("default")


def edge_store(folder):
    settings, rng = EdgeSettings("edges", 1, "tvl1", "", SIZE), np.random.default_rng(0)
    with EdgeShardWriter(folder / "edges.h5", settings, {}) as writer:
        for video_id in VIDEOS:
            writer.add(video_id, 10.0, rng.random((NUM_FRAMES - 1, 1, *SIZE), np.float32))
    return EdgeStore([folder / "edges.h5"])


def clip_task(name, dataset):
    student, teacher = (build_classifier("r2plus1d-tiny", size, 2, 0.1, seed=0) for size in (3, 2))
    task = {
        "fine-tuning": partial(tasks.Classification, student, "rgb"),
        "class and order": partial(tasks.ClassAndOrder, student, "rgb", 0.5, 3, 0),
        "neighbours": partial(NeighbourClassification, student, 2, 0),
        "MERS": partial(tasks.FeatureDistillation, student, teacher.backbone, 1.0),
        "MARS": partial(tasks.Mars, student, teacher.backbone, 1.0),
    }[name]()
    source = open_clip_source(dataset.index, dataset.frames, dataset.flow)
    clips = msgspec.convert(CLIPS | {"colour_jitter": COLOUR}, ClipConfig)
    label = (0, 1, tasks.NO_LABEL) if name == "neighbours" else 1
    colour = ColourConfig(**COLOUR)
    sampling = source, VIDEOS, clips, lambda *clip: label, RecipeConfig(batch_size=4), 0
    return task, training_batches(*sampling, colour=colour)


def task_and_batches(name, dataset, folder):
    if name in CLIP_TASKS:
        return clip_task(name, dataset)
    if name in OBJECTIVES:
        inputs = (
            {"backbone": "r2plus1d-tiny", "edges": edge_store(folder)} if name == "modist" else {}
        )
        # Local aggregation clusters on the host, but only at the start of an epoch.
        changes = {"batch_size": 1 if name == "local_aggregation" else 4}
        _, training = built(name, dataset.folder, GPU, OPTIONS.get(name), changes, **inputs)
        return training.task, training.batches
    if name == "video network":
        task, batch = task_and_batch(name)
    else:
        task = ActionDetection(build_classifier("r2plus1d-tiny", 3, 2, 0.0, seed=0))
        batch = {"rgb": torch.randn(2, 3, 4, 32, 32), "actions": torch.ones(2, 2, 2)}
        batch |= {"boxes": torch.rand(2, 2, 4), "is_box": torch.eye(2, dtype=torch.bool)}
    return task, lambda first, end: (batch | {"video_id": ["a", "b"]} for _ in range(first, end))


def run_of(task, num_steps, precision="float32", **recipe):
    schedule = ScheduleConfig("steps", num_steps, "cosine", drops=(), validate_every=num_steps)
    recipe = RecipeConfig(schedule=schedule, precision=precision, **recipe)
    prepare_network(task, GPU, precision)
    return Run(task, build_optimizer(task.parameters(), recipe.optimizer), recipe)


@pytest.mark.parametrize("precision", ["float32", "bfloat16"])
@pytest.mark.parametrize("name", [*OBJECTIVES, *CLIP_TASKS, "video network", "detection"])
def test_no_step_waits_or_uploads_synchronously(tiny_dataset, tmp_path, name, precision):
    task, batches = task_and_batches(name, tiny_dataset, tmp_path)
    # Clipping asks C++ for the gradients' device, which the simulation can't answer.
    max_norm = None if hasattr(torch, "simulated_counts") else 1.0
    run = run_of(task, 4, precision, clip_grad_norm=max_norm)

    def watched(first, end):
        remaining = iter(batches(first, end))
        yield next(remaining)
        with without_waits():  # Until the last step asks for its batch.
            yield next(remaining)
            yield next(remaining)
        yield next(remaining)

    train(run, watched, None, CheckpointFolder(tmp_path, IDENTITY, []), 1e9, GPU, name)

    assert np.isfinite(run.history[0]["loss"])


def test_reading_and_uploading_count_as_waits():
    values = torch.ones(3, device=GPU)
    for wait in (
        values.tolist,
        torch.ones(3).cuda,
        lambda: values[[0]],
        lambda: values[values > 0],
    ):
        with pytest.raises((AssertionError, RuntimeError)), without_waits():
            wait()


@pytest.mark.parametrize("bad_step", [STEPS_PER_READING + 2, 2 * STEPS_PER_READING - 1])
def test_a_step_that_is_not_finite_is_named_and_reaches_no_checkpoint(tmp_path, bad_step):
    task, batch = task_and_batch("MARS")
    checkpoints, reported = CheckpointFolder(tmp_path, IDENTITY, []), []

    def batches(first, end):
        for step in range(first, end):
            rgb = batch["rgb"] * (torch.nan if step == bad_step else 1)
            yield batch | {"rgb": rgb, "video_id": [f"a{step}", f"b{step}"]}

    def report_step(step, values):
        reported.append(step)

    with pytest.raises(NonFiniteError, match=f"a{bad_step}"):
        train(run_of(task, 100), batches, None, checkpoints, 0, GPU, "", report_step=report_step)

    state, report = checkpoints.load(), json.loads((checkpoints.folder / FILE_NAME).read_text())
    assert (report["step"], report["videos"]) == (bad_step, [f"a{bad_step}", f"b{bad_step}"])
    assert reported == [*range(1, bad_step + 1)]
    assert state["step"] == STEPS_PER_READING
    assert all(values.isfinite().all() for values in state["task"].values())

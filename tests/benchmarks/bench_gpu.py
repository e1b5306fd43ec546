"""Benchmark on a GPU each paper's step in every candidate form, and trainings with loaders.

Skipped where there is no GPU. All times are wall-clock times that end with the GPU's work. The peer
of a step is plain PyTorch: the same layers in bfloat16 and channels-last, on a ready batch.
"""

import gc
import itertools
import math
import os
from functools import partial

import cv2
import numpy as np
import torch
from torch.nn import functional

from pipelines.features.flow.edge_store import EdgeSettings, EdgeShardWriter, EdgeStore
from pipelines.models.backbones import NUM_CHANNELS
from pipelines.models.device import arithmetic
from pipelines.models.heads import build_classifier, trainable_stages
from pipelines.models.preparation import prepare_network
from pipelines.papers.training.clip_sources import ClipSource, training_batches
from pipelines.papers.training.optimizer import build_optimizer
from pipelines.papers.training.tasks import Classification
from pipelines.settings.clips import ClipConfig
from pipelines.settings.preset import StudentRecipe
from pipelines.settings.training import FinetuningRecipe, OptimizerConfig
from pipelines.video.frame_store import FrameStore
from tests.benchmarks.contest import Contest, benchmark, now, rate
from tests.benchmarks.material import made, moving_texture, preset_value
from tests.benchmarks.recipes import bare_networks, build_recipe, engine_rate
from tests.benchmarks.step_forms import align_channels, flatten_layers
from tests.shards import write_frame_shard

GPU = torch.device("cuda")
NUM_CLASSES, NUM_STEPS = 400, 8
NUM_VIDEOS, VIDEO_FRAMES = 12, 96
# Memory banks ask for thousands of videos: the same few under many names.
NUM_NAMES = 6144
# What loaders have ready beforehand must be gone before the clock starts.
NUM_WORKERS = len(os.sched_getaffinity(0))
QUEUED_BATCHES = 2 * NUM_WORKERS
# Steps of a recipe before and within a measurement.
EARLIER_STEPS, RECIPE_STEPS = 3, 20
# Each paper's main backbones, and the (clips, frames, px) of their batches.
BATCHES = {
    "r2plus1d-18": (48, 16, 112),
    "modist-r50": (64, 8, 224),
    "motion-r50": (64, 16, 224),
    "r2plus1d-10-mosi": (90, 16, 112),
    "r3d-18": (256, 16, 112),
}
FORMS = (
    ("aligned",),
    ("aligned", "2D"),
    ("compiled",),
    ("aligned", "compiled"),
    ("aligned", "2D", "compiled"),
    ("aligned", "2D", "compiled", "CUDA graphs"),
)
# Recipe -> the preset whose network and clips are its paper's.
RECIPE_PRESETS = {
    "vcop": "paper",
    "mosi": "paper",
    "modist": "modist",
    "rgb_contrast": "modist",
    "video_ir": "paper",
    "video_la": "paper",
}


class NamedFrames(FrameStore):
    """Every video of a shard under several names."""

    def __init__(self, path, num_names):
        super().__init__([path])
        held = itertools.cycle(sorted(self.num_frames))
        self._held = {f"{number:05d}": next(held) for number in range(num_names)}
        self.num_frames = {name: self.num_frames[key] for name, key in self._held.items()}

    def read(self, video_id, frame_indices):
        return super().read(self._held[video_id], frame_indices)

    def pictures(self, video_id, frame_indices):
        return super().pictures(self._held[video_id], frame_indices)


def frames(preset, num_names=NUM_VIDEOS):
    """Frames of the preset's size; nothing is kept decoded, as of a large dataset."""
    size, quality = (preset_value(preset, f"frames.{key}") for key in ("size", "jpeg_quality"))
    textures = (moving_texture(VIDEO_FRAMES, tuple(size), seed) for seed in range(NUM_VIDEOS))
    videos = ((f"v{seed}", 25.0, texture) for seed, texture in enumerate(textures))
    shard = made(
        f"gpu-{preset}.h5", lambda path: write_frame_shard(path, videos, tuple(size), quality, {})
    )
    return NamedFrames(shard, num_names)


def edges(preset):
    """Motion maps of those frames' names: smooth noise, strong enough to be sampled everywhere."""
    size, gap = preset_value(preset, "frames.size"), preset_value(preset, "motion.edges.frame_gap")
    noise = np.random.default_rng(0).uniform(0, 4, (24, 32)).astype(np.float32)
    ground = cv2.resize(noise, tuple(size)[::-1])

    def write(path):
        shape = EdgeSettings("edges", gap, "tvl1", "", tuple(size))
        with EdgeShardWriter(path, shape, {}) as writer:
            for number in range(NUM_VIDEOS):
                maps = (np.roll(ground, step, 1)[None] for step in range(VIDEO_FRAMES - gap))
                writer.add(f"{number:05d}", 25.0, maps)

    return EdgeStore([made(f"gpu-edges-{preset}.h5", write)])


def self_training():
    recipe = preset_value("paper", "training.self_training", StudentRecipe)
    backbone = preset_value("paper", "backbones.appearance")
    model = build_classifier(backbone, NUM_CHANNELS["rgb"], NUM_CLASSES, recipe.dropout, 0)
    return Classification(model, "rgb").to(GPU), recipe


def loaded_batches(recipe):
    store, clips = frames("paper"), preset_value("paper", "clips", ClipConfig)
    source, videos = ClipSource(store.num_frames, store, None), sorted(store.num_frames)
    return training_batches(
        source, videos, clips, lambda _, first, last: (first + last) % NUM_CLASSES, recipe, 0
    )


def bare_steps(backbone, form=(), is_training=True):
    """Return a function that takes steps on a ready batch, and the loss of its first step."""
    # As in a training, which must resume exactly.
    torch.backends.cudnn.deterministic = True
    torch.manual_seed(0)
    num_clips, num_frames, side = BATCHES[backbone]
    clips = torch.randn(num_clips, NUM_CHANNELS["rgb"], num_frames, side, side, device=GPU)
    labels = torch.randint(NUM_CLASSES, (num_clips,), device=GPU)
    model = build_classifier(backbone, NUM_CHANNELS["rgb"], NUM_CLASSES, 0.0, 0).train(is_training)
    prepare_network(model, GPU, "bfloat16")
    if "aligned" in form:
        align_channels(model.backbone)
    if "2D" in form:
        flatten_layers(model.backbone)
    if "compiled" in form:
        torch.compiler.reset()
        options = {"deterministic": True, "triton.cudagraphs": "CUDA graphs" in form}
        model.backbone.compile(dynamic=False, options=options)
    optimizer = build_optimizer(model.parameters(), OptimizerConfig())

    def steps(num_steps=NUM_STEPS):
        for _ in range(num_steps):
            optimizer.zero_grad(set_to_none=True)
            with arithmetic("bfloat16", GPU), torch.set_grad_enabled(is_training):
                loss = functional.cross_entropy(model(clips), labels)
            if is_training:
                loss.backward()
                optimizer.step()
        return loss.item()

    return steps, steps(1)


def against_plain(backbone, form, is_training):
    reset_memory()
    (ours, loss), (peer, plain_loss) = (bare_steps(backbone, f, is_training) for f in (form, ()))
    assert math.isclose(loss, plain_loss, rel_tol=0.02), (loss, plain_loss)
    num_clips = NUM_STEPS * BATCHES[backbone][0]
    return Contest(rate(ours, num_clips), rate(peer, num_clips), 3)


def memory_against_plain(backbone, form):
    def peak(words):
        steps, _ = bare_steps(backbone, words)
        reset_memory()
        steps(2)
        return torch.cuda.max_memory_allocated()

    return Contest(partial(peak, form), partial(peak, ()), 1, has_warm_up=False)


for backbone, form in itertools.product(BATCHES, FORMS):
    name, aim = f"{backbone}, {' + '.join(form)}", 2.0 if backbone == "r2plus1d-18" else 1.5
    for work, is_training in ("training", True), ("inference", False):
        benchmark(f"{work} of {name}", "clips/s", "plain PyTorch", aim)(
            partial(against_plain, backbone, form, is_training)
        )
    if "CUDA graphs" not in form:  # Their memory is reserved, not allocated.
        benchmark(f"memory of a step of {name}", "bytes", "plain PyTorch", 1.0)(
            partial(memory_against_plain, backbone, form)
        )


def plain_rate():
    """Clips per second of torchvision's R(2+1)D-18, whose layers the built-in one has."""
    return rate(bare_steps("r2plus1d-18")[0], NUM_STEPS * BATCHES["r2plus1d-18"][0])


def reset_memory():
    """Forget what is held and what was held at most."""
    gc.collect()
    torch.cuda.empty_cache()
    torch.cuda.reset_peak_memory_stats()


@benchmark(
    f"clips from the loader, {NUM_WORKERS} processes, paper preset",
    unit="clips/s",
    peer="plain PyTorch's steps take",
    target=2.0,
)
def loader():
    _, recipe = self_training()
    batches, num_batches = loaded_batches(recipe), 6 * NUM_STEPS

    def ours():
        started = 0.0
        for number, _ in enumerate(batches(0, QUEUED_BATCHES + num_batches)):
            if number == QUEUED_BATCHES:
                started = now()
        return (num_batches - 1) * recipe.batch_size * recipe.clips_per_video / (now() - started)

    return Contest(ours, plain_rate(), 3)


@benchmark(
    "self-training with its loader, paper preset, bfloat16",
    unit="clips/s",
    peer="plain PyTorch",
    target=2.0,
)
def student():
    task, recipe = self_training()
    return Contest(
        loaded_rate(task, recipe, loaded_batches(recipe), 3 * NUM_STEPS), plain_rate(), 3
    )


@benchmark(
    "fine-tuning conv4 to fc with its loader, paper preset, bfloat16",
    unit="clips/s",
    peer="the same on batches that are there",
    target=0.85,
)
def fine_tuning():
    recipe = preset_value("paper", "evaluation.finetuning", FinetuningRecipe)
    model = build_classifier("r2plus1d-18", 3, NUM_CLASSES, recipe.dropout, 0)
    trainable_stages(model, recipe.trainable, False)
    task, batches = Classification(model, "rgb").to(GPU), loaded_batches(recipe)
    (one,) = batches(0, 1)
    ours, peer = (
        loaded_rate(task, recipe, each, 10 * NUM_STEPS)
        for each in (batches, lambda first, last: itertools.repeat(one, last - first))
    )
    return Contest(ours, peer, 3)


def loaded_rate(task, recipe, batches, num_steps):
    """Clips per second of the engine."""
    prepare_network(task, GPU, "bfloat16")
    clips = recipe.batch_size * recipe.clips_per_video
    return engine_rate(task, batches, recipe, num_steps, QUEUED_BATCHES, clips, "bfloat16", GPU)


def recipe_steps(recipe, preset):
    """Steps of one recipe, loader and objective included, against its bare networks."""
    reset_memory()
    store = frames(preset, NUM_NAMES if recipe.startswith("video") else NUM_VIDEOS)
    maps = edges(preset) if recipe == "modist" else None
    chosen, training = build_recipe(preset, recipe, store, maps, GPU)
    task, told = training.task, {"precision": "bfloat16", "device": GPU}
    peer = rate(bare_networks(training, RECIPE_STEPS, **told), RECIPE_STEPS)
    prepare_network(task, GPU, "bfloat16")
    ours = engine_rate(task, training.batches, chosen, RECIPE_STEPS, EARLIER_STEPS, **told)
    # A slow first of three is never the median, so that it serves as the warm-up.
    return Contest(ours, peer, 3, has_warm_up=False)


def recipe_memory():
    """Greatest memory of the steps before, measured while they were timed."""
    return Contest(torch.cuda.max_memory_allocated, None, 3, has_warm_up=False)


for recipe, preset in RECIPE_PRESETS.items():
    benchmark(
        f"{recipe} batch with loader and objective, {preset} preset, bfloat16",
        unit="batches/s",
        peer="its networks forward and backward on ready clips",
        target=0.85,
    )(partial(recipe_steps, recipe, preset))
    benchmark(f"greatest memory of a {recipe} batch, {preset} preset, bfloat16", "bytes")(
        recipe_memory
    )

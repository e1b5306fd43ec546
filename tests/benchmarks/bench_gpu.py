"""What a GPU does: training with the paper's presets in bfloat16, their loaders, and flow.

Skipped where there is no GPU. All times are wall-clock times that end with the GPU's work.
Ceilings of the card are measured in the same run: what its matrix units do on large products in
bfloat16, and what it copies.
"""

import gc
import itertools
import os
from functools import partial

import cv2
import numpy as np
import torch
from torch.utils.flop_counter import FlopCounterMode

from pipelines.features.flow.edge_store import EdgeSettings, EdgeShardWriter, EdgeStore
from pipelines.features.flow.raft import RaftFlow, RaftNetwork
from pipelines.models.backbones import NUM_CHANNELS
from pipelines.models.device import VARIABLE, arithmetic, channels_last, compile_backbones
from pipelines.models.heads import build_classifier, trainable_stages
from pipelines.papers.training.clip_sources import ClipSource, training_batches
from pipelines.papers.training.optimizer import build_optimizer
from pipelines.papers.training.tasks import Classification
from pipelines.settings.clips import ClipConfig
from pipelines.settings.motion import RaftParameters
from pipelines.settings.preset import StudentRecipe
from pipelines.settings.training import FinetuningRecipe
from pipelines.video.frame_store import FrameStore
from tests.benchmarks.contest import Contest, benchmark, now, rate
from tests.benchmarks.material import made, moving_texture, preset_value
from tests.benchmarks.recipes import CPU, bare_networks, build_recipe, engine_rate
from tests.shards import write_frame_shard

GPU = torch.device("cuda")
NUM_CLASSES, NUM_STEPS = 400, 8
NUM_VIDEOS, VIDEO_FRAMES = 12, 96
# Memory banks ask for thousands of videos: the same few under many names.
NUM_NAMES = 6144
# What loaders have ready beforehand must be gone before the clock starts.
NUM_WORKERS = len(os.sched_getaffinity(0))
QUEUED_BATCHES = 2 * NUM_WORKERS
# Of a recipe, before and within a measurement. Batches of so many clips keep the GPU busy for
# longer than loaders take; a row of its own compares the two.
EARLIER_STEPS, RECIPE_STEPS = 3, 6
MATRIX_SIDE, NUM_PRODUCTS = 8192, 20
RAFT_SIZE, RAFT_UPDATES, RAFT_BATCH = (256, 344), 20, 32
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


def prepare(task, precision, is_compiled):
    """Lay a task out as a training does, and compile it or not."""
    if precision == "bfloat16":
        channels_last(task)
    os.environ[VARIABLE] = str(is_compiled)
    compile_backbones(task)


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


def bare_steps(precision, is_compiled):
    """Steps on one ready batch of self-training, as the engine takes them, and their clips."""
    task, recipe = self_training()
    clips = preset_value("paper", "clips", ClipConfig)
    shape = (recipe.batch_size, recipe.clips_per_video)
    side = (clips.num_frames, clips.crop_px, clips.crop_px)
    batch = {
        "rgb": torch.randn(*shape, NUM_CHANNELS["rgb"], *side, device=GPU),
        "label": torch.randint(NUM_CLASSES, shape, device=GPU),
    }
    optimizer = build_optimizer(task.parameters(), recipe.optimizer)
    prepare(task, precision, is_compiled)

    def steps():
        task.train()
        for _ in range(NUM_STEPS):
            optimizer.zero_grad(set_to_none=True)
            with arithmetic(precision, GPU):
                loss = task(batch)["loss"]
            loss.backward()
            optimizer.step()

    return steps, NUM_STEPS * recipe.batch_size * recipe.clips_per_video


def bare_rate(precision="bfloat16", is_compiled=True):
    return rate(*bare_steps(precision, is_compiled))


@benchmark(
    "R(2+1)D-18 step, bfloat16, channels last, compiled",
    unit="clips/s",
    peer="its products at the card's measured bfloat16 rate (limit)",
)
def utilisation():
    task, _ = self_training()
    clip = torch.randn(1, 1, 3, 16, 112, 112, device=GPU)
    with FlopCounterMode(display=False) as counter:
        label = torch.zeros(1, 1, dtype=torch.int64, device=GPU)
        task({"rgb": clip, "label": label})["loss"].backward()
    matrices = [torch.randn(MATRIX_SIDE, MATRIX_SIDE, device=GPU).bfloat16() for _ in range(2)]

    def products():
        for _ in range(NUM_PRODUCTS):
            torch.mm(*matrices)

    num_clips = NUM_PRODUCTS * 2 * MATRIX_SIDE**3 / counter.get_total_flops()
    return Contest(bare_rate(), rate(products, num_clips), 3)


@benchmark("R(2+1)D-18 step, bfloat16, compiled", "clips/s", peer="as written", target=1.0)
def compiled():
    return Contest(bare_rate(), bare_rate(is_compiled=False), 3)


@benchmark(
    "R(2+1)D-18 step, bfloat16, channels last",
    unit="clips/s",
    peer="float32, channels first",
    target=1.5,
)
def narrow():
    return Contest(bare_rate(is_compiled=False), bare_rate("float32", is_compiled=False), 3)


@benchmark(
    "greatest memory of a step of 48 clips, bfloat16, compiled",
    unit="bytes",
    peer="float32, channels first",
    target=1.5,
)
def memory():
    def peak(steps):
        reset_memory()
        steps()
        return float(torch.cuda.max_memory_allocated())

    ours, peer = (bare_steps(*told)[0] for told in (("bfloat16", True), ("float32", False)))
    return Contest(partial(peak, ours), partial(peak, peer), 3)


def reset_memory():
    """Forget what is held and what was held at most."""
    gc.collect()
    torch.cuda.empty_cache()
    torch.cuda.reset_peak_memory_stats()


@benchmark(
    f"clips from the loader, {NUM_WORKERS} processes, paper preset",
    unit="clips/s",
    peer="bare compiled steps take",
    target=1.0,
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

    return Contest(ours, bare_rate(), 3)


@benchmark(
    "self-training with its loader, paper preset, bfloat16, compiled",
    unit="clips/s",
    peer="bare compiled step on a ready batch",
    target=0.85,
)
def student():
    task, recipe = self_training()
    return Contest(loaded_rate(task, recipe, loaded_batches(recipe), 3 * NUM_STEPS), bare_rate(), 3)


@benchmark(
    "fine-tuning conv4 to fc with its loader, paper preset, bfloat16, compiled",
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
    prepare(task, "bfloat16", is_compiled=True)
    clips = recipe.batch_size * recipe.clips_per_video
    return engine_rate(task, batches, recipe, num_steps, QUEUED_BATCHES, clips, "bfloat16", GPU)


@benchmark("RAFT, 20 updates, 344x256", "pairs/s", peer="the same on one core")
def raft():
    torch.manual_seed(0)
    network = RaftNetwork("things")
    pictures = [*moving_texture(2 * RAFT_BATCH + 1, RAFT_SIZE, 0)]
    parameters = RaftParameters("things", RAFT_UPDATES, batch_pairs=RAFT_BATCH)

    def pairs(device, count):
        def stream():
            for _ in RaftFlow(network, parameters, device).stream(pictures[: count + 1], 1):
                pass

        return rate(stream, count)

    return Contest(pairs(GPU, 2 * RAFT_BATCH), pairs(CPU, 1), 3)


def recipe_steps(recipe, preset):
    """Steps of one recipe, loader and objective included, against its bare networks."""
    reset_memory()
    store = frames(preset, NUM_NAMES if recipe.startswith("video") else NUM_VIDEOS)
    maps = edges(preset) if recipe == "modist" else None
    chosen, training = build_recipe(preset, recipe, store, maps, GPU)
    task, told = training.task, {"precision": "bfloat16", "device": GPU}
    peer = rate(bare_networks(training, RECIPE_STEPS, **told), RECIPE_STEPS)
    prepare(task, "bfloat16", is_compiled=False)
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

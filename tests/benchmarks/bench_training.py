"""A training step fed by the real loader against the bare step on a ready batch."""

from functools import partial

from torch.nn.functional import cross_entropy

from pipelines.features.flow.extract_flow import FlowStore
from pipelines.models.backbones import NUM_CHANNELS
from pipelines.models.heads import build_classifier
from pipelines.papers.training.clip_sources import ClipSource, training_batches
from pipelines.papers.training.optimizer import build_optimizer
from pipelines.papers.training.tasks import Classification
from pipelines.settings.config_file import ComputeConfig
from pipelines.settings.preset import StudentRecipe
from pipelines.settings.training import MotionTeacherRecipe
from pipelines.video.frame_store import FrameStore
from tests.benchmarks.contest import Contest, benchmark, rate
from tests.benchmarks.material import demo_clips, demo_flow, demo_frames, preset_value
from tests.benchmarks.recipes import engine_rate

NUM_CLASSES, NUM_STEPS = 32, 4
# Two epochs of the benchmark's videos, after which a cache holds nearly all of them.
NUM_EARLIER_STEPS = 12


def steps(modality, cache_mb):
    """Self-training (rgb) or the motion teacher (flow); stores keep so many megabytes."""
    if modality == "rgb":
        frames, flow = FrameStore([demo_frames()], cache_mb), None
        recipe = preset_value("demo", "training.self_training", StudentRecipe)
        backbone = preset_value("demo", "backbones.appearance")
    else:
        frames, flow = None, FlowStore([demo_flow()], cache_mb)
        recipe = preset_value("demo", "training.motion_teacher", MotionTeacherRecipe)
        backbone = preset_value("demo", "backbones.motion")
    source = ClipSource((frames or flow).num_frames, frames, flow)
    clips, videos = demo_clips(), sorted(source.num_frames)
    batches = training_batches(
        source, videos, clips, lambda _, first, last: (first + last) % NUM_CLASSES, recipe, 0
    )
    *_, ready = batches(0, NUM_EARLIER_STEPS)
    model = build_classifier(backbone, NUM_CHANNELS[modality], NUM_CLASSES, recipe.dropout, 0)
    optimizer = build_optimizer(model.parameters(), recipe.optimizer)

    def peer():
        # As a page of plain PyTorch would have it.
        for _ in range(NUM_STEPS):
            model.train()
            scores = model(ready[modality].flatten(0, 1))
            optimizer.zero_grad(set_to_none=True)
            cross_entropy(scores, ready["label"].flatten()).backward()
            optimizer.step()

    ours = engine_rate(Classification(model, modality), batches, recipe, NUM_STEPS)
    return Contest(ours, rate(peer, NUM_STEPS))


for modality in ("rgb", "flow"):
    for state, cache_mb in (("later epochs", ComputeConfig().cache_mb), ("nothing cached", 0)):
        benchmark(
            f"{modality} step with its loader, demo preset, {state}",
            unit="steps/s",
            peer="bare step on a ready batch",
            target=0.85,
        )(partial(steps, modality, cache_mb))

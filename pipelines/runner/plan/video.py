"""Settings for `rules/video.smk`."""

from functools import cache

from pipelines.io.errors import ConfigError
from pipelines.runner.datasets.catalog import options_of
from pipelines.runner.plan.plan import Plan
from pipelines.runner.plan.stage import Stage, addressed
from pipelines.runner.plan.storage import codec_for, with_codec
from pipelines.video.segments import MARKER


def probe_videos(plan: Plan, dataset: str, shard: str) -> Stage:
    """Probe a shard. Its file list has no labels or splits, so editing those decodes nothing."""
    plan.datasets.check_shard(dataset, shard)
    files = plan.datasets.lists(dataset).files[int(shard[:4])]
    least = options_of(dataset, plan.settings.datasets[dataset])[0].medium.min_frames
    return Stage({"min_frames": least, "root": plan.root(dataset), "files": files, "shard": shard})


def check_whole_videos(plan: Plan, dataset: str) -> None:
    """Refuse a dataset with segments for a job that reads whole files."""
    keys = [*filter(plan.settings.datasets[dataset].get, ("segment_seconds", "events_as_clips"))]
    if keys and _has_segments(plan, dataset):
        raise ConfigError(
            f"datasets.{dataset}.{keys[0]}: only the papers' trainings read segments, but "
            "this result needs whole videos; use a dataset with the same root and without that key"
        )


@cache
def _has_segments(plan: Plan, dataset: str) -> bool:
    return any(MARKER in video.video_id for video in plan.datasets.videos(dataset).videos)


@addressed("results/frames")
def decode_frames(plan: Plan, preset: str) -> Stage:
    settings = {"frames": plan.setting(preset, "frames")}
    return with_codec(plan, preset, Stage(settings, "decode_frames"))


@addressed("results/frames")
def decode_excerpts(plan: Plan, preset: str, excerpt: tuple[int, int]) -> Stage:
    settings = {"frames": plan.setting(preset, "frames"), "excerpt": excerpt}
    return with_codec(plan, preset, Stage(settings, "decode_frames"))


def frame_codec(plan: Plan, stage: str, dataset: str) -> str:
    return codec_for(plan, plan.stages[stage], dataset)


def flow_size(side_px: int) -> tuple[int, int]:
    """Return the 4:3 (height, width) for a shorter side; flow needs one size for all videos."""
    return side_px, round(side_px * 4 / 3)


def frames_for(
    plan: Plan,
    preset: str,
    clips: str = "clips",
    with_flow: bool = False,
    excerpt: tuple[int, int] | None = None,
) -> str:
    """Return the hash of the frame store for some clips; `clips` is a path in the preset."""
    default_size = plan.setting(preset, "frames.size")
    size = plan.setting(preset, clips)["frame_size"] or default_size
    if with_flow and isinstance(size, int):
        size = flow_size(size)
    if size != default_size:
        preset = plan.settings.presets.variant(preset, {"frames.size": size})
    return decode_excerpts(plan, preset, excerpt) if excerpt else decode_frames(plan, preset)

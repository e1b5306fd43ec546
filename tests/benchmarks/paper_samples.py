"""The datasets of the papers' main tables, from their resolved recipes, on a few videos."""

from contextlib import chdir
from functools import cache
from itertools import cycle, islice
from pathlib import Path

import msgspec

from pipelines.features.clips.clip_dataset import ClipDataset, ViewDataset
from pipelines.features.flow.edge_store import EdgeSettings, EdgeShardWriter, EdgeStore, motion_maps
from pipelines.papers.pretraining.modist_clips import MotionReader, QueryKeyDataset
from pipelines.papers.pretraining.pretrain_mosi import FrameDataset, PseudoMotion
from pipelines.runner.plan.plan import Plan
from pipelines.runner.plan.stage import ADDRESS
from pipelines.runner.plan.tables import build_table
from pipelines.settings.clips import ClipConfig, FramesConfig
from pipelines.settings.evaluation import ViewsConfig
from pipelines.settings.pretraining import ModistOptions, MosiOptions
from pipelines.video.decoding import open_video
from pipelines.video.frame_store import FrameShardWriter, FrameStore
from tests.benchmarks.material import ROOT, original, settings, tvl1, videos
from tests.benchmarks.sleeping_jobs import write_datasets

# Each paper's main table, and the row of its method.
ROWS = {
    "MotionFit": ("table5", "motionfit"),
    "Video LA": ("idt_table1", "video_la"),
    "MoSI": ("mosi_table1", "xy"),
    "MoDist": ("modist_table2", "full_r50"),
}
PHASES = ("pretraining", "fine-tuning", "test")
NUM_COMPUTED_MAPS = 3  # per video; they are repeated to its length


@cache
def plan():
    """Return a plan for empty files, which are in the folder `planned`."""
    Path("planned").mkdir(exist_ok=True)
    with chdir("planned"):
        write_datasets(1.0)
        return Plan(settings(), ROOT / "workflow/tables")


def upstream(stage, name):
    return plan().stages[ADDRESS.findall(stage.made_from[name])[0]]


@cache
def stages(paper):
    """Return a paper's stages by phase."""
    (table, name), planned = ROWS[paper], plan()
    with chdir("planned"):
        rows = build_table(planned, "ucf101", table).settings["rows"]
    (row,) = (row for row in rows if row["name"] == name)
    test = planned.stages[ADDRESS.findall(str(row["runs"][0]))[0]]
    finetuning = upstream(test, "model")
    return dict(zip(PHASES, (upstream(finetuning, "init_from"), finetuning, test), strict=True))


def clips_of(stage):
    clips = stage.settings.get("clips") or stage.settings["recipe"]["clips"]
    return msgspec.convert(clips, ClipConfig)


def frame_store(stage, codec):
    config = msgspec.convert(upstream(stage, "frames").settings["frames"], FramesConfig)
    path = Path(f"frames-{config.size}-{codec}.h5")
    if not path.exists():
        with FrameShardWriter(path, config.size, config.jpeg_quality, {}, codec) as writer:
            for video in videos():
                with open_video(Path(video), config) as reader:
                    writer.add(video, reader.fps, reader.timed())
    return FrameStore([path])


def edge_store(stage, frames):
    """Return edges of TV-L1's flow, since RAFT needs a GPU."""
    edges, path = upstream(stage, "edges").settings["edges"], Path("flow-edges.h5")
    gap = edges["frame_gap"]
    if not path.exists():
        layout = EdgeSettings("edges", gap, "tvl1", "", (0, 0))
        with EdgeShardWriter(path, layout, {}, "jpeg") as writer:
            for video, num_frames in frames.num_frames.items():
                first_frames = original(video, edges["size"], gap + NUM_COMPUTED_MAPS)
                maps = cycle(motion_maps(first_frames, "edges", gap, tvl1()))
                writer.add(video, frames.fps[video], islice(maps, num_frames - gap))
    return EdgeStore([path])


def dataset_of(stage, codec, has_motion=True):
    """Return the dataset that a stage's command builds, without its cache."""
    frames, clips = frame_store(stage, codec), clips_of(stage)
    if "test" in stage.settings:
        views = msgspec.convert(stage.settings["test"], ViewsConfig)
        return ViewDataset(videos(), frames, None, clips, views=views, raw=True)
    recipe = stage.settings["recipe"]
    if recipe.get("objective") == "mosi":
        motion = PseudoMotion(msgspec.convert(recipe["options"], MosiOptions).motion, clips, None)
        return FrameDataset(videos(), frames, motion.source_px, motion.num_crops)
    if recipe.get("objective") == "modist":
        options, maps = msgspec.convert(recipe["options"], ModistOptions), None
        if has_motion:
            edges = edge_store(stage, frames)
            maps = MotionReader(edges, options.motion.clips, clips.flow_scale_px, clips.sampling)
        augmentation = options.crop_area, options.crop_ratio, options.blur
        return QueryKeyDataset(videos(), frames, maps, clips, *augmentation)
    return ClipDataset(videos(), frames, None, clips, recipe["clips_per_video"], raw=True)

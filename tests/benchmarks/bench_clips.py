"""From shards to network input."""

from pathlib import Path

import cv2
import h5py
import msgspec
import numpy as np
import torch
from torch.utils.data import default_collate

from pipelines.features.clips.clip_dataset import ClipDataset, SampleKey, step_batches
from pipelines.features.flow.edge_store import EdgeSettings, EdgeShardWriter, EdgeStore, sobel_edges
from pipelines.papers.pretraining.modist_clips import MotionReader, QueryKeyDataset
from pipelines.papers.pretraining.pretrain_mosi import PseudoMotion
from pipelines.settings.pretraining import ModistRecipe, MosiOptions
from pipelines.video.decoding import resized
from pipelines.video.frame_store import FrameShardWriter, FrameStore
from tests.benchmarks.contest import Contest, benchmark, rate
from tests.benchmarks.material import demo_clips, demo_frames, preset_value
from tests.literal_mosi import literal_clips

NUM_ITEMS, CLIPS_PER_VIDEO, NUM_PICTURES = 100, 2, 5
MODIST_FRAMES, MODIST_SIZE = 120, (256, 342)


@benchmark(
    "MoSI's pseudo motions, demo preset, frame-wise jitter",
    unit="clips/s",
    peer="a loop over clips and frames with torchvision's jitter",
)
def pseudo_motions():
    options = preset_value("demo", "pretraining.mosi.options", MosiOptions)
    config = msgspec.structs.replace(options.motion, jitter_per_frame=True)
    motion = PseudoMotion(config, demo_clips(), options.colours)
    shape = (NUM_PICTURES, 1, 3, motion.source_px, motion.source_px)
    pictures = np.random.default_rng(0).integers(0, 256, shape, np.uint8)
    num_clips = NUM_PICTURES * motion.num_labels

    def peer():
        for seed, picture in enumerate(pictures[:, 0]):
            literal_clips(picture, seed, motion)

    def ours():
        items = [
            {"image": torch.from_numpy(image)} | motion.draw({"seed": seed, "index": 0})
            for seed, image in enumerate(pictures)
        ]
        motion(default_collate(items))

    return Contest(rate(ours, num_clips), rate(peer, num_clips))


@benchmark(
    "RGB training clips, demo preset, nothing cached",
    unit="clips/s",
    peer="cv2.imdecode of as many frames (physical limit)",
)
def items():
    store, config = FrameStore([demo_frames()]), demo_clips()
    dataset = ClipDataset(sorted(store.num_frames), store, None, config, CLIPS_PER_VIDEO)
    keys = next(step_batches(len(dataset), NUM_ITEMS, 0, 0, 1))
    num_clips = NUM_ITEMS * CLIPS_PER_VIDEO
    with h5py.File(demo_frames()) as source:
        offsets, packed = source["jpeg_offsets"][:], source["jpeg"][:]
    wanted = np.random.default_rng(0).integers(0, len(offsets) - 1, num_clips * config.num_frames)
    pictures = [packed[offsets[row] : offsets[row + 1]] for row in wanted]

    def ours():
        for key in keys:
            dataset[key]

    def peer():
        for picture in pictures:
            cv2.imdecode(picture, cv2.IMREAD_COLOR)

    return Contest(rate(ours, num_clips), rate(peer, num_clips))


@benchmark(
    "MoDist's clips of a video at the paper's size",
    unit="videos/s",
    peer="cv2.imdecode of its RGB frames alone",
    target=0.1,
)
def query_and_key():
    recipe = preset_value("modist", "pretraining.modist", ModistRecipe)
    decoded = FrameStore([demo_frames()])
    video = max(decoded.num_frames, key=decoded.num_frames.__getitem__)
    stored = [resized(frame, *MODIST_SIZE) for frame in decoded.read(video, np.arange(20))]
    frames = [stored[number % 20] for number in range(MODIST_FRAMES)]
    with FrameShardWriter(Path("frames.h5"), 256, 90, {}) as writer:
        writer.add(video, 30.0, ((number / 30, frame) for number, frame in enumerate(frames)))
    gap, options = 5, recipe.options
    with EdgeShardWriter(Path("edges.h5"), EdgeSettings("edges", gap, "", "", (0, 0)), {}) as maps:
        fields = (np.float32(frame[..., :2]).transpose(2, 0, 1) / 50 for frame in frames[gap:])
        maps.add(video, 30.0, (sobel_edges(field)[None] for field in fields))
    store = FrameStore([Path("frames.h5")])
    motion = MotionReader(EdgeStore([Path("edges.h5")]), options.motion.clips, 1.0)
    shapes = recipe.clips, options.crop_area, options.crop_ratio, options.blur
    dataset = QueryKeyDataset([video], store, motion, *shapes)
    jpeg = cv2.imencode(".jpg", frames[0], [cv2.IMWRITE_JPEG_QUALITY, 90])[1]

    def ours():
        for seed in range(NUM_PICTURES):
            dataset[SampleKey(0, seed)]

    def peer():
        for _ in range(NUM_PICTURES * 2 * recipe.clips.num_frames):
            cv2.imdecode(jpeg, cv2.IMREAD_COLOR)

    return Contest(rate(ours, NUM_PICTURES), rate(peer, NUM_PICTURES))

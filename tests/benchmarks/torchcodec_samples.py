"""The papers' samples from the original videos, with torchcodec and torchvision's transforms.

As in our loader, each frame is decoded once, clips stay uint8, and colour is left to the GPU. A
crop is resized once, straight from the video's own size.
"""

import math

import msgspec
import numpy as np
import torch
from torchvision.transforms.v2 import functional

from pipelines.features.clips.clip_dataset import ClipReader, view_crops, view_starts
from pipelines.features.clips.sampling import random_starts
from pipelines.features.clips.transforms import random_crop, random_window, training_crop
from pipelines.papers.pretraining.modist_clips import KERNEL_RADIUS_SIGMAS, random_deviation
from pipelines.settings.evaluation import ViewsConfig
from pipelines.settings.pretraining import ModistOptions
from tests.benchmarks.material import videos
from tests.benchmarks.paper_samples import clips_of, frame_store


class PeerSamples:
    def __init__(self, stage):
        self._settings, self._clips = stage.settings, clips_of(stage)
        # Only for the videos' lengths, and the size that crops refer to.
        self._reader = ClipReader(frame_store(stage, "jpeg"), None, self._clips, None)

    def __getitem__(self, key):
        if "test" in self._settings:
            return {"rgb": torch.stack(self._views(videos()[key]))}
        rng = np.random.default_rng([key.seed, key.index])
        return {"rgb": torch.stack(self._training_clips(videos()[key.index], rng))}

    def _views(self, video):
        views, size = msgspec.convert(self._settings["test"], ViewsConfig), self._reader.size(video)
        side = min(size) if views.window == "short_side_unresized" else self._clips.crop_px
        clips = self._clips_at(video, view_starts(views, 0, video, *self._lengths(video)))
        crops = view_crops(views, size, side)
        return [cropped(clip, crop, size, side) for clip in clips for crop in crops]

    def _training_clips(self, video, rng):
        recipe, size, side = self._settings["recipe"], self._reader.size(video), self._clips.crop_px
        if recipe.get("objective") == "mosi":
            (frame,) = decoded(video, rng.integers(self._reader.num_frames(video), size=(1, 1)))
            crop = random_crop(rng, size, min(size), False)
            return [cropped(frame, crop, size, recipe["options"]["motion"]["source_px"])]
        starts = random_starts(rng, recipe["clips_per_video"], *self._lengths(video))
        clips = self._clips_at(video, starts)
        if recipe.get("objective") != "modist":
            return [cropped(c, training_crop(rng, size, self._clips), size, side) for c in clips]
        options = msgspec.convert(recipe["options"], ModistOptions)
        for number, clip in enumerate(clips):
            window = random_window(rng, size, options.crop_area, options.crop_ratio, True)
            clips[number] = cropped(clip, window, size, side)
            if sigma := random_deviation(rng, options.blur):
                kernel = 2 * math.ceil(KERNEL_RADIUS_SIGMAS * sigma) + 1
                clips[number] = functional.gaussian_blur(clips[number], kernel, sigma)
        return clips

    def _lengths(self, video):
        return self._reader.clip_frames(video).length, self._reader.num_frames(video)

    def _clips_at(self, video, starts):
        spacing, num_frames = self._reader.clip_frames(video), self._reader.num_frames(video)
        return decoded(video, np.array([spacing.indices(start, num_frames) for start in starts]))


def decoded(video, indices):
    """Return a clip (T, 3, H, W) for each row of `indices`."""
    from torchcodec.decoders import VideoDecoder  # Optional, and pytest imports this module.

    decoder = VideoDecoder(video, num_ffmpeg_threads=1, seek_mode="approximate")
    # The headers of some of UCF101's videos count frames that they don't have.
    frames = decoder.get_frames_at(np.minimum(indices, len(decoder) - 3).ravel().tolist())
    return [*frames.data.split(indices.shape[1])]


def cropped(clip, crop, size, side):
    """Apply a crop that was drawn for frames of `size`."""
    scale = np.tile(np.divide(clip.shape[2:], size), 2)
    box = (scale * (crop.top, crop.left, crop.height, crop.width)).astype(int).tolist()
    clip = functional.resized_crop(clip, *box, [side, side])
    return functional.horizontal_flip(clip) if crop.is_flipped else clip

"""Show a clip's motion in a still image, by its first and last frame."""

import numpy as np

from pipelines.features.clips.clip_dataset import ViewDataset
from pipelines.papers.figures import plotting
from pipelines.settings.clips import ClipConfig
from pipelines.video.frame_store import FrameStore


def clip_ends(video_id: str, frames: FrameStore, config: ClipConfig) -> plotting.ImageArray:
    """Return the first frame of a video's centre clip above its last one, to show its motion."""
    clip = ViewDataset([video_id], frames, None, config, num_clips=1, raw=True)[0]
    ends = np.array([int(clip["first_frame"][0]), int(clip["last_frame"][0])])
    first, last = frames.read(video_id, ends)
    white_line = np.full_like(first[: max(1, len(first) // 60)], 255)
    return np.concatenate([first, white_line, last])

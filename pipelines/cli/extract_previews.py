"""`motion extract --preview`: a small video of each input, beside its flow or edges."""

from collections.abc import Iterator
from fractions import Fraction
from pathlib import Path

import av
import cv2
import numpy as np

from pipelines.features.artifacts.image_store import NUM_STEPS, ZERO_CODE, ImageStore
from pipelines.features.reports.motion_rows import flow_colours
from pipelines.io.atomic import atomic_path
from pipelines.video.decoding import FlowArray, FrameArray, VideoReader

SIDE_PX = 160  # Maximum shorter side of each of a preview's two panels.
NUM_SAMPLED = 32  # Number of flow fields that set a video's colour scale.
MIN_LIMIT_PX = 1.0  # Lower bound of that scale, so that a still scene's noise stays pale.


class Previews:
    """Writer of preview videos; `bound_px` and `target_fps` are the images' settings."""

    def __init__(self, store: ImageStore, bound_px: float, target_fps: float | None) -> None:
        self._store, self._bound_px, self._target_fps = store, bound_px, target_fps

    def write(self, video_id: str, source: Path, out: Path) -> None:
        height, width = self._store.sizes[video_id]
        scale = min(1, SIDE_PX / min(height, width))
        size = 2 * max(1, round(height * scale / 2)), 2 * max(1, round(width * scale / 2))  # even
        with (
            VideoReader(source, size, self._target_fps) as reader,
            atomic_path(out) as partial,
            av.open(str(partial), "w", format="mp4") as container,
        ):
            rate = Fraction(reader.fps).limit_denominator(1001)
            stream = container.add_stream("libx264", rate, options={"preset": "veryfast"})
            encoder = stream.cctx
            encoder.height, encoder.width, encoder.pix_fmt = size[0], 2 * size[1], "yuv420p"
            for motion, frame in zip(self._motion_images(video_id), reader, strict=False):
                if motion is not None:
                    small = cv2.resize(motion, size[::-1], interpolation=cv2.INTER_AREA)
                    both = np.hstack([frame, np.asarray(small, np.uint8)])
                    container.mux(stream.encode(av.VideoFrame.from_ndarray(both, "rgb24")))
            container.mux(stream.encode())

    def _motion_images(self, video_id: str) -> Iterator[FrameArray | None]:
        """Yield an RGB image for each frame; None for the first frames, which have no edges."""
        store = self._store
        count = store.index[video_id].num_rows // len(store.prefixes)
        if store.kind == "edge_images":
            yield from [None] * store.first_frame
            for index in range(count):
                yield np.dstack([store.read(video_id, "edges", np.array([index]))[0]] * 3)
            return
        sampled = range(0, count, max(1, count // NUM_SAMPLED))
        speeds = (np.hypot(*self._flow(video_id, index)) for index in sampled)
        limit = max([MIN_LIMIT_PX, *(float(np.percentile(speed, 99)) for speed in speeds)])
        for index in range(count):
            yield flow_colours(self._flow(video_id, index), limit)

    def _flow(self, video_id: str, index: int) -> FlowArray:
        values = self._store.read_motion(video_id, np.array([index]))[0]
        step = max(1, min(values.shape[1:]) // (2 * SIDE_PX))
        flow = values[:, ::step, ::step].astype(np.float32)
        if values.dtype == np.uint8:
            return (flow - ZERO_CODE) * np.float32(2 * self._bound_px / NUM_STEPS)
        return flow

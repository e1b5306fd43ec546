"""The settings with which a video's images were written."""

from collections.abc import Iterable
from typing import NamedTuple

from pipelines.settings.sections import Section, is_within

SIZE, FORMAT = "motion.images.size", "motion.images.format"
# Settings that a video's frames, flow and edges must share, so that their files line up.
FRAMES = ("frames.target_fps", "frames.max_frames", SIZE)
_IMAGES = (*FRAMES, FORMAT, "motion.images.jpeg_quality")
_SOLVERS = ("motion.flow.tvl1", "motion.raft")
FLOAT_FORMAT = "motion.images.float_format"
# The preset keys that affect the image files, by file prefix. flow_y uses the keys of flow_x.
KEYS = {
    "img": _IMAGES,
    "flow_x": (*_IMAGES, *_SOLVERS, "motion.flow.source", "motion.images.bound_px"),
    "flow": (*FRAMES, *_SOLVERS, "motion.flow.source", FLOAT_FORMAT),
    "edges": (
        *_IMAGES,
        *_SOLVERS,
        *(f"motion.edges.{key}" for key in ("kind", "flow", "frame_gap")),
    ),
}


class WrittenSeries(NamedTuple):
    """The settings of a video's files with one prefix."""

    prefix: str
    values: Section  # Settings by dotted key; only the file format if none were recorded.
    is_recorded: bool
    is_given: bool  # Whether the current command was given this video.


def of_prefixes(values: Section, prefixes: Iterable[str] = KEYS) -> Section:
    """Return the settings, by dotted key, that affect the files with these prefixes."""
    keys = {key for prefix in prefixes for key in KEYS[prefix]}
    return {key: value for key, value in values.items() if is_within(key, keys)}

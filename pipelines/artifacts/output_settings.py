"""The settings with which a video's images were written."""

from collections.abc import Iterable

import msgspec

from pipelines.settings.sections import Section, is_within

_FRAMES = ("frames.target_fps", "frames.max_frames", "motion.images.size")
_IMAGES = (*_FRAMES, "motion.images.format", "motion.images.jpeg_quality")
_SOLVERS = ("motion.flow.tvl1", "motion.raft")
FLOAT_FORMAT = "motion.images.float_format"
# The keys of a preset that decide a series of files, by its prefix. flow_y is like flow_x.
KEYS = {
    "img": _IMAGES,
    "flow_x": (*_IMAGES, *_SOLVERS, "motion.flow.source", "motion.images.bound_px"),
    "flow": (*_FRAMES, *_SOLVERS, "motion.flow.source", FLOAT_FORMAT),
    "edges": (
        *_IMAGES,
        *_SOLVERS,
        *(f"motion.edges.{key}" for key in ("kind", "flow", "frame_gap")),
    ),
}


class WrittenWith(msgspec.Struct):
    """The settings of one series of files."""

    values: Section  # by dotted key
    origin: str  # Identifies the settings file that chose them; empty if it is unknown.
    is_assumed: bool  # Whether the values are only defaults, since the series has no record.


def of_prefixes(values: Section, prefixes: Iterable[str] = KEYS) -> Section:
    """Return those of a preset's values, by dotted key, that decide files with these prefixes."""
    keys = {key for prefix in prefixes for key in KEYS[prefix]}
    return {key: value for key, value in values.items() if is_within(key, keys)}

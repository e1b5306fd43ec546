"""The settings with which a folder of images was written, which later commands take over."""

from collections.abc import Collection, Iterable

import msgspec

from pipelines.settings.sections import Section, is_within, leaves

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
UNKNOWN = "unknown"


def image_settings(preset: Section) -> Section:
    """Return the values that decide any images, by dotted key."""
    keys = {key for keys in KEYS.values() for key in keys}
    return {key: value for key, value in leaves(preset) if is_within(key, keys)}


class OutputSettings(msgspec.Struct):
    """Values of `image_settings`."""

    latest: Section = {}
    by_file: dict[str, Section] = {}  # Each settings file's, when it was last used for the folder.
    # Those of the files. A kind lags behind `latest` until it is extracted again.
    by_prefix: dict[str, Section] = {}

    def inherited(
        self, name: str, values: Section, options: Section, given: Collection[str]
    ) -> Section:
        """Return the folder's values that override those of the settings file `name`.

        The keys that are `given` as options count instead, and so do the user's edits of the file.
        `options` are the values that earlier commands, as for other folders, have saved there.
        """
        before = self.by_file.get(name, values)
        inherited = {}
        for key, value in values.items():
            is_edited = value not in (before.get(key, value), options.get(key, UNKNOWN))
            if not is_edited and key not in given and self.latest.get(key, value) != value:
                inherited[key] = self.latest[key]
        return inherited

    def outdated(self, prefix: str, values: Section) -> list[str]:
        """Return the keys in which the files with this prefix differ from `values`."""
        written = self.by_prefix.get(prefix, {})
        return [
            key
            for key, value in values.items()
            if is_within(key, KEYS.get(prefix, ())) and written.get(key, value) != value
            if key != FLOAT_FORMAT or value  # Flow images leave float flow as it is.
        ]

    def begin(self, prefixes: Iterable[str], values: Section) -> None:
        """Note that these files are being rewritten: an interruption leaves them mixed."""
        self.latest = values
        for prefix in prefixes:
            self.by_prefix[prefix] = values | dict.fromkeys(self.outdated(prefix, values), UNKNOWN)

"""Section `datasets` of config.yaml, with one structure per adapter."""

import re
from collections.abc import Sequence
from pathlib import Path
from typing import Annotated, Literal, NamedTuple, get_args

from msgspec import Meta

from pipelines.io.errors import ConfigError
from pipelines.settings.values import MAX_SHARDS, Config, Count, Former, Positive, Share, SplitName

Number = Annotated[int, Meta(ge=0)]
EvenPx = Annotated[int, Meta(ge=16, multiple_of=2)]


class Difficulty(Config):
    """Difficulty of the synthetic clips. Pairs are (minimum, maximum)."""

    sprite_radius_px: tuple[float, float] = (22.0, 34.0)  # Radius of the main sprite at rest.
    # Fraction of the clip in which the sprite moves.
    active_fraction: tuple[float, float] = (0.6, 0.9)
    num_distractors: tuple[int, int] = (0, 2)  # Number of smaller sprites unrelated to the class.
    pan_px_per_second: float = 8.0  # Maximum camera speed per axis.
    shake_px: float = 1.0  # Maximum camera shake per axis and frame.
    zoom_per_second: float = 0.06  # Maximum relative change in scale per second.
    background_contrast: float = 0.5  # Background texture, from 0 (uniform) to 1 (strong).
    noise_levels: float = 4.0  # Maximum standard deviation of pixel noise, in grey levels.
    blur_px: float = 0.7  # Maximum standard deviation of the blur.

    def __post_init__(self) -> None:
        for name, least, greatest in (
            ("sprite_radius_px", 1.0, float("inf")),
            ("active_fraction", 0.01, 1.0),
            ("num_distractors", 0.0, float("inf")),
        ):
            low, high = getattr(self, name)
            if not least <= low <= high <= greatest:
                raise ValueError(
                    f"{name}: expected an ascending pair between {least} and {greatest}, found "
                    f"{[low, high]}"
                )


class DemoConfig(Config):
    """Synthetic clips of a sprite that performs one of ten motions."""

    num_train_per_class: Number = 8  # Labelled training videos of each class.
    num_test_per_class: Number = 25  # Test videos of each class.
    num_unlabelled: Number = 600  # Videos without labels.
    num_frames: Annotated[int, Meta(ge=2)] = 50  # Frames per video.
    height: EvenPx = 120  # Frame height in pixels.
    width: EvenPx = 160  # Frame width in pixels.
    fps: Annotated[float, Meta(gt=0)] = 25.0  # Frames per second.
    seed: Number = 0  # Random seed of the videos.
    difficulty: Difficulty = Difficulty()
    # Fraction of videos whose sprite has the shape, texture and hue typical of its class. At 0,
    # appearance is independent of the class.
    typical_looks: Annotated[Share, Former(0.0)] = 0.0


class ActionDemoConfig(Config):
    """Synthetic scenes of people with bounding boxes, in AVA's format."""

    num_train: Count = 24  # Training videos.
    num_test: Count = 12  # Test videos.
    num_seconds: Annotated[int, Meta(ge=2)] = 6  # Video length in seconds.
    fps: Annotated[int, Meta(ge=2)] = 12  # Frames per second.
    height: EvenPx = 80  # Frame height in pixels.
    width: Annotated[int, Meta(ge=32, multiple_of=2)] = 128  # Frame width in pixels.
    seed: Number = 0  # Random seed of the scenes.


class DatasetOptions(Config, kw_only=True):
    """Options common to all datasets."""

    # The dataset's folder: absolute, relative to the working directory, or starting with ~. For
    # your own videos, it may be the table of `motion inspect`.
    root: Annotated[str, Meta(min_length=1)]
    # Number of extraction jobs; null derives it from the number and length of the videos. Videos
    # are assigned to shards by a hash of their id, so adding videos affects only their shards.
    # Changing the number repeats all extraction, so the workflow asks you to confirm it first.
    num_shards: Annotated[int, Meta(ge=1, le=MAX_SHARDS)] | None = None
    # Classes to use: a list of names, or a number N for the first N in alphabetical order; null
    # means all. Unlabelled videos are always used.
    classes: Annotated[
        Count | Annotated[tuple[str | int, ...], Meta(min_length=1)] | None, Former(None)
    ] = None
    # Classes to exclude, or a text file with one per line.
    exclude_classes: Annotated[
        Annotated[str, Meta(min_length=1)] | tuple[str | int, ...] | None, Former(None)
    ] = None


class CsvOptions(DatasetOptions, kw_only=True, tag_field="adapter", tag="csv"):
    """Your own labelled videos: one folder per class, or an annotation table."""

    # The annotation table, in `root` or elsewhere. If missing, it is created with cross-validation
    # splits that test every clip once. You may edit it; later runs add new clips and remove deleted
    # ones. Its columns are video (a path), label, group (the recording, whose clips stay on the
    # same side of a split) and split1, split2 ... with the values train, test, unlabelled or empty.
    annotations: str = "annotations.csv"
    # Names of the annotation table's split columns; null means split1, split2 ...
    splits: Annotated[tuple[SplitName, ...], Meta(min_length=1)] | None = None
    # Regular expression that extracts the recording from a clip's path without its extension, such
    # as 'day\d+'. If empty, the recording is the subfolder of the class folder.
    recording: str = ""
    # Which folder in a clip's path names its class; 1 is the outermost. null means 1, but 2 for
    # paths like mouse1/groom/1.mp4 or monday/groom/1.mp4, where numbered or weekday folders hold
    # the same subfolders; the outer folders are then recordings. Folders that are named after
    # recordings (day1/1.mp4, day2/1.mp4) count as classes only if you set this key.
    class_folder: Annotated[Annotated[int, Meta(ge=1, le=5)] | None, Former(None)] = None
    # Treat each annotated recording as fully annotated: all time without an event is background.
    # Otherwise, only the intervals labelled `nothing` count as fully annotated.
    fully_marked: Annotated[bool, Former(False)] = False
    # The `frameRate` of the Label Studio project, whose exports use frame numbers. It is needed
    # unless the export states it, or the videos have 24 fps.
    frame_rate: Annotated[Positive | None, Former(24.0)] = None
    # Names of the ELAN tiers to read, such as [posture, "hand*"]; null means all.
    tiers: Annotated[tuple[str, ...] | None, Former(None)] = None
    # Turn each annotated event of a long recording into a labelled clip, for the papers' methods.
    # Each split holds out whole recordings. `motion pretrain --labelled` sets this.
    events_as_clips: Annotated[bool, Former(False)] = False


class FolderOptions(DatasetOptions, kw_only=True, tag_field="adapter", tag="folder"):
    """Unlabelled videos anywhere below `root`. `labels: none` also selects this adapter.

    Names starting with a dot are ignored. Symbolic links are followed.
    """

    # Use only these video files or folders of frames, relative to `root`; null means all videos.
    files: Annotated[tuple[str, ...] | None, Former(None)] = None
    # Start no jobs for the shards without a video. `motion extract` sets this for a new folder.
    skip_empty_shards: Annotated[bool, Former(False)] = False
    # For pretraining, treat a long video as several segments of this many seconds (100 frames at
    # least); null disables this. Videos shorter than two segments stay whole. No file changes.
    segment_seconds: Annotated[Positive | None, Former(None)] = None
    # Use each image as a still photo, for MoSI. If false, numbered images are a video's frames.
    photos: Annotated[bool, Former(False)] = False


class PublicOptions(DatasetOptions, kw_only=True):
    """Options common to the public video datasets."""

    # If a video exists in several files, use the one that matches the earliest entry. Entries are
    # folders below `root` or patterns, such as [train_256, val_256] or ["*.mp4"].
    prefer: tuple[Annotated[str, Meta(min_length=1)], ...] | None = None


class Ucf101Options(PublicOptions, kw_only=True, tag_field="adapter", tag="ucf101"):
    """UCF101 with its official split files."""

    # For a quick test run, use only this many training and test videos per class, evenly spaced in
    # the official lists of split 1; null means all.
    videos_per_class: Annotated[Count | None, Former(None)] = None


class Hmdb51Options(PublicOptions, kw_only=True, tag_field="adapter", tag="hmdb51"):
    """HMDB51 with its official split files."""

    # Role of the 1,666 videos per split that are in neither the training nor the test set; null
    # excludes them. Including them comes closer to the video counts that MotionFit and MoSI report.
    unused_videos: Annotated[Literal["train", "unlabelled"] | None, Former(None)] = None


# Matches train, val or test, and their variants, in the name of a Kinetics file or folder.
_PART = re.compile(r"(?<![a-z])(?:(train)|(val)(?:id|idate|idation)?|(test))(?![a-z])|^(train)ing$")


def kinetics_part(name: str) -> str:
    """Return "train", "val" or "test" if a file or folder name contains that word, else "".

    >>> [*map(kinetics_part, ["videos_train_256p", "validate.csv", "training dog"])]
    ['train', 'val', '']
    """
    match = _PART.search(name.lower())
    return "".join(match.groups("")) if match else ""


def kinetics_validation_folder(root: Path, prefer: Sequence[str] | None) -> Path | None:
    """Return the folder of validation videos in a copy of Kinetics, if there is only one."""
    folders = [root]
    for _ in range(3):  # Search three levels deep, as in raw-part/compress/val_256.
        folders = [path for folder in folders for path in sorted(folder.glob("[!.]*/"))]
        if named := [path for path in folders if kinetics_part(path.name) == "val"]:
            for pattern in (*(prefer or ()), "val", "videos_val"):
                named = [path for path in named if path.match(pattern)] or named
            return named[0] if len(named) == 1 else None
        folders = [path for path in folders if not kinetics_part(path.name)]
    return None


class KineticsOptions(PublicOptions, kw_only=True, tag_field="adapter", tag="kinetics"):
    """Kinetics-400, 600 or 700: {train,val}/<class>/<video>, or annotations/{train,val}.csv."""


class Ssv2Options(PublicOptions, kw_only=True, tag_field="adapter", tag="ssv2"):
    """Something-Something v2: the official JSON files next to the WebM videos."""


class AvaOptions(PublicOptions, kw_only=True, tag_field="adapter", tag="ava"):
    """AVA: person boxes with action labels at 1 fps, from the official CSV files."""

    version: Literal["v2.1", "v2.2"] = "v2.2"  # Version of the CSV files.
    # Offset in seconds of the trimmed video files within the full movies. Untrimmed movies are
    # recognised by their duration, and need no offset.
    first_second: Annotated[float, Meta(ge=0)] = 900.0
    # Detected boxes to add to the training data, as in SlowFast: a CSV file with columns video,
    # timestamp, x1, y1, x2, y2, action (empty or -1 for none), score. Its path is relative to the
    # annotations or to the working folder. Boxes that score below 0.9 are ignored.
    detected_boxes: Annotated[str | None, Former(None)] = None


class ImagesOptions(DatasetOptions, kw_only=True, tag_field="adapter", tag="images"):
    """Images in one folder per class, like ImageNet, for recipes that need no motion (mosi)."""

    # Images sampled per class, such as 5 for MoSI's ImageNet-S5; null uses all.
    images_per_class: Count | None = None
    # Sampling seed. With the same seed, smaller samples are nested in larger ones.
    seed: Annotated[int, Meta(ge=0)] = 0


class DemoOptions(DatasetOptions, kw_only=True, tag_field="adapter", tag="demo"):
    """Built-in synthetic clips."""

    demo_videos: DemoConfig = DemoConfig()


class AvaDemoOptions(AvaOptions, kw_only=True, tag_field="adapter", tag="ava_demo"):
    """Built-in synthetic scenes with bounding boxes."""

    scenes: ActionDemoConfig = ActionDemoConfig()


AnyDataset = (
    CsvOptions
    | FolderOptions
    | Ucf101Options
    | Hmdb51Options
    | KineticsOptions
    | Ssv2Options
    | AvaOptions
    | ImagesOptions
    | DemoOptions
    | AvaDemoOptions
)
# Options class by adapter name.
DATASETS: dict[str, type[DatasetOptions]] = {
    str(kind.__struct_config__.tag): kind for kind in get_args(AnyDataset)
}

# Syntax of an entry of a target's `source`: DATASET[:SPLIT][/unlabelled][@PERCENT%], where DATASET
# may be a view. In result paths, `few:one/unlabelled@57%` becomes `few.one.unlabelled.57pc`.

_ENTRY = re.compile(r"([a-z][a-z0-9_]*)(?::([a-z0-9_]+))?(/unlabelled)?(?:@([1-9]\d?)%)?")
WHOLE = 100
UNLABELLED = "unlabelled"
# Only videos with these roles in a split can be pretraining data (a target's `source`).
SOURCE_ROLES = ("train", UNLABELLED)


class SourceEntry(NamedTuple):
    """One entry of a target's `source`: the part of a dataset used for pretraining."""

    name: str  # Name of a dataset, or of a subset defined in `views`.
    split: str  # Name of the split; "" if unspecified.
    percent: int = WHOLE  # Percentage of the videos, 1 to 100.
    is_unlabelled: bool = False  # Exclude the split's training videos.

    @property
    def roles(self) -> tuple[str, ...]:
        return (UNLABELLED,) if self.is_unlabelled else SOURCE_ROLES

    def part(self) -> str:
        """Format this entry of `source` for use in a path, like `few.one.57pc`. Needs `split`."""
        role = f".{UNLABELLED}" if self.is_unlabelled else ""
        share = "" if self.percent == WHOLE else f".{self.percent}pc"
        return f"{self.name}.{self.split}{role}{share}"


def parse_entry(text: str) -> SourceEntry:
    """Parse an entry of a target's `source`.

    >>> parse_entry("kinetics400:train@57%")
    SourceEntry(name='kinetics400', split='train', percent=57, is_unlabelled=False)
    """
    match = _ENTRY.fullmatch(text)
    if not match:
        raise ConfigError(
            "expected DATASET or DATASET:SPLIT, optionally followed by /unlabelled (to exclude "
            f"training videos) and a percentage such as @57% (1 to 99), found {text!r}"
        )
    name, split, unlabelled, percent = match.groups()
    return SourceEntry(name, split or "", int(percent or WHOLE), bool(unlabelled))


def parse_part(text: str) -> SourceEntry:
    """Parse an entry of a target's `source` from the form that it has in result paths.

    >>> parse_part("few.one.unlabelled.57pc")
    SourceEntry(name='few', split='one', percent=57, is_unlabelled=True)
    """
    name, split, *rest = text.split(".")
    percent = next((int(part[:-2]) for part in rest if part != UNLABELLED), WHOLE)
    return SourceEntry(name, split, percent, UNLABELLED in rest)


def with_share(text: str, percent: int) -> str:
    """Scale an entry's percentage of videos, to a minimum of 1 %.

    >>> with_share("many:all", 57), with_share("many@50%", 57)
    ('many:all@57%', 'many@28%')
    """
    scaled = max(1, round(parse_entry(text).percent * percent / WHOLE))
    return text.partition("@")[0] + ("" if scaled == WHOLE else f"@{scaled}%")

"""Where videos are: section `datasets` of config.yaml, one structure for each kind."""

import re
from typing import Annotated, Literal, NamedTuple, get_args

from msgspec import Meta

from pipelines.io.errors import ConfigError
from pipelines.settings.values import Config, Count, Share, SplitName

Number = Annotated[int, Meta(ge=0)]
EvenPx = Annotated[int, Meta(ge=16, multiple_of=2)]


class Difficulty(Config):
    """What makes motion hard to see. Pairs are the least and the greatest value."""

    sprite_radius_px: tuple[float, float] = (22.0, 34.0)  # Radius of the acting sprite at rest.
    active_fraction: tuple[float, float] = (0.6, 0.9)  # Share of the clip in which the sprite acts.
    num_distractors: tuple[int, int] = (0, 2)  # Number of smaller sprites that show no class.
    pan_px_per_second: float = 8.0  # Greatest speed of the camera per axis.
    shake_px: float = 1.0  # Greatest shake of the camera per axis and frame.
    zoom_per_second: float = 0.06  # Greatest share by which the picture grows or shrinks.
    background_contrast: float = 0.5  # 1 is strong texture, 0 a plain wall.
    noise_levels: float = 4.0  # Greatest standard deviation of pixel noise, in grey levels.
    blur_px: float = 0.7  # Greatest standard deviation of the blur.

    def __post_init__(self) -> None:
        for name, least, greatest in (
            ("sprite_radius_px", 1.0, float("inf")),
            ("active_fraction", 0.01, 1.0),
            ("num_distractors", 0.0, float("inf")),
        ):
            low, high = getattr(self, name)
            if not least <= low <= high <= greatest:
                raise ValueError(
                    f"{name} must rise within {least} and {greatest}, found {[low, high]}"
                )


class DemoConfig(Config):
    """The built-in clips: a sprite that performs one of ten motions."""

    num_train_per_class: Number = 8  # Labelled training videos of each class.
    num_test_per_class: Number = 25  # Test videos of each class.
    num_unlabelled: Number = 600  # Videos without labels.
    num_frames: Annotated[int, Meta(ge=2)] = 50
    height: EvenPx = 120
    width: EvenPx = 160
    fps: Annotated[float, Meta(gt=0)] = 25.0
    seed: Number = 0  # Another seed gives other videos.
    difficulty: Difficulty = Difficulty()
    # Share of the videos whose sprite has the shape, texture and hue that are typical of its
    # motion. All other sprites look like any class, so at 0 looks say nothing about the motion.
    typical_looks: Share = 0.0


class ActionDemoConfig(Config):
    """Built-in scenes of people with boxes, in the form of AVA's files."""

    num_train: Count = 24  # Training videos.
    num_test: Count = 12  # Test videos.
    num_seconds: Annotated[int, Meta(ge=2)] = 6  # Video length. All seconds but one have boxes.
    fps: Annotated[int, Meta(ge=2)] = 12
    height: EvenPx = 80
    width: Annotated[int, Meta(ge=32, multiple_of=2)] = 128
    seed: Number = 0


class DatasetOptions(Config, kw_only=True):
    """What every dataset has."""

    # The folder. It may be relative to the working directory, absolute, or begin with ~.
    root: Annotated[str, Meta(min_length=1)]
    # Number of extraction jobs; null fits it to the number of videos. A video's shard is a hash of
    # its id, so that adding videos touches only their shards. Changing the number re-extracts
    # everything; the workflow stops once and says what that means.
    num_shards: Annotated[int, Meta(ge=1, le=9999)] | None = None
    # Use only these classes: their names, or a count for the first ones in alphabetical order.
    # Null uses all. Videos without a label are always used.
    classes: Count | Annotated[tuple[str | int, ...], Meta(min_length=1)] | None = None
    # Classes to leave out, or a text file with one per line.
    exclude_classes: Annotated[str, Meta(min_length=1)] | tuple[str | int, ...] | None = None


class CsvOptions(DatasetOptions, kw_only=True, tag_field="adapter", tag="csv"):
    """Labelled videos of your own: a folder per class, or a table."""

    # The table, in `root` or elsewhere. If there is none, one is written with splits that test
    # every clip once. Edit it as you like: later runs add new clips and remove those that are gone.
    # Its columns are video (a path), label, group (the recording; its clips stay on one side of a
    # split) and split1, split2 ..., whose values are train, test, unlabelled or empty.
    annotations: str = "annotations.csv"
    # Names of the table's split columns; null takes split1, split2 ...
    splits: Annotated[tuple[SplitName, ...], Meta(min_length=1)] | None = None
    # A regular expression that finds the recording in a clip's path without .mp4: 'day\d+'. If it
    # is empty, the recording is the folder below the class's.
    recording: str = ""
    # Which folder of a clip's path is its class; 1 is the outermost. With null it is 1, or 2 if the
    # same folders repeat inside several numbered folders or days (mouse1/groom/1.mp4,
    # monday/groom/1.mp4). Those are then the recordings.
    class_folder: Annotated[int, Meta(ge=1, le=5)] | None = None
    # Set it if every event in your annotated recordings is marked, so that the rest shows nothing.
    # Otherwise only stretches with the label `nothing` count as checked.
    fully_marked: bool = False
    # The `frameRate` of the project in Label Studio, whose exports count frames.
    frame_rate: Annotated[float, Meta(gt=0)] = 24.0


class FolderOptions(DatasetOptions, kw_only=True, tag_field="adapter", tag="folder"):
    """Unlabelled videos, anywhere below `root`; `labels: none` selects this adapter too.

    Names that begin with a dot are left out; links are followed.
    """


class Ucf101Options(DatasetOptions, kw_only=True, tag_field="adapter", tag="ucf101"):
    """UCF101 with its official split files."""


class Hmdb51Options(DatasetOptions, kw_only=True, tag_field="adapter", tag="hmdb51"):
    """HMDB51 with its official split files."""

    # Role of the videos that a split neither trains on nor tests, 1,666 in each; null leaves them
    # out. MotionFit and MoSI name numbers of videos that fit better with them.
    unused_videos: Literal["train", "unlabelled"] | None = None


class KineticsOptions(DatasetOptions, kw_only=True, tag_field="adapter", tag="kinetics"):
    """Kinetics-400, 600 or 700: {train,val}/<class>/<video>, or annotations/{train,val}.csv."""


class Ssv2Options(DatasetOptions, kw_only=True, tag_field="adapter", tag="ssv2"):
    """Something-Something v2: its official JSON files beside the WebM videos."""


class AvaOptions(DatasetOptions, kw_only=True, tag_field="adapter", tag="ava"):
    """AVA: boxes of people with actions at 1 fps, from its official CSV files."""

    version: Literal["v2.1", "v2.2"] = "v2.2"  # Version of the CSV files.
    # The second of the film at which the files begin. Whole films are recognised by their length.
    first_second: Annotated[float, Meta(ge=0)] = 900.0
    # A detector's boxes that training sees as well, as in SlowFast: a CSV file beside the others,
    # with columns video, timestamp, x1, y1, x2, y2, action (empty for none), score. Boxes with a
    # score below 0.9 are left out.
    detected_boxes: str | None = None


class ImagesOptions(DatasetOptions, kw_only=True, tag_field="adapter", tag="images"):
    """Pictures in a folder per class, as ImageNet's, for recipes that need no motion (mosi)."""

    # This many images are drawn from each class (ImageNet-S5); null takes all.
    images_per_class: Count | None = None
    # Seed of the draw. With one seed, a larger draw contains every smaller one.
    seed: Annotated[int, Meta(ge=0)] = 0


class DemoOptions(DatasetOptions, kw_only=True, tag_field="adapter", tag="demo"):
    """The built-in clips."""

    demo_videos: DemoConfig = DemoConfig()


class AvaDemoOptions(AvaOptions, kw_only=True, tag_field="adapter", tag="ava_demo"):
    """Built-in scenes with boxes."""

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
# This maps each adapter to its options.
DATASETS: dict[str, type[DatasetOptions]] = {
    str(kind.__struct_config__.tag): kind for kind in get_args(AnyDataset)
}

# An entry of a target's `source` is ``dataset`` or ``dataset:split``, then ``/unlabelled`` to leave
# out training videos, then a share such as ``@57%``. A view's name may replace the dataset's. In a
# path, the entry ``few:one/unlabelled@57%`` becomes the part ``few.one.unlabelled.57pc``.

_ENTRY = re.compile(r"([a-z][a-z0-9_]*)(?::([a-z0-9_]+))?(/unlabelled)?(?:@([1-9]\d?)%)?")
WHOLE = 100
UNLABELLED = "unlabelled"
# A source takes only videos of these roles.
SOURCE_ROLES = ("train", UNLABELLED)


class SourceEntry(NamedTuple):
    """The videos that one dataset gives to a source."""

    name: str  # It names a dataset or a view.
    split: str  # It is "" if the entry names none.
    percent: int = WHOLE  # The source takes this share of the videos, 1 to 100.
    is_unlabelled: bool = False  # If set, the split's training videos stay out.

    @property
    def roles(self) -> tuple[str, ...]:
        """Roles in the split that its videos may have."""
        return (UNLABELLED,) if self.is_unlabelled else SOURCE_ROLES

    def part(self) -> str:
        """The entry in a path; its split must be named."""
        role = f".{UNLABELLED}" if self.is_unlabelled else ""
        share = "" if self.percent == WHOLE else f".{self.percent}pc"
        return f"{self.name}.{self.split}{role}{share}"


def parse_entry(text: str) -> SourceEntry:
    """An entry of the configuration.

    >>> parse_entry("kinetics400:train@57%")
    SourceEntry(name='kinetics400', split='train', percent=57, is_unlabelled=False)
    """
    match = _ENTRY.fullmatch(text)
    if not match:
        raise ConfigError(
            "expected DATASET or DATASET:SPLIT, then maybe /unlabelled, which leaves out training "
            f"videos, and a share such as @57% (1 to 99), found {text!r}"
        )
    name, split, unlabelled, percent = match.groups()
    return SourceEntry(name, split or "", int(percent or WHOLE), bool(unlabelled))


def parse_part(text: str) -> SourceEntry:
    """An entry as it stands in a path.

    >>> parse_part("few.one.unlabelled.57pc")
    SourceEntry(name='few', split='one', percent=57, is_unlabelled=True)
    """
    name, split, *rest = text.split(".")
    percent = next((int(part[:-2]) for part in rest if part != UNLABELLED), WHOLE)
    return SourceEntry(name, split, percent, UNLABELLED in rest)


def with_share(text: str, percent: int) -> str:
    """An entry with a share of its videos, at least 1 % of the dataset's.

    >>> with_share("many:all", 57), with_share("many@50%", 57)
    ('many:all@57%', 'many@28%')
    """
    left = max(1, round(parse_entry(text).percent * percent / WHOLE))
    return text.partition("@")[0] + ("" if left == WHOLE else f"@{left}%")

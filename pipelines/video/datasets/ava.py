"""AVA: person boxes with atomic actions at 1 fps, from the official files.

The CSV files have no header. Their columns are video, timestamp (second of the movie), x1, y1, x2,
y2 (0..1), action and person. The label map of the 60 evaluated classes is in protobuf text format.
A row with only video and timestamp is a key frame without a person.
Excluded timestamps are dropped from training and test. Videos are `<id>.<extension>`, anywhere
below `root`, and have no video-level label. The only split is `split1`, with val as its test set.

Reference: Gu et al., "AVA: A Video Dataset of Spatio-temporally Localized Atomic Visual
Actions", CVPR 2018.
"""

import csv
import math
import re
from collections.abc import Iterator, Mapping
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

from pipelines.io.errors import DatasetError
from pipelines.settings.datasets import AvaDemoOptions, AvaOptions
from pipelines.video.datasets import listing
from pipelines.video.datasets.dataset_files import DatasetFiles, find_annotations
from pipelines.video.datasets.manifest import Video, video_id_of

SPLIT = "split1"
ROLE_OF_PART = {"train": "train", "val": "test"}
# Year of the ActivityNet challenge that published each version's 60-class label map.
YEAR_OF_VERSION = {"v2.1": 2018, "v2.2": 2019}
# Columns of the annotation, excluded-timestamp and detection files.
BOXES = "video,timestamp,x1,y1,x2,y2,action,person"
EXCLUDED = "video,timestamp"
DETECTED = "video,timestamp,x1,y1,x2,y2,action,score"
# Minimum score of detected boxes for training, as in SlowFast.
MIN_SCORE = 0.9
# A detected box may cross the frame's edge by this share of its side, and is then clipped.
MAX_OVERHANG = 0.5

LAYOUT = """\
{root}/
  annotations/ava_train_v2.2.csv, ava_train_excluded_timestamps_v2.2.csv, the same with val,
    ava_action_list_v2.2_for_activitynet_2019.pbtxt   (or version: v2.1 and _2018; or elsewhere)
  videos/-5KQ66BBWC4.mkv ...   (anywhere below {root}; whole movies, or minutes 15 to 30)"""
ORIGIN = (
    "AVA's annotations are available from Google Research, and the videos from the mirror of the "
    "Common Visual Data Foundation (CVDF)."
)

# Matches the name and id of an action class in AVA's label map (.pbtxt).
_CLASS = re.compile(r'name:\s*"([^"]*)"\s*(?:label_)?id:\s*(\d+)')


def required_paths(root: Path, options: AvaOptions) -> list[Path]:
    """Return the paths of the boxes, excluded timestamps, label map and optional detections."""
    year = YEAR_OF_VERSION[options.version]
    names = [
        f"ava_{part}_{kind}{options.version}.csv"
        for kind in ("", "excluded_timestamps_")
        for part in ROLE_OF_PART
    ]
    names.append(f"ava_action_list_{options.version}_for_activitynet_{year}.pbtxt")
    folders = _annotation_folders(root, options)
    paths = [listing.first_present(*(folder / name for folder in folders)) for name in names]
    if options.detected_boxes is not None:
        paths.append(find_detections(root, options, options.detected_boxes))
    return paths


def _annotation_folders(root: Path, options: AvaOptions) -> list[Path]:
    name = f"ava_train_{options.version}.csv"
    return [root / "annotations", root, find_annotations(root, name, ["annotations"])]


def find_detections(root: Path, options: AvaOptions, name: str) -> Path:
    """Return the path of a detections file, beside the annotations or in the working folder."""
    folders = *_annotation_folders(root, options), Path()
    return listing.first_present(*(folder / name for folder in folders))


def list_videos(root: Path, options: AvaOptions) -> listing.Listing:
    tables = zip(required_paths(root, options)[:2], ROLE_OF_PART.values(), strict=True)
    videos = [
        (name, {SPLIT: role})
        for table, role in tables
        for name in sorted({row.video for row in _read_rows(table, BOXES)})
    ]
    files = DatasetFiles(root, options.prefer)
    files.expect(name for name, _ in videos)
    entries = [
        listing.Entry(
            video_id_of(f"{name}.mp4"), files.find([name])[0], None, None, roles, f"{name}.*"
        )
        for name, roles in videos
    ]
    return files.merge(entries, needs_labels=False)


def list_boxes(root: Path, options: AvaOptions) -> list[listing.ActionBox]:
    """List the training and validation actions, except at excluded timestamps.

    Actions that are not evaluated are named by their number.
    """
    paths = required_paths(root, options)
    classes = read_label_map(paths[4])
    train, val = ([*_read_rows(path, BOXES)] for path in paths[:2])
    for path in paths[5:]:
        # Use only the training movies: detections in validation movies would become ground truth.
        movies = {row.video for row in train}
        detected = [row for row in read_detected(path, MIN_SCORE) if row.video in movies]
        if not detected:
            raise DatasetError(
                f"{path}: expected boxes in the training movies with a score of {MIN_SCORE} or "
                "more, found none; correct datasets.<name>.detected_boxes"
            )
        train += detected
    boxes = []
    for rows, path in ((train, paths[2]), (val, paths[3])):
        excluded = {row.key_frame for row in _read_rows(path, EXCLUDED)}
        boxes += [
            _box(row, classes, options.first_second)
            for row in rows
            # Skip rows for timestamps without a person.
            if any(row.numbers[1:]) and row.key_frame not in excluded
        ]
    return boxes


def list_test_boxes(
    root: Path, options: AvaOptions, path: Path, min_score: float
) -> list[listing.ActionBox]:
    """List a detector's distinct boxes in the key frames that AVA's official script scores.

    The script scores every key frame that is not excluded. If the annotations also list key frames
    without a person, as the files of 2020 do, the script scores only the listed key frames.
    """
    paths = required_paths(root, options)
    annotated = [*_read_rows(paths[1], BOXES)]
    movies, key_frames = {row.video for row in annotated}, {row.key_frame for row in annotated}
    lists_empty_frames = any(len(row.numbers) == 1 for row in annotated)
    excluded = {row.key_frame for row in _read_rows(paths[3], EXCLUDED)}
    boxes = set()
    for row in read_detected(path, min_score):
        if row.video not in movies or row.numbers[0] < options.first_second:
            continue
        if row.key_frame in excluded or (lists_empty_frames and row.key_frame not in key_frames):
            continue
        boxes.add(_box(row, {}, options.first_second)._replace(action=listing.NO_ACTION))
    if not boxes:
        raise DatasetError(
            f"{path}: expected boxes in the movies of {paths[1].name} with a score of "
            f"{min_score:g} or more, found none; name the validation set's file, or lower "
            "evaluation.detection.min_box_score"
        )
    return sorted(boxes)


def last_timestamps(root: Path, options: AvaOptions) -> dict[str, float]:
    """Return the last annotated second by video id."""
    last: dict[str, float] = {}
    for path in required_paths(root, options)[:2]:
        for row in _read_rows(path, BOXES):
            last[row.video] = max(last.get(row.video, 0), row.numbers[0])
    return {video_id_of(f"{name}.mp4"): second for name, second in last.items()}


def read_label_map(path: Path) -> dict[int, str]:
    entries = _CLASS.findall(path.read_text(encoding="utf-8"))
    if not entries:
        raise DatasetError(f'{path}: expected entries such as item {{ name: "stand" id: 12 }}')
    return {int(number): name for name, number in entries}


class _Row(NamedTuple):
    location: str  # file and line, for messages
    video: str
    numbers: list[float]  # the cells after the video name; 0 for an empty cell

    @property
    def key_frame(self) -> tuple[str, float]:
        return self.video, self.numbers[0]


def read_detected(path: Path, min_score: float) -> Iterator[_Row]:
    """Yield detections of at least `min_score` as `BOXES` rows, with -1 as the person id."""
    for row in _read_rows(path, DETECTED):
        if len(row.numbers) == 1 or row.numbers[-1] < min_score:
            continue
        timestamp, *corners, action, _ = row.numbers
        if min(corners) < -MAX_OVERHANG or max(corners) > 1 + MAX_OVERHANG:
            raise DatasetError(
                f"{row.location}: expected corners between 0 and 1, found {corners}; divide "
                "pixels by the frame's width and height"
            )
        clipped = [min(max(corner, 0.0), 1.0) for corner in corners]
        # SlowFast gives the action -1 to a box that matches no annotated person.
        yield row._replace(numbers=[timestamp, *clipped, max(action, 0), -1])


def _read_rows(path: Path, columns: str) -> Iterator[_Row]:
    with path.open(newline="", encoding="utf-8-sig") as source:
        reader = csv.reader(source, strict=True)
        try:
            for video, *cells in filter(None, reader):
                if len(cells) not in (1, columns.count(",")):
                    raise ValueError(f"{1 + len(cells)} cells")
                numbers = [float(cell or 0) for cell in cells]
                if not math.isfinite(sum(numbers)):
                    raise ValueError(",".join(cells))
                yield _Row(f"{path} line {reader.line_num}", video, numbers)
        except UnicodeDecodeError as error:
            raise DatasetError(
                f"{path}: expected a CSV file of {columns}, found no UTF-8 text. Pickles, such as "
                "mmaction2's proposals, are not read; see AVA in docs/datasets.md"
            ) from error
        except (ValueError, csv.Error) as error:
            raise DatasetError(
                f"{path} line {reader.line_num}: expected {columns}, found {error}"
            ) from error


def _box(row: _Row, classes: Mapping[int, str], first_second: float) -> listing.ActionBox:
    timestamp, x1, y1, x2, y2, action, person = row.numbers
    if not (0 <= x1 <= x2 <= 1 and 0 <= y1 <= y2 <= 1):
        raise DatasetError(
            f"{row.location}: expected a box with 0 <= x1 <= x2 <= 1 and 0 <= y1 <= y2 <= 1, found "
            f"{x1}, {y1}, {x2}, {y2}"
        )
    if timestamp < first_second:
        raise DatasetError(
            f"{row.location}: timestamp {timestamp:g} is before the start of the video files "
            f"(first_second {first_second:g}); set datasets.<name>.first_second"
        )
    return listing.ActionBox(
        video_id_of(f"{row.video}.mp4"),
        int(timestamp),
        timestamp - first_second,
        *(x1, y1, x2, y2),
        classes.get(int(action), f"action {action:g}") if action else listing.NO_ACTION,
        action in classes,
        int(person),
    )


ADAPTER = listing.Adapter(
    list_videos,
    LAYOUT,
    ORIGIN,
    has_labels=False,
    required_paths=required_paths,
    list_boxes=list_boxes,
    frame_rates={30: "after the preparation of PySlowFast or mmaction2"},
)


def demo_video_path(part: str, number: int) -> Path:
    return Path(f"videos/{part}{number:03d}.avi")


def list_demo_videos(root: Path, options: AvaDemoOptions) -> listing.Listing:
    """List the videos of rule generate_action_demo, whether or not they exist yet."""
    counts = {"train": options.scenes.num_train, "val": options.scenes.num_test}
    videos = [
        Video(video_path.stem, video_path.as_posix(), None, None, {SPLIT: ROLE_OF_PART[part]})
        for part, count in counts.items()
        for video_path in (demo_video_path(part, number) for number in range(count))
    ]
    return listing.Listing(videos, [])


DEMO_ADAPTER = replace(
    ADAPTER,
    list_videos=list_demo_videos,
    layout="""\
{root}/annotations/ava_train_v2.2.csv ..., {root}/videos/...avi
  generated by rule generate_action_demo""",
    origin="Rule generate_action_demo creates these videos.",
    is_generated=True,
)

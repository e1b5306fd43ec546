"""Kinetics: one folder per class, or the official annotation files next to the videos.

If `root/annotations/train.csv` exists (columns label, youtube_id, time_start, time_end), it
provides the labels, and videos anywhere below `root` are named
`<youtube_id>_<start:06d>_<end:06d>.mp4` or `<youtube_id>.mp4`. Otherwise the videos are in
`root/{train,val}/<class>/`. The only split is `split1`, with val as its test set.

Kinetics-400, 600 and 700 share these columns but differ in file names: CVDF's Kinetics-600 has
train.txt and val.txt, and DeepMind's validation file is validate.csv.

mmaction2 has kinetics_train.csv, and the folders videos_train or rawframes_train. Its copy without
class folders has the labels in `kinetics400_train_list_videos.txt`: a file and a number per line.

Reference: Kay et al., "The Kinetics Human Action Video Dataset", arXiv 1705.06950.
"""

import re
from collections.abc import Collection, Mapping
from pathlib import Path, PurePosixPath

from pipelines.data import listing
from pipelines.data.manifest import video_id_of
from pipelines.io.csv_rows import CsvRow, read_table
from pipelines.io.errors import DatasetError
from pipelines.settings.datasets import KineticsOptions
from pipelines.video.video_files import choose_in_class_folder, paths_by_name

SPLIT = "split1"
ROLE_OF_PART = {"train": "train", "val": "test"}
# Accepted annotation file names. Errors for a missing file mention the first.
FILES_OF_PART = {
    "train": ("train.csv", "train.txt", "kinetics_train.csv"),
    "val": ("val.csv", "val.txt", "validate.csv", "kinetics_val.csv"),
}
PART_OF_FOLDER = {
    f"{prefix}{part}": part for prefix in ("", "videos_", "rawframes_") for part in ROLE_OF_PART
}
COLUMNS = ("label", "youtube_id", "time_start", "time_end")

LAYOUT = """\
{root}/
  train/abseiling/0347ZoDXyP0_000095_000105.mp4 ...
  val/abseiling/3E7Jib8Yq5M_000118_000128.mp4 ...   (or videos_train/, rawframes_train/ ...)
or, with annotations/train.csv and annotations/val.csv (for Kinetics-600 .txt; val or validate;
columns label, youtube_id, time_start, time_end), the videos anywhere below {root}"""
ORIGIN = (
    "Kinetics-400, 600 and 700 are available from the mirror of the Common Visual Data "
    "Foundation (CVDF), and the annotations also from DeepMind. Without Kinetics, set another "
    "source in config.yaml, for example UCF101 itself: targets.<target>.source: [ucf101], or "
    "[kinetics400_part] for a small part of Kinetics-400"
)

# A clip is named by its 11-character YouTube id and its start and end in seconds.
_CLIP_NAME = re.compile(r"(?P<youtube_id>.{11})_\d{6}_\d{6}")


def required_paths(root: Path, options: KineticsOptions) -> list[Path]:
    """Return the annotation files, or the training folder if there are none."""
    tables = _annotation_files(root)
    if not any(path.is_file() for path in tables.values()):
        folders = [root / name for name, part in PART_OF_FOLDER.items() if part == "train"]
        return [next(filter(Path.is_dir, folders), folders[0])]
    return [path for part, path in tables.items() if part == "train" or path.is_file()]


def _annotation_files(root: Path) -> dict[str, Path]:
    """Return the train and val annotation files, or their default paths if they are missing."""
    tables = {}
    for part, names in FILES_OF_PART.items():
        usual = listing.first_present(*(root / "annotations" / name for name in names))
        # CVDF has two lists of Kinetics-600's training videos, and calls train.csv incomplete.
        complete = root / "annotations" / f"{part}.txt"
        tables[part] = complete if complete.is_file() else usual
    return tables


def list_videos(root: Path, options: KineticsOptions) -> listing.Listing:
    annotations = {part: path for part, path in _annotation_files(root).items() if path.is_file()}
    files, problems = listing.nameable_files(root, report_broken_links=not annotations)
    if not annotations:
        numbers = _class_numbers(root)
        # Use mmaction2's folders only if train/ is absent, since they may be resized copies of it.
        folders = ROLE_OF_PART if (root / "train").is_dir() else PART_OF_FOLDER
        entries = [_in_folder(path, numbers) for path in files if path.split("/", 1)[0] in folders]
        return listing.merge_entries(entries, problems, files)
    paths = paths_by_name(files, has_extension=False)
    tables = {part: read_table(path, COLUMNS) for part, path in annotations.items()}
    classes = {row.values["label"] for table in tables.values() for row in table.rows}
    entries = [
        _of_row(part, annotations[part], row, classes, paths)
        for part, table in tables.items()
        for row in table.rows
    ]
    return listing.merge_entries(entries, problems, files)


def _of_row(
    part: str, path: Path, row: CsvRow, classes: Collection[str], paths: Mapping[str, list[str]]
) -> listing.Entry:
    label, youtube_id = row.values["label"], row.values["youtube_id"]
    try:
        times = [int(float(row.values[name])) for name in ("time_start", "time_end")]
    except ValueError as error:
        raise DatasetError(
            f"{path} line {row.line}: expected times in seconds in time_start and time_end, "
            f"found {row.values['time_start']!r} and {row.values['time_end']!r}"
        ) from error
    clip = f"{youtube_id}_{times[0]:06d}_{times[1]:06d}"
    candidates = paths[clip] or paths[youtube_id]
    # CVDF provides replacements for corrupted videos in a separate folder.
    replacements = [file for file in candidates if file.startswith("replacement")] or [
        file for file in candidates if file.startswith(f"{part}/")
    ]
    file, fault = choose_in_class_folder(replacements or candidates, label, classes)
    video_id = video_id_of(clip if file is None else PurePosixPath(file).name)
    roles = {SPLIT: ROLE_OF_PART[part]}
    return listing.Entry(video_id, file, label or None, youtube_id, roles, f"{clip}.mp4", fault)


def _class_numbers(root: Path) -> dict[str, str]:
    """Read mmaction2's lists of videos: the class number by file name."""
    return {
        " ".join(words[:-1]): words[-1]
        for path in sorted(root.glob("kinetics*_list_videos.txt"))
        for _, words in listing.read_lines(path)
    }


def _in_folder(path: str, class_numbers: Mapping[str, str]) -> listing.Entry:
    top, *folders, name = path.split("/")
    part, parsed = PART_OF_FOLDER[top], _CLIP_NAME.match(name)
    label = folders[0] if folders else class_numbers.get(name)
    fault = None if label and len(folders) < 2 else f"expected {top}/<class>/<file>, found {path}"
    group = parsed["youtube_id"] if parsed is not None else None
    return listing.Entry(
        video_id_of(path), path, label, group, {SPLIT: ROLE_OF_PART[part]}, path, fault
    )


ADAPTER = listing.Adapter(
    list_videos, LAYOUT, ORIGIN, has_labels=True, required_paths=required_paths
)

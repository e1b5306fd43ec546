"""Kinetics: the official annotation tables next to the videos, or one folder per class.

The tables have the columns label, youtube_id, time_start and time_end, and their videos are named
`<youtube_id>_<start:06d>_<end:06d>` or `<youtube_id>`. Kinetics-400, 600 and 700 differ only in the
tables' names. The only split is `split1`, with val as its test set.

Without tables, folders such as `train`, `videos_train` or `compress/train_256` give the part, and
their subfolders the class. Without subfolders, the lists of mmaction2 or PySlowFast give a class
number: each line has a path first and the number last.

Reference: Kay et al., "The Kinetics Human Action Video Dataset", arXiv 1705.06950.
"""

import re
from collections import Counter, defaultdict
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from functools import cache, partial
from pathlib import Path
from typing import NamedTuple

from pipelines.io.csv_rows import CsvRow, beginning_of, read_table
from pipelines.io.errors import DatasetError, listed
from pipelines.settings.datasets import KineticsOptions, kinetics_part
from pipelines.video.datasets import listing
from pipelines.video.datasets.dataset_files import DatasetFiles, fits, one_of, video_stem
from pipelines.video.datasets.manifest import video_id_of
from pipelines.video.datasets.spellings import Spellings, plain_spelling

SPLIT = "split1"
ROLE_OF_PART = {"train": "train", "val": "test"}
# Names of the tables in annotations/, in order of preference. For Kinetics-600, the CVDF mirror has
# train.txt and a train.csv that it calls incomplete. mmaction2 uses the names kinetics_*.csv.
TABLES_OF_PART = {
    "train": ("train.txt", "train.csv", "kinetics_train.csv"),
    "val": ("val.txt", "val.csv", "validate.csv", "kinetics_val.csv"),
}
COLUMNS = ("label", "youtube_id", "time_start", "time_end")
# Prefixes of the official folders train and val, and of mmaction2's.
PREFIXES = ("", "videos_", "rawframes_")

LAYOUT = """\
{root}/
  train/abseiling/0347ZoDXyP0_000095_000105.mp4 ...
  val/abseiling/3E7Jib8Yq5M_000118_000128.mp4 ...   (or train_256/, videos_train/ ...)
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
# A line of a list: a path, optionally a number of frames, and a class number.
_LINE = re.compile(r"(?P<path>.+?)(?:[ ,]+\d+)?[ ,]+(?P<number>\d+)")


class _Listed(NamedTuple):
    part: str
    number: str
    location: str  # file and line, for messages
    path: str


class _Clip(NamedTuple):
    """The key by which copies of a clip in different folders are recognised."""

    part: str
    plain_label: str
    name: str


def list_videos(root: Path, options: KineticsOptions) -> listing.Listing:
    files, texts = DatasetFiles(root, options.prefer), _text_files(root)
    tables = {part: _table(root, part, texts) for part in ROLE_OF_PART} if _has_usual(root) else {}
    if not tables:
        has_classes = _has_class_folders(files)
        lines = _read_lists(root, [path for path in texts if not _is_table(path)], has_classes)
        by_file = _match_lines(lines, files)
        entries = _from_folders(files, {} if has_classes else by_file, bool(options.prefer))
        has_labels = any(entry.label for entry in entries)
        tables = {} if has_labels else {part: _table(root, part, texts) for part in ROLE_OF_PART}
        if not any(tables.values()):
            if not entries:
                raise DatasetError(_why_no_videos(root, files))
            return _merge_with_lists(files, entries, lines, by_file)
    if not tables["train"]:
        raise DatasetError(
            f"expected the table of training videos beside {tables['val']}, such as train.csv with "
            f"the columns {', '.join(COLUMNS)}; found none"
        )
    rows = [
        (part, row, _clip_name(path, row))
        for part, path in tables.items()
        if path
        for row in read_table(path, COLUMNS).rows
    ]
    files.expect(
        (name for _, row, clip in rows for name in (clip, row.values["youtube_id"])),
        (row.values["label"] for _, row, _ in rows),
    )
    return files.merge([_from_row(*row, files) for row in rows])


def describe_unlisted(dataset: listing.Listing) -> str:
    """Describe the videos that no table lists, ignoring duplicates and CVDF's replacement files."""
    unlisted = [problem.video_id for problem in dataset.problems if problem.kind == "unlisted"]
    annotated = [*dataset.videos, *dataset.omitted] if unlisted else []
    youtube_ids = {video_stem(video.path or video.video_id)[:11] for video in annotated}
    unused = {
        youtube_id: video_id
        for video_id in unlisted
        if (youtube_id := video_stem(video_id)[:11]) not in youtube_ids
        and "/replacement" not in video_id
    }
    if not unused:
        return ""
    counts = Counter(_folders(video_id)[0] or "other folders" for video_id in unused.values())
    by_folder = [f"{count:,} in {folder}" for folder, count in sorted(counts.items())]
    return (
        f"{len(unused):,} videos are in no table of training or validation videos, and are not "
        f"used: {listed(by_folder, 5)}. The tables may be incomplete, or of another version"
    )


def _text_files(root: Path) -> list[Path]:
    """Return the annotation files named after train or val, in `root` and its subfolders."""
    folders = [root, *root.glob("[!.]*/"), *root.glob("annotations/[!.]*/")]
    return sorted(
        path
        for folder in folders
        if folder == root or not kinetics_part(folder.name)  # Skip the huge video folders.
        for path in folder.glob("[!.]*.[ct][sx][vt]")
        if kinetics_part(path.name) in ROLE_OF_PART and path.is_file()
    )


def _is_table(path: Path) -> bool:
    """Return whether a file has the official header. PySlowFast's train.csv has none."""
    return path.is_file() and "youtube_id" in beginning_of(path)[:1024]


def _has_usual(root: Path) -> bool:
    names = [name for names in TABLES_OF_PART.values() for name in names]
    return any(_is_table(root / "annotations" / name) for name in names)


def _table(root: Path, part: str, texts: Sequence[Path]) -> Path | None:
    """Return the official train or val table, preferring the usual names, then annotations/."""
    usual = (root / "annotations" / name for name in TABLES_OF_PART[part])
    if table := next(filter(_is_table, usual), None):
        return table
    tables = [path for path in texts if kinetics_part(path.name) == part and _is_table(path)]
    tables = [path for path in tables if path.parent == root / "annotations"] or tables
    return one_of(tables) if tables else None


def _clip_name(path: Path, row: CsvRow) -> str:
    try:
        start, end = (int(float(row.values[name])) for name in ("time_start", "time_end"))
    except (ValueError, OverflowError) as error:
        raise DatasetError(
            f"{path} line {row.line}: expected times in seconds in time_start and time_end, "
            f"found {row.values['time_start']!r} and {row.values['time_end']!r}"
        ) from error
    return f"{row.values['youtube_id']}_{start:06d}_{end:06d}"


def _from_row(part: str, row: CsvRow, clip: str, files: DatasetFiles) -> listing.Entry:
    label, youtube_id = row.values["label"], row.values["youtube_id"]
    # CVDF provides replacements for corrupted videos in a separate folder.
    usual = "replacement*", "*/replacement*", part
    file, fault = files.find([clip, youtube_id], label, usual=usual)
    video_id = video_id_of(clip if file is None else file.rpartition("/")[2])
    roles = {SPLIT: ROLE_OF_PART[part]}
    return listing.Entry(video_id, file, label or None, youtube_id, roles, f"{clip}.mp4", fault)


def _has_class_folders(files: DatasetFiles) -> bool:
    below_parts = [classes for top, classes in map(_folders, files.paths) if top]
    return bool(below_parts) and all(below_parts)


def _read_lists(root: Path, paths: Sequence[Path], has_classes: bool) -> Mapping[str, _Listed]:
    """Read video lists by video name. Their class numbers must agree unless `has_classes`."""
    lines: dict[str, _Listed] = {}
    for path in [path for path in paths if path.match("kinetics*_list_videos.txt")] or paths:
        for location, words in listing.read_lines(path):
            if not (line := _LINE.fullmatch(" ".join(words).replace("\\", "/"))):
                break
            new = _Listed(kinetics_part(path.name), line["number"], location, line["path"])
            old = lines.setdefault(video_stem(line["path"]), new)
            is_of_other_list = not old.location.startswith(f"{path} ")
            if old.number != new.number and is_of_other_list and not has_classes:
                raise DatasetError(
                    f"expected one class for {line['path']}, found {old.number} in {old.location} "
                    f"and {new.number} in {location}; move one of the lists out of {root}"
                )
    return lines


def _match_lines(lines: Mapping[str, _Listed], files: DatasetFiles) -> Mapping[str, _Listed]:
    """Map each file's path to the line of the video lists that names it."""
    names = Spellings(lines)
    matches = {path: names.find(video_stem(path)) for path in files.paths if lines}
    return {path: lines[match[0]] for path, match in matches.items() if len(match) == 1}


def _merge_with_lists(
    files: DatasetFiles,
    entries: Sequence[listing.Entry],
    lines: Mapping[str, _Listed],
    by_file: Mapping[str, _Listed],
) -> listing.Listing:
    """Build the listing of a Kinetics copy that lacks the official tables.

    Videos that its mmaction2 or PySlowFast lists name, but that have no file, are reported.
    """
    if not by_file:  # There are no video lists, or they name none of these files.
        merged = files.merge(entries, report_broken_links=True)
        remark = (
            f"found {len(merged.videos):,} videos. Without tables or lists, missing ones can't be "
            "detected, so check that number"
        )
        return replace(merged, remark="\n  ".join(filter(None, [merged.remark, remark])))
    labels = {
        by_file[entry.expected]: entry.label for entry in entries if entry.expected in by_file
    }
    label_of_number = {line.number: label for line, label in labels.items()}
    has_classes = _has_class_folders(files)
    # Two lists may name one video as ID and as ID_START_END.
    seen = {_youtube_id(entry.expected) for entry in entries}
    missing = []
    for line in lines.values():
        if line in labels or _youtube_id(line.path) in seen:
            continue
        seen.add(_youtube_id(line.path))
        folder = Path(line.path).parent.name if has_classes else ""
        label = label_of_number.get(line.number) or folder or line.number
        video_id, roles = f"{line.part}/{video_stem(line.path)}", {SPLIT: ROLE_OF_PART[line.part]}
        missing.append(listing.Entry(video_id, None, label, None, roles, line.path))
    present = {entry.label for entry in entries}
    absent = {entry.label for entry in missing if entry.label and entry.label not in present}
    return replace(files.merge([*entries, *missing]), uncounted_classes=sorted(absent))


def _youtube_id(path: str) -> str:
    parsed = _CLIP_NAME.match(name := video_stem(path))
    return parsed["youtube_id"] if parsed else name


def _folders(path: str) -> tuple[str, Sequence[str]]:
    """Return a file's train or val folder ("" if there is none), and the folders below it."""
    return _split_folders(path.rpartition("/")[0])


@cache
def _split_folders(folder: str) -> tuple[str, Sequence[str]]:
    names = folder.split("/")
    depth = next((index + 1 for index, name in enumerate(names) if kinetics_part(name)), 0)
    # An archive that is unpacked into a folder of its own name gives train/train/.
    if 0 < depth < len(names) and names[depth] == names[depth - 1]:
        depth += 1
    return "/".join(names[:depth]), names[depth:]


def _from_folders(
    files: DatasetFiles, lists: Mapping[str, _Listed], has_preference: bool
) -> list[listing.Entry]:
    tops = {_folders(path)[0] for path in files.paths}
    part_of = {top: kinetics_part(top.rpartition("/")[2]) for top in tops}
    # Other folders beside the official ones hold resized copies.
    prefixes = PREFIXES[:1] if "train" in tops else PREFIXES
    usual = tops & {f"{prefix}{part}" for prefix in prefixes for part in ROLE_OF_PART}
    spellings: dict[str, str] = {}
    entries = []
    for clip, by_top in _group_copies(files.paths, lists, part_of).items():
        firsts = {same[0].expected: top for top, same in by_top.items()}
        top = firsts[files.choose([*firsts], [partial(fits, name) for name in sorted(usual)])]
        if top in usual or has_preference or clip.part not in map(part_of.get, usual):
            # Use one spelling per class, even if train and val differ.
            label = spellings.setdefault(clip.plain_label, by_top[top][0].label or "") or None
            entries += [entry._replace(label=label) for entry in by_top[top]]
    return entries


def _group_copies(
    paths: Iterable[str], lists: Mapping[str, _Listed], part_of: Mapping[str, str]
) -> dict[_Clip, dict[str, list[listing.Entry]]]:
    """Group the files by clip, and then by top folder, such as train or train_256."""
    plain = cache(plain_spelling)
    copies: dict[_Clip, dict[str, list[listing.Entry]]] = defaultdict(dict)
    for path in paths:
        (top, below), line = _folders(path), lists.get(path)
        part, label = part_of[top], below[0] if top and below else line and line.number
        if line and part_of.keys() == {""}:
            part, below = line.part, []
        if part not in ROLE_OF_PART:
            continue
        is_valid = label and len(below) < 2
        fault = None if is_valid else f"expected {top}/<class>/<file>, found {path}"
        parsed = _CLIP_NAME.match(path.rpartition("/")[2])
        group, roles = parsed and parsed["youtube_id"], {SPLIT: ROLE_OF_PART[part]}
        entry = listing.Entry(video_id_of(path), path, label, group, roles, path, fault)
        clip = _Clip(part, plain(label or ""), group or video_stem(path))
        copies[clip].setdefault(top, []).append(entry)
    return copies


def _why_no_videos(root: Path, files: DatasetFiles) -> str:
    folders = sorted({path.partition("/")[0] for path in files.paths})
    return (
        f"expected Kinetics in {root}, found neither its tables nor a folder named after train or "
        f"val, only {listed(folders, 5)}. Expected layout:\n{LAYOUT.format(root=root)}"
    )


ADAPTER = listing.Adapter(
    list_videos,
    LAYOUT,
    ORIGIN,
    has_labels=True,
    frame_rates={30: "for most videos, unless they were resampled"},
    clip_seconds=10,
)

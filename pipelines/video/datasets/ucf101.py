"""UCF101: the official split files and the videos, in any of the usual folder layouts.

The label is the class named in the lists; the recording group is the `gXX` of
`v_Class_gXX_cYY.avi`.

Reference: Soomro, Zamir and Shah, "UCF101: A Dataset of 101 Human Actions Classes From Videos
in The Wild", CRCV-TR-12-01, 2012.
"""

import re
from collections import defaultdict
from collections.abc import Mapping, Sequence
from pathlib import Path

from pipelines.io.errors import DatasetError
from pipelines.settings.datasets import Ucf101Options
from pipelines.video.datasets import listing
from pipelines.video.datasets.dataset_files import DatasetFiles, find_annotations, video_stem
from pipelines.video.datasets.manifest import video_id_of
from pipelines.video.datasets.spellings import plain_spelling

SPLITS = ("split1", "split2", "split3")
LISTS = ("ucfTrainTestlist", "annotations")  # folder of the split files: official, mmaction2

LAYOUT = """\
{root}/
  ucfTrainTestlist/classInd.txt, trainlist01.txt .. testlist03.txt   (or in another subfolder)
  UCF-101/ApplyEyeMakeup/v_ApplyEyeMakeup_g01_c01.avi ...   (or videos/, or flat)
    or frames: rawframes/ApplyEyeMakeup/v_ApplyEyeMakeup_g01_c01/img_00001.jpg ..."""
ORIGIN = (
    "The videos and split files are available from the UCF101 page of the Center for Research in "
    "Computer Vision (CRCV) of the University of Central Florida."
)

_FILE_NAME = re.compile(r"v_(?P<name>[^_]+)_(?P<group>g\d+)_c\d+")


def official_group(path: str) -> str:
    """Return the recording that a file's official name gives, such as Archery_g01, or ""."""
    match = _FILE_NAME.match(path.rpartition("/")[2])
    return f"{match['name']}_{match['group']}" if match else ""


def required_paths(root: Path, options: Ucf101Options) -> list[Path]:
    lists = [f"{role}list0{number}.txt" for role in ("train", "test") for number in (1, 2, 3)]
    folder = find_annotations(root, "classInd.txt", LISTS)
    return [folder / name for name in ("classInd.txt", *lists)]


def list_videos(root: Path, options: Ucf101Options) -> listing.Listing:
    classes, lists = {}, required_paths(root, options)[0].parent
    for location, words in listing.read_lines(lists / "classInd.txt"):
        if len(words) != 2:
            raise DatasetError(f"{location}: expected 'number class', found {' '.join(words)!r}")
        classes[words[0]] = words[1]
    lines = [
        (location, [name.replace("\\", "/"), *numbers], {split: role})
        for number, split in enumerate(SPLITS, start=1)
        for role in ("train", "test")
        for location, (name, *numbers) in listing.read_lines(lists / f"{role}list0{number}.txt")
    ]
    if options.videos_per_class:
        names = _spaced_names(lines, options.videos_per_class)
        lines = [line for line in lines if line[1][0] in names]
    files = DatasetFiles(root, options.prefer)
    files.expect((video_stem(words[0]) for _, words, _ in lines), classes.values())
    return files.merge([_entry(*line, files, classes) for line in lines])


def _spaced_names(lines: Sequence[tuple[str, list[str], dict[str, str]]], count: int) -> set[str]:
    """Select up to `count` videos for each class and role of the first split."""
    groups = defaultdict(list)
    for _, (name, *_), roles in lines:
        if role := roles.get(SPLITS[0]):
            groups[name.partition("/")[0], role].append(name)
    return {names[len(names) * n // count] for names in groups.values() for n in range(count)}


def _entry(
    location: str,
    words: Sequence[str],
    roles: Mapping[str, str],
    files: DatasetFiles,
    classes: Mapping[str, str],
) -> listing.Entry:
    listed, *numbers = words
    if listed.count("/") != 1 or len(numbers) > 1:
        raise DatasetError(
            f"{location}: expected 'Class/v_Class_gXX_cYY.avi', found {' '.join(words)!r}"
        )
    label, name = listed.split("/")
    claimed = [classes.get(number, number) for number in numbers]
    parsed = _FILE_NAME.match(name)
    path, fault = files.find([video_stem(name)], label, Path(name).suffix)
    if claimed not in ([], [label]):
        fault = f"listed as {label} but with the class number of {claimed[0]}"
    # Ignore case: the class HandstandPushups has files named v_HandStandPushups.
    elif parsed is not None and plain_spelling(parsed["name"]) != plain_spelling(label):
        fault = f"listed as {label} but the file is called {name}"
    group = parsed["group"] if parsed is not None else None
    return listing.Entry(video_id_of(listed), path, label, group, roles, listed, fault)


ADAPTER = listing.Adapter(
    list_videos,
    LAYOUT,
    ORIGIN,
    has_labels=True,
    splits=SPLITS,
    required_paths=required_paths,
    has_groups_by_class=True,
)

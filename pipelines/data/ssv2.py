"""Something-Something v2: the official JSON files and the WebM videos.

The label file maps each template, without brackets, to its class number. The train and validation
files list an `id` and a `template` ("Moving [something] up") per video. The only split is `split1`,
with validation as its test set, because the official test set has no public labels.

Reference: Goyal et al., "The 'something something' video database", ICCV 2017; version 2, 2018.
"""

import re
from collections.abc import Collection
from pathlib import Path
from typing import Any, TypeVar

import msgspec

from pipelines.data import listing
from pipelines.data.manifest import video_id_of
from pipelines.io.errors import DatasetError
from pipelines.settings.datasets import Ssv2Options
from pipelines.video.video_files import paths_by_name

Content = TypeVar("Content")

SPLIT = "split1"
FOLDERS = ("labels", "annotations", "")
# File names in the 2022 release (Qualcomm) and the 2018 release (20BN).
NAMES = {
    "labels": ("labels.json", "something-something-v2-labels.json"),
    "train": ("train.json", "something-something-v2-train.json"),
    "validation": ("validation.json", "something-something-v2-validation.json"),
}

LAYOUT = """\
{root}/
  labels/labels.json, labels/train.json, labels/validation.json
    (or something-something-v2-labels.json ..., also in annotations/ or beside the videos)
  20bn-something-something-v2/78687.webm ...   (anywhere below {root})"""
ORIGIN = (
    "Something-Something v2 is available from Qualcomm's developer pages after registration: "
    "concatenate the parts of the archive, unpack it, and add the label files."
)


def required_paths(root: Path, options: Ssv2Options) -> list[Path]:
    """Return the label, train and validation files, or their default paths if missing."""
    return [
        listing.first_present(*(root / folder / name for name in names for folder in FOLDERS))
        for names in NAMES.values()
    ]


class _Record(msgspec.Struct):
    id: str | int
    template: str


def list_videos(root: Path, options: Ssv2Options) -> listing.Listing:
    labels, *parts = required_paths(root, options)
    files, problems = listing.nameable_files(root)
    paths = paths_by_name(files, has_extension=False)
    classes = _read(labels, dict[str, Any])
    entries = [
        _entry(path, record, classes, paths[str(record.id)], role)
        for path, role in zip(parts, ("train", "test"), strict=True)
        for record in _read(path, list[_Record])
    ]
    return listing.merge_entries(entries, problems, files)


def _read(path: Path, kind: type[Content]) -> Content:
    try:
        return msgspec.json.decode(path.read_bytes(), type=kind)
    except (UnicodeDecodeError, msgspec.DecodeError) as error:
        raise DatasetError(f"{path}: expected labels of the dataset, found {error}") from error


def _entry(
    path: Path, record: _Record, classes: Collection[str], files: list[str], role: str
) -> listing.Entry:
    # The label file writes templates without brackets.
    name, label = str(record.id), re.sub(r"[\[\]]", "", record.template)
    if label not in classes:
        raise DatasetError(
            f"{path}: video {name} has the template {record.template!r}, which is no class of "
            "the label file; take all files from one release"
        )
    expected, file = f"{name}.webm", files[0] if files else None
    return listing.Entry(video_id_of(expected), file, label, None, {SPLIT: role}, expected)


ADAPTER = listing.Adapter(
    list_videos, LAYOUT, ORIGIN, has_labels=True, required_paths=required_paths
)

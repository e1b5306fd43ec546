"""Something-Something v2: the official JSON files and the WebM videos.

The label file maps each template, without brackets, to its class number. The train and validation
files list an `id` and a `template` ("Moving [something] up") per video. The only split is `split1`,
with validation as its test set, because the official test set has no public labels.

Reference: Goyal et al., "The 'something something' video database", ICCV 2017; version 2, 2018.
"""

import re
from pathlib import Path
from typing import Any

import msgspec

from pipelines.io.errors import DatasetError
from pipelines.settings.datasets import Ssv2Options
from pipelines.video.datasets import listing
from pipelines.video.datasets.dataset_files import DatasetFiles, find_annotations
from pipelines.video.datasets.manifest import video_id_of
from pipelines.video.datasets.spellings import Spellings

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
    (or something-something-v2-labels.json ..., also in another folder)
  20bn-something-something-v2/78687.webm ...   (anywhere below {root})"""
ORIGIN = (
    "Something-Something v2 is available from Qualcomm's developer pages after registration: "
    "concatenate the parts of the archive, unpack it, and add the label files."
)


def required_paths(root: Path, options: Ssv2Options) -> list[Path]:
    """Return the label, train and validation files, or their default paths if missing."""
    folders = [root / name for name in FOLDERS]
    folders.append(find_annotations(root, "*labels.json", FOLDERS))
    return [
        listing.first_present(*(folder / name for name in names for folder in folders))
        for names in NAMES.values()
    ]


class _Record(msgspec.Struct):
    id: str | int
    template: str


def list_videos(root: Path, options: Ssv2Options) -> listing.Listing:
    labels, *parts = required_paths(root, options)
    classes = Spellings(_read(labels, dict[str, Any]))
    records = [
        (path, record, role)
        for path, role in zip(parts, ("train", "test"), strict=True)
        for record in _read(path, list[_Record])
    ]
    files = DatasetFiles(root, options.prefer)
    files.expect(str(record.id) for _, record, _ in records)
    return files.merge([_entry(*record, classes, files) for record in records])


def _read[Content](path: Path, kind: type[Content]) -> Content:
    try:
        return msgspec.json.decode(path.read_bytes(), type=kind)
    except (UnicodeDecodeError, msgspec.DecodeError) as error:
        raise DatasetError(f"{path}: expected labels of the dataset, found {error}") from error


def _entry(
    path: Path, record: _Record, role: str, classes: Spellings, files: DatasetFiles
) -> listing.Entry:
    # The label file writes templates without brackets.
    name, labels = str(record.id), classes.find(re.sub(r"[\[\]]", "", record.template))
    if len(labels) != 1:
        raise DatasetError(
            f"{path}: video {name} has the template {record.template!r}, which is no class of "
            "the label file; take all files from one release"
        )
    expected, file = f"{name}.webm", files.find([name])[0]
    return listing.Entry(video_id_of(expected), file, labels[0], None, {SPLIT: role}, expected)


ADAPTER = listing.Adapter(
    list_videos,
    LAYOUT,
    ORIGIN,
    has_labels=True,
    required_paths=required_paths,
    frame_rates={12: "if all frames were extracted", 30: "after PySlowFast's preparation"},
)

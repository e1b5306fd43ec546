"""Where the public datasets are published, and the command that downloads each.

UCF101: URLs, sizes and SHA-256 from TensorFlow Datasets (url_checksums/ucf101.txt). Its videos are
the ZIP archive of the THUMOS challenge, so they need no RAR program.
HMDB51: the Serre Lab's Hugging Face dataset. Public download scripts record the same SHA-256 for it
as for the lab's former server.
Kinetics: URLs from github.com/cvdfoundation/kinetics-dataset, which publishes no checksums.
"""

import glob
import os
from pathlib import Path
from typing import NamedTuple

from pipelines.io.system import command_line

# Subfolder of a dataset with partial downloads and a record of each unpacked archive.
STATE = ".downloads"
# Marker files in the `STATE` folder. `UNFINISHED` holds the command that resumes the download.
UNFINISHED, FINISHED = "unfinished", "finished"


class RemoteFile(NamedTuple):
    url: str
    folder: str = ""  # Where the file is unpacked or saved, relative to the dataset's root.
    checksum: str = ""  # "sha256:..." or "md5:..."; "" if none is published.
    size_bytes: int | None = None
    has_videos: bool = True  # False for annotations


class Source(NamedTuple):
    """A dataset that `motion download` supports, named like the built-in dataset."""

    adapter: str
    root: str
    page: str  # publisher's URL, with the terms of use
    files: tuple[RemoteFile, ...] = ()
    archive_lists: tuple[RemoteFile, ...] = ()  # Text files with one archive URL per line.
    is_part: bool = False  # True for a subset made of the dataset's first few archives.
    mirrors: str = ""  # Other sources of the dataset, for error messages.


_HMDB51_PAGE = "https://huggingface.co/datasets/Serrelab/hmdb51"
_HMDB51 = f"{_HMDB51_PAGE}/resolve/1f1e6df3fccdfe34a230e60c00a799b82905b35f"
_CVDF = "https://s3.amazonaws.com/kinetics"
_CVDF_PAGE = "https://github.com/cvdfoundation/kinetics-dataset"


def _archives(size: int, part: str, folder: str) -> RemoteFile:
    return RemoteFile(f"{_CVDF}/{size}/{part}/k{size}_{part}_path.txt", folder)


def _annotations(size: int, *parts: str) -> tuple[RemoteFile, ...]:
    suffix = "txt" if size == 600 else "csv"
    urls = (f"{_CVDF}/{size}/annotations/{part}.{suffix}" for part in parts)
    return tuple(RemoteFile(url, "annotations", has_videos=False) for url in urls)


_REPLACEMENTS = RemoteFile(f"{_CVDF}/400/replacement_for_corrupted_k400.tgz", "replacement")


SOURCES = {
    "ucf101": Source(
        "ucf101",
        "data/ucf101",
        "https://www.crcv.ucf.edu/data/UCF101.php",
        (
            RemoteFile(
                "https://www.crcv.ucf.edu/data/UCF101/UCF101TrainTestSplits-RecognitionTask.zip",
                checksum="sha256:5c0d1a53b8ed364a2ac830a73f405e51bece7d98ce1254fd19ed4a36b224bd27",
                size_bytes=113943,
                has_videos=False,
            ),
            RemoteFile(
                "https://storage.googleapis.com/thumos14_files/UCF101_videos.zip",
                checksum="sha256:dabf56f573cd19c79e096563529fec8126a2a34e18e10c72eb621dd687532b0d",
                size_bytes=6960400115,
            ),
        ),
        mirrors="https://www.crcv.ucf.edu/data/UCF101.php has the videos as UCF101.rar",
    ),
    "hmdb51": Source(
        "hmdb51",
        "data/hmdb51",
        _HMDB51_PAGE,
        (
            RemoteFile(
                f"{_HMDB51}/test_train_splits.rar",
                checksum="sha256:229c94f845720d01eb3946d39f39292ea962d50a18136484aa47c1eba251d2b7",
                has_videos=False,
            ),
            RemoteFile(
                f"{_HMDB51}/hmdb51_org.rar",
                "videos",
                checksum="sha256:9e714a0d8b76104d76e932764a7ca636f929fff66279cda3f2e326fa912a328e",
            ),
        ),
        mirrors="Third parties have copies: the videos are hmdb51.zip of the Hugging Face dataset "
        "jili5044/hmdb51, and the split files are in the GitHub repository "
        "yjxiong/temporal-segment-networks",
    ),
    "kinetics400": Source(
        "kinetics",
        "data/kinetics400",
        _CVDF_PAGE,
        (*_annotations(400, "train", "val"), _REPLACEMENTS),
        (_archives(400, "train", "train"), _archives(400, "val", "val")),
    ),
    "kinetics400_val": Source(
        "folder", "data/kinetics400/val", _CVDF_PAGE, archive_lists=(_archives(400, "val", ""),)
    ),
    "kinetics400_part": Source(
        "kinetics",
        "data/kinetics400_part",
        _CVDF_PAGE,
        # The full training table, later filtered to the downloaded videos as annotations/train.csv.
        (_annotations(400, "train")[0]._replace(folder="annotations/complete"), _REPLACEMENTS),
        (_archives(400, "train", "train"),),
        is_part=True,
    ),
    "kinetics600": Source(
        "kinetics",
        "data/kinetics600",
        _CVDF_PAGE,
        _annotations(600, "train", "val"),
        (_archives(600, "train", "train"), _archives(600, "val", "val")),
    ),
}


def download_command(dataset: str, adapter: str, root: Path) -> str:
    """Return the command that downloads a dataset of the configuration; "" if there is none."""
    # The ucf101 and hmdb51 adapters identify the dataset, whatever its name in the configuration.
    name = adapter if adapter in ("ucf101", "hmdb51") else dataset
    if name not in SOURCES or SOURCES[name].adapter != adapter:
        return ""
    is_default = root.absolute() == Path(SOURCES[name].root).absolute()
    return command_line(
        ["motion", "download", name, *([] if is_default else ["--root", str(root)])]
    )


def unfinished_marker(root: Path) -> Path | None:
    """Return the marker of an unfinished download into `root`, a subfolder or a folder above.

    kinetics400_val is a subfolder of kinetics400, and either may be downloaded first.
    """
    # os.path.isfile doesn't raise for an inaccessible folder, which the caller reports instead.
    for start in dict.fromkeys([root.absolute(), Path(os.path.realpath(root))]):
        for folder in (start, *start.parents):
            if os.path.isfile(marker := folder / STATE / UNFINISHED):  # noqa: PTH113
                return marker
            if os.path.isfile(folder / STATE / FINISHED):  # noqa: PTH113
                break
    below = glob.glob(f"*/{STATE}/{UNFINISHED}", root_dir=root)  # noqa: PTH207
    return root / below[0] if below else None

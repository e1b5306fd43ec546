"""The `images` dataset adapter: still images in one folder per class, such as ImageNet.

ImageNet's class folders are named by WordNet synset (n and 8 digits) and are found at any depth. If
there are any, images outside them and the validation and test sets are ignored.

Each image is a one-frame video with the role `train` in the only split, `all`. `images_per_class`
samples a subset (ImageNet-S5 to S30 of MoSI, Huang et al. 2021, Table 4).
"""

import re
import zlib
from collections import defaultdict
from collections.abc import Sequence
from pathlib import Path

import numpy as np

from pipelines.io.errors import DatasetError
from pipelines.settings.datasets import ImagesOptions
from pipelines.video.datasets import listing
from pipelines.video.datasets.manifest import video_id_of
from pipelines.video.probed_files import Problem
from pipelines.video.video_files import IMAGES

SPLIT = "all"
_SYNSET = re.compile(r"(?:^|/)(n\d{8})/")
_OTHER_PARTS = frozenset({"val", "validation", "test"})

LAYOUT = """\
{root}/
  <class>/first.jpg ...     (.jpg .jpeg .png .bmp .tif .tiff .webp)
For ImageNet n01440764/n01440764_10026.JPEG ..., also below train/ or ILSVRC/Data/CLS-LOC/train/"""
ORIGIN = """\
ImageNet (ILSVRC2012) is available from image-net.org after registration: unpack its training
archive and the per-class archives inside it. You can also use your own images."""


def list_videos(root: Path, options: ImagesOptions) -> listing.Listing:
    files, problems = listing.nameable_files(root, IMAGES, report_broken_links=True)
    paths, duplicates = listing.one_per_id(files)
    problems += duplicates
    synsets = {key: _SYNSET.search(path) for key, path in paths.items()}
    is_imagenet = any(synsets.values())
    entries, classes = [], defaultdict[str, list[str]](list)
    for key, path in paths.items():
        first, *rest = path.split("/")
        synset = synsets[key]
        if is_imagenet and (synset is None or _OTHER_PARTS & {first, *rest}):
            detail = f"{path} is not of ImageNet's training part"
            problems.append(Problem(video_id_of(path), listing.STAGE, "unlisted", detail))
        elif rest:
            classes[synset[1] if synset else first].append(key)
        else:
            fault = f"expected <class>/{path}, found it outside any class's folder"
            entries.append(listing.Entry(key, path, None, None, {SPLIT: "train"}, path, fault))
    for label, members in classes.items():
        entries += [
            listing.Entry(key, paths[key], label, None, {SPLIT: "train"}, paths[key])
            for key in _sample(label, members, options)
        ]
    return listing.merge_entries(entries, problems)


def _sample(label: str, members: Sequence[str], options: ImagesOptions) -> list[str]:
    """Sample a class's image ids, independently of the other classes."""
    count, ids = options.images_per_class, sorted(members)
    if count is None:
        return ids
    if count > len(ids):
        raise DatasetError(
            f"class {label} has {len(ids)} images, images_per_class asks for {count}; lower it, or "
            "omit it to use all images"
        )
    rng = np.random.default_rng([options.seed, zlib.crc32(label.encode())])
    return [ids[index] for index in rng.permutation(len(ids))[:count].tolist()]


ADAPTER = listing.Adapter(
    list_videos, LAYOUT, ORIGIN, has_labels=True, splits=(SPLIT,), medium=IMAGES
)

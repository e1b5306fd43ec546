"""HMDB51: the official split files and the videos in a folder per class.

Lines of split files are `<file> <number>`, where 1 is train, 2 is test and 0 is unused
(`unused_videos`).

HMDB51 defines no recording groups, so the group is the source (such as a movie) with which the
file name begins: the part before the class and the fixed tail of attributes (visible
body, camera motion, number of people, viewpoint, quality, number), as in
`April_09` + `_brush_hair` + `_u_nm_np1_ba_goo_0`.

Reference: Kuehne et al., "HMDB: A Large Video Database for Human Motion Recognition", ICCV 2011.
"""

import re
from collections.abc import Mapping
from pathlib import Path

from pipelines.io.errors import DatasetError
from pipelines.settings.datasets import Hmdb51Options
from pipelines.video.datasets import listing
from pipelines.video.datasets.dataset_files import DatasetFiles, find_annotations, video_stem
from pipelines.video.datasets.manifest import video_id_of

SPLITS = ("split1", "split2", "split3")
LISTS = ("testTrainMulti_7030_splits", "annotations")  # split folder: official, mmaction2

LAYOUT = """\
{root}/
  testTrainMulti_7030_splits/brush_hair_test_split1.txt ...   (or in another subfolder)
  brush_hair/April_09_brush_hair_u_nm_np1_ba_goo_0.avi ...   (anywhere below {root})
    or frames: rawframes/brush_hair/April_09_brush_hair_u_nm_np1_ba_goo_0/img_00001.jpg ..."""
ORIGIN = (
    "The videos (hmdb51_org, one archive per class) and the split files "
    "(test_train_splits) are available from the Serre Lab's Hugging Face dataset Serrelab/hmdb51."
)

_TAIL = re.compile(r"_[fhlu]_[cn]m_np\d+_(ba|fr|le|ri)_(bad|med|goo)_\d+$")


def required_paths(root: Path, options: Hmdb51Options) -> list[Path]:
    """Return the existing split files, or a glob pattern for each split without any."""
    folder, paths = find_annotations(root, "[!.]*_test_split?.txt", LISTS), []
    for split in SPLITS:
        pattern = f"*_test_{split}.txt"
        paths += sorted(folder.glob(f"[!.]{pattern}")) or [folder / pattern]
    return paths


def list_videos(root: Path, options: Hmdb51Options) -> listing.Listing:
    role_of_code = {"1": "train", "2": "test", "0": options.unused_videos}
    lines, classes = [], set()
    for path in required_paths(root, options):
        # Split files are named <class>_test_<split>.txt.
        label, _, split = path.stem.rpartition("_test_")
        classes.add(label)
        for location, (*words, code) in listing.read_lines(path):
            name = " ".join(words)
            if code not in role_of_code or not name:
                raise DatasetError(
                    f"{location}: expected '<file> <0, 1 or 2>', found {name} {code}"
                )
            lines.append((name, label, {split: role} if (role := role_of_code[code]) else {}))
    files = DatasetFiles(root, options.prefer)
    files.expect((video_stem(name) for name, _, _ in lines), classes)
    return files.merge([_entry(*line, files) for line in lines])


def _entry(name: str, label: str, roles: Mapping[str, str], files: DatasetFiles) -> listing.Entry:
    file, fault = files.find([video_stem(name)], label, Path(name).suffix)
    listed, tail = f"{label}/{name}", _TAIL.search(Path(name).stem)
    group = (tail and name[: tail.start()].removesuffix(f"_{label}")) or None
    return listing.Entry(video_id_of(listed), file, label, group, roles, listed, fault)


ADAPTER = listing.Adapter(
    list_videos,
    LAYOUT,
    ORIGIN,
    has_labels=True,
    splits=SPLITS,
    required_paths=required_paths,
    frame_rates={30: "if all frames were extracted"},
)

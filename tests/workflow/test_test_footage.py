"""The user's unlabelled videos are screened for test footage, in every way to name them."""

import json
import shutil

import pandas as pd
import pytest

from pipelines.io.parquet import read_stamp
from pipelines.video.datasets.manifest import WITHHELD, read_manifest, write_manifest
from pipelines.video.datasets.select_source import read_source, write_source
from tests.footage import converted, footage, write

pytestmark = pytest.mark.slow

DATASETS = {"mine": {"root": "clips"}, "pool": {"root": "pool", "labels": "none"}}
# The clips 0 and 1 are tested in split 1, and 2 and 3 in split 2.
TABLE = pd.DataFrame(
    {"video": f"{n}.avi", "label": "xy"[n % 2], "group": f"day{n}"}
    | {"split1": "test" if n < 2 else "train", "split2": "test" if n in (2, 3) else "train"}
    for n in range(6)
)


@pytest.fixture
def project(workspace):
    def made(source, table=TABLE):
        target = {"preset": "smoke", "source": source}
        work = workspace(datasets=DATASETS, targets={"mine": target})
        for number in range(6):
            write(work.folder / f"clips/{number}.avi", footage(number, 2))
        table.to_csv(work.folder / "clips/annotations.csv", index=False)
        shutil.copy(work.folder / "clips/0.avi", write(work.folder / "pool/a.avi", footage(0, 1)))
        write(work.folder / "pool/b.avi", converted(footage(1, 2), 15), 15)
        write(work.folder / "pool/c.avi", footage(10, 3) + footage(2, 2) + footage(11, 3))
        write(work.folder / "pool/d.avi", footage(12, 2))
        return work

    return made


def unlabelled(work, path):
    work.make(path)
    return {key[5:] for key in read_source(work.folder / path) if key.startswith("pool/")}


def test_each_split_leaves_out_its_own_test_footage(project):
    work = project(["mine", "pool"])

    assert unlabelled(work, "results/data/sources/mine.split1+pool.all.parquet") == {*"cd"}
    assert unlabelled(work, "results/data/sources/mine.split2+pool.all.parquet") == {"a", "b", "d"}
    assert unlabelled(work, "results/data/unscreened/mine.split2+pool.all.parquet") == {*"abcd"}


def test_a_source_that_all_splits_share_has_no_test_footage_of_any(project):
    assert unlabelled(project(["pool"]), "results/data/sources/pool.all.parquet") == {"d"}


def test_unlabelled_rows_of_the_table_are_screened(project):
    rows = {"video": ["../pool/b.avi", "../pool/d.avi"], "split1": "unlabelled"}
    work = project(["mine"], pd.concat([TABLE, pd.DataFrame(rows)]))
    screened, plain = (f"results/data/sources/mine.split{split}.parquet" for split in (1, 2))

    assert "extract_thumbnails" not in work.counts(plain)
    work.make(screened)

    assert {key.rpartition("/")[2] for key in read_source(work.folder / screened)} == {*"2345d"}


@pytest.mark.parametrize("was_wrong", [False, True])
@pytest.mark.parametrize(
    "path",
    [
        "results/data/sources/pool.all.parquet",
        "results/data/mine/splits/split1.parquet",
        "results/data/mine/manifest.parquet",
    ],
)
@pytest.mark.release
def test_a_selection_of_an_earlier_release_is_outdated_only_if_it_differs(project, path, was_wrong):
    work = project(["pool"])
    work.make(path)
    stored = work.folder / path
    stamp = read_stamp(stored) | {"versions": json.dumps({"motion-pipelines": "0.16.0"})}
    if "sources" in path:
        write_source(stored, read_source(stored) | ({"pool/b": None} if was_wrong else {}), stamp)
    else:
        videos = read_manifest(stored)
        videos[-1].roles = {**videos[-1].roles, "split1": WITHHELD if was_wrong else "train"}
        write_manifest(stored, videos, stamp)

    assert bool(work.counts(path)) == was_wrong
    work.make(path)
    assert not work.counts(path)

"""What stands beside the results may be lost or damaged, and the next run knows or mends it."""

import shutil
import subprocess

import pytest

from tests.workflow.conftest import MINE_STAGES

pytestmark = pytest.mark.slow

ANOTHER_SIZE = {"presets": {"smoke": {"frames": {"size": [32, 44]}}}}
TINY = {"num_train_per_class": 1, "num_test_per_class": 1, "num_unlabelled": 0, "num_frames": 2}


def emptied(work):
    for path in (work.folder / ".snakemake/metadata").rglob("*"):
        if path.is_file():
            path.write_text("")


def left_behind(work):
    """As if only results/ had been copied, with the times of its files."""
    shutil.rmtree(work.folder / ".snakemake")
    shutil.rmtree(work.folder / "scratch")


@pytest.mark.parametrize("lose", [emptied, left_behind])
def test_an_edit_is_noticed_without_snakemakes_records(mine, tmp_path, lose):
    work = mine.copy(tmp_path / "work")
    lose(work)

    assert work.plan(*MINE_STAGES) == []
    edited = {"decode_frames": 2, "index_frames": 1, "extract_flow": 2}
    assert work.counts(*MINE_STAGES, overlay=ANOTHER_SIZE) == edited


def test_damaged_lists_are_written_anew_and_partial_files_removed(mine, tmp_path):
    work = mine.copy(tmp_path / "work")
    lists = {path: path.read_text() for path in (work.folder / "scratch/jobs").iterdir()}
    assert len(lists) >= 2
    for path, text in lists.items():
        path.write_text(text[: len(text) // 2])
    writer = subprocess.Popen(["true"])
    writer.wait()
    partial = work.folder / f"results/frames/.partial-{writer.pid}-x.h5"
    partial.write_text("half")

    assert work.plan(*MINE_STAGES) == []

    assert {path: path.read_text() for path in lists} == lists
    work.make(*MINE_STAGES)
    assert not partial.exists()


def test_damaged_annotations_of_generated_videos_are_repaired(workspace):
    work = workspace(datasets={"demo_smoke": {"demo_videos": TINY, "num_shards": 1}})
    folder = "results/data/demo_smoke"
    probed = f"{folder}/probed/shard-0000-of-0001.parquet"
    work.make(probed)
    annotations = work.folder / folder / "annotations.csv"
    text = annotations.read_text()
    annotations.write_text(text[:30])

    work.plan(probed)
    assert annotations.read_text() == text[:30]  # A dry run changes nothing.
    probed_at = (work.folder / probed).stat().st_mtime_ns

    work.make(probed)

    assert annotations.read_text() == text
    assert (work.folder / probed).stat().st_mtime_ns == probed_at

"""Finished projects of versions 0.1 and 0.2 are taken over, as far as their settings still hold."""

import pytest

from tests.releases.make_project import HERE
from tests.workflow.test_releases import unpacked

pytestmark = pytest.mark.slow

TABLE = "results/smoke_table5.csv"
MODEL = "results/evaluation/smoke/mers/split1/seed0/model.pt"
OTHER_RATE = {"presets": {"smoke": {"evaluation": {"methods": {"mers": {"dropout": 0.123}}}}}}


@pytest.fixture
def project(tmp_path):
    """Function that unpacks the finished project of a release."""
    return lambda release: unpacked(HERE / f"{release}.tar.xz", tmp_path)


@pytest.fixture
def finished_table(tmp_path, shared_data):
    """A project of 0.1 with trained networks, which is too large for the repository."""
    archive = shared_data.parent / "released/f3d9ed1.tar.xz"
    if not archive.exists():
        pytest.skip(f"no finished project at {archive}")
    return unpacked(archive, tmp_path)


def test_a_training_with_other_settings_is_named_and_kept_until_they_come_back(finished_table):
    work = finished_table
    weights = (work.folder / MODEL).read_bytes()

    answer = work.snakemake(TABLE, "-n", overlay=OTHER_RATE)

    assert f"trained again. First: {MODEL}" in answer.stdout
    assert work.counts(TABLE, overlay=OTHER_RATE) == {
        "finetune": 1,
        "test_model": 1,
        "build_table": 1,
    }
    assert work.counts(TABLE) == {"build_table": 1}
    assert (work.folder / MODEL).is_symlink()
    assert (work.folder / MODEL).read_bytes() == weights


def test_the_first_release_switches_its_method_by_a_setting(project):
    work = project("0.1")
    model = "results/mine_model/config.json"
    assert work.plan(model) == []

    counts = work.counts(model, overlay={"legacy_motion": False})

    assert {"describe_motion", "describe_looks", "export_model"} <= counts.keys()


def test_files_that_were_deleted_to_save_space_cost_no_training(finished_table):
    work, report = finished_table, "results/smoke_table5.html"
    for pattern in ("frames/smoke/*/*.h5", "motion/flow/smoke/*/*.h5", "**/model.pt"):
        for path in work.folder.glob(f"results/{pattern}"):
            path.unlink()

    assert work.counts(report) == {"build_table": 1, "build_table5_page": 1}
    work.make(report)

    assert "results/motion/flow/" in (work.folder / report).read_text()
    assert work.plan(report) == []


@pytest.mark.parametrize("is_adopted_first", [False, True])
def test_a_label_that_was_changed_is_learned(project, is_adopted_first):
    work = project("0.2")
    if is_adopted_first:
        work.make("results/mine.html")
    table = work.folder / "clips/annotations.csv"
    header, first, *rows = (line.split(",") for line in table.read_text().splitlines())
    first[1] = next(row[1] for row in rows if row[1] != first[1])
    table.write_text("\n".join(map(",".join, [header, first, *rows])))

    counts = work.counts("results/mine.html")

    assert {"learn_classifiers", "export_model", "build_page"} <= counts.keys()
    assert not {"probe_videos", "describe_motion", "describe_looks"} & counts.keys()


def test_migrated_results_get_checksums_and_keep_their_times(project):
    work = project("0.2")
    work.plan("results/mine.html")
    files = [path for path in work.folder.glob("results/**/*.parquet") if not path.is_symlink()]
    times = [path.stat().st_mtime_ns for path in files]

    work.make("results/mine.html")

    assert [path.stat().st_mtime_ns for path in files] == times
    # Without checksums, a newer input would repeat the jobs that read it.
    next(work.folder.glob("results/data/mine/probed/*.parquet")).touch()
    assert work.plan("results/mine.html") == []

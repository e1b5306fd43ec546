"""Each release's finished project opens and loses nothing; the last one repeats nothing.

`tests/releases/make_project.py` made these projects with the releases' own code.
"""

import re
import shutil
from pathlib import Path

import numpy as np
import pandas as pd
import pytest
import yaml

from pipelines.cli.main import build_parser, main
from pipelines.io.errors import ConfigError
from pipelines.io.file_identity import file_digest
from pipelines.io.provenance import NAME
from pipelines.io.version import __version__
from pipelines.runner.reuse import REUSED
from tests.releases.make_project import ANSWERS, HERE, TEACHER, reports_and_models
from tests.workflow.workspace import REPOSITORY, Workspace

pytestmark = pytest.mark.slow

RELEASES = sorted(
    (path.name.removesuffix(".tar.xz") for path in HERE.glob("*.tar.xz")),
    key=lambda release: [*map(int, release.split("."))],
)
# Probabilities of events are stored with three decimals.
TOLERANCE = 2e-3
# An upgrade may rebuild reports. It must keep `compare_methods`, on which exported models depend.
CHEAP_RULES = {"build_page"}


class Released(Workspace):
    def arguments(self, overlay=None):
        """A report names its configuration file, so keep the project's own if possible."""
        *options, path = super().arguments(overlay)
        return [*options, path if overlay else "mine.yaml"]


def unpacked(archive, folder):
    shutil.unpack_archive(archive, folder)
    return Released(folder, REPOSITORY, yaml.safe_load((folder / "mine.yaml").read_text()))


def motion(*arguments):
    main(build_parser().parse_args(arguments))


def marked(releases):
    """Leave all but the first and the last release to `make test-release`."""
    return [
        pytest.param(release, marks=[pytest.mark.release] if release in RELEASES[1:-1] else [])
        for release in releases
    ]


@pytest.fixture(params=marked(RELEASES))
def project(request, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("OPENBLAS_NUM_THREADS", "1")  # Otherwise `motion` sets it for good.
    return unpacked(HERE / f"{request.param}.tar.xz", tmp_path)


def checksums(folder):
    files = (path for path in Path(folder).rglob("*") if path.is_file())
    return {path.as_posix(): file_digest(path) for path in files}


@pytest.mark.parametrize("project", RELEASES[-1:], indirect=True)
def test_the_last_release_repeats_nothing_expensive(project):
    assert project.counts(*reports_and_models(project.base["targets"])).keys() <= CHEAP_RULES


def test_an_upgrade_loses_no_model_and_its_embeddings_can_be_searched(project):
    targets = [*project.base["targets"]]
    files, stored = reports_and_models(targets), checksums("results")
    project.plan(*files)
    assert checksums("results") == stored

    reports = [Path(f"results/{target}.html") for target in targets]
    for report in reports:
        report.unlink()
    project.make(*files)

    assert all(f"Written by {NAME}" in report.read_text() for report in reports)
    assert not project.plan(*files)
    motion("clean", "--remove")
    paths = {digest: Path(path) for path, digest in checksums("results").items()}
    models = {name: paths[stored[f"results/{name}_model/model.safetensors"]] for name in targets}
    embeddings = "answers/embeddings.parquet"
    motion("search", str(models["mine"].parent), "clips/rise0.avi", "--in", embeddings)


@pytest.mark.parametrize("project", ["0.1"], indirect=True)
def test_results_without_hashes_are_moved_aside_once(project):
    stored = checksums("results")

    answer = project.snakemake("results/mine_model/config.json", "--cores", "2")

    assert "results/before_upgrade/" in answer.stdout
    moved = checksums("results/before_upgrade")
    assert {path.replace("before_upgrade/", ""): digest for path, digest in moved.items()} == stored
    assert "before_upgrade" not in project.snakemake("results/mine.csv", "--cores", "2").stdout
    query = "clips/rise0.avi", "--in", "answers/embeddings.parquet"
    with pytest.raises(ConfigError, match="results/former/mine_model/") as refusal:
        motion("search", "results/mine_model", *query)
    motion("search", re.search(r"results/former/[^,]+", str(refusal.value))[0], *query)


@pytest.mark.parametrize("project", RELEASES[-1:], indirect=True)
def test_recorded_digests_still_match(project):
    # Only the digests can now tell that the videos are the same.
    shutil.rmtree(".snakemake/metadata")
    for path in Path("results/data/mine").rglob("*.parquet"):
        path.touch()

    project.make(TEACHER)

    for rule in ("decode_frames", "extract_flow", "train_teacher"):
        (log,) = Path("logs").glob(f"*/{rule}/*.log")
        assert REUSED in log.read_text()


def test_stored_models_give_the_same_answers(project):
    names = [name for name in ANSWERS if Path("answers", name).exists()]
    assert len(names) == (3 if "days" in project.base["targets"] else 2)
    for name in names:
        motion(*ANSWERS[name], "-o", name)

        if name.endswith(".csv"):
            stored = pd.read_csv(f"answers/{name}")
            now = pd.read_csv(name)[stored.columns]
            pd.testing.assert_frame_equal(now, stored, check_dtype=False, atol=TOLERANCE)
        else:
            stored, now = (pd.read_parquet(path).embedding for path in (f"answers/{name}", name))
            np.testing.assert_allclose(np.stack(now), np.stack(stored), atol=TOLERANCE)

    motion("search", "results/mine_model", "clips/rise0.avi", "--in", "answers/embeddings.parquet")
    page = Path("search.html").read_text()
    assert page.index("rise.avi") < page.index("slide.avi")


def test_the_verdicts_of_release_09_are_renewed_without_training(tmp_path):
    project = unpacked(HERE / "0.9.tar.xz", tmp_path)
    model, trained = tmp_path / "results/days_model", tmp_path / "results/events/days"
    weights = (model / "model.safetensors").read_bytes()
    times = {path: path.stat().st_mtime_ns for path in trained.iterdir()}
    assert "verdicts" in project.snakemake("results/days_model/config.json", "-n").stdout

    project.make("results/days_model/config.json")

    assert __version__ in (model / "README.md").read_text()
    assert not project.plan("results/days_model/config.json")
    assert (model / "model.safetensors").read_bytes() == weights
    assert {path: path.stat().st_mtime_ns for path in times} == times

"""Each release's finished project repeats nothing expensive, and its models still work.

`tests/releases/make_project.py` made these projects with the releases' own code.
"""

import shutil
from pathlib import Path

import numpy as np
import pandas as pd
import pytest
import yaml

from pipelines.cli.main import build_parser, main
from pipelines.io.provenance import NAME
from pipelines.runner.reuse import REUSED
from tests.releases.make_project import ANSWERS, HERE, TEACHER, has_digests, reports_and_models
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


def test_an_upgrade_repeats_nothing_expensive_and_reads_the_stored_results(project):
    targets = [*project.base["targets"]]
    files = reports_and_models(targets)
    assert project.counts(*files).keys() <= CHEAP_RULES

    reports = [Path(f"results/{target}.html") for target in targets]
    for report in reports:
        report.unlink()
    assert len(project.plan(*files)) == len(reports)
    project.make(*files)

    assert all(f"Written by {NAME}" in report.read_text() for report in reports)


@pytest.mark.parametrize("project", marked(filter(has_digests, RELEASES)), indirect=True)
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
    (model / "README.md").write_text("outdated")
    assert project.counts("results/days.html") == {"build_page": 1}

    command = "make results/days_model/README.md --force --configfile mine.yaml"
    answer = project.execute(["pipelines.cli.main", *command.split()])

    assert answer.returncode == 0, answer.stdout
    assert "## Totals" in (model / "README.md").read_text()
    assert (model / "model.safetensors").read_bytes() == weights
    assert {path: path.stat().st_mtime_ns for path in times} == times

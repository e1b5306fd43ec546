"""The package does the main job outside a clone, with nothing but what it declares to need."""

import importlib.metadata
import os
import re
import shutil
import subprocess
import sys
import venv
from collections.abc import Iterator
from pathlib import Path

import numpy as np
import pandas as pd
import pytest
import yaml
from packaging.requirements import Requirement
from packaging.utils import canonicalize_name

from docs.scripts.make_tutorial_videos import write_recordings
from pipelines import load_model
from pipelines.io.provenance import NAME, code_version, written_by
from pipelines.labs.inference.model_folder import write_model
from pipelines.labs.inference.search_recording import validation_of
from tests.browser import browser_page
from tests.contract.conftest import produced  # noqa: F401 - a fixture
from tests.editor import LAPTOP_PX, EditorPage, running
from tests.encoders import write_encoder
from tests.unit.labs.inference.conftest import build_parts
from tests.workflow.workspace import CODE, REPOSITORY

pytestmark = pytest.mark.slow


def needed(requirement: str, seen: set[str]) -> Iterator[importlib.metadata.Distribution]:
    """The installed distributions that pip would bring for a requirement; each once."""
    wanted = Requirement(requirement)
    key = f"{canonicalize_name(wanted.name)}{sorted(wanted.extras)}"
    if key in seen:
        return
    seen.add(key)
    distribution = importlib.metadata.distribution(wanted.name)
    yield distribution
    for line in distribution.requires or ():
        marker = Requirement(line).marker
        if any(marker is None or marker.evaluate({"extra": e}) for e in ("", *wanted.extras)):
            yield from needed(line, seen)


def borrow(requirements: list[str], folder: Path) -> None:
    """Fill a new folder with links to installed packages and their dependencies."""
    folder.mkdir()
    seen: set[str] = set()
    for package in (package for line in requirements for package in needed(line, seen)):
        for name in {path.parts[0] for path in package.files or ()} - {"..", "__pycache__"}:
            if not (folder / name).exists():
                (folder / name).symlink_to(package.locate_file(name))


def environment(folder: Path, wheel: Path, extras: str = "") -> Path:
    """A new environment with the wheel, and with links to what it declares; its programs."""
    venv.create(folder, symlinks=True)
    site = next(folder.glob("lib/python*/site-packages"))
    install = ["-m", "uv", "pip", "install", "--quiet", "--no-deps", "--python", folder, wheel]
    subprocess.run([sys.executable, *install], check=True)
    project = next(importlib.metadata.distributions(name=NAME, path=[str(site)]))
    (site / "borrowed.pth").write_text(str(folder / "borrowed"))
    markers = {line: Requirement(line).marker for line in project.requires}
    wanted = [
        line for line, marker in markers.items() if not marker or marker.evaluate({"extra": extras})
    ]
    borrow(wanted, folder / "borrowed")
    return folder / "bin"


@pytest.fixture(scope="module")
def wheel(tmp_path_factory):
    folder = tmp_path_factory.mktemp("wheel")
    build = ["-m", "pip", "wheel", "--quiet", "--no-deps", "--no-build-isolation"]
    subprocess.run([sys.executable, *build, "--wheel-dir", folder, REPOSITORY], check=True)
    return next(folder.glob("*.whl"))


@pytest.fixture(scope="module")
def core(wheel, tmp_path_factory):
    """The small installation. Tests share it, and so its compiled kernels."""
    return environment(tmp_path_factory.mktemp("core"), wheel)


@pytest.fixture(scope="module")
def full(wheel, tmp_path_factory):
    return environment(tmp_path_factory.mktemp("full"), wheel, "train")


@pytest.fixture
def motion(tmp_path, monkeypatch):
    """Function `motion(programs, *arguments)`: runs it in an empty folder of the user's."""
    # Folders of the user's may be called like ours.
    study = tmp_path / "My study"
    (study / "pipelines").mkdir(parents=True)
    (study / "pipelines/__init__.py").write_text("raise SystemExit('not these pipelines')")
    monkeypatch.chdir(study)
    variables = {key: value for key, value in os.environ.items() if key != "PYTHONPATH"}

    def run(programs, *arguments):
        return subprocess.run(
            [programs / "motion", *arguments],
            env=variables | {"OMP_NUM_THREADS": "1"},
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            check=False,
        )

    return run


def test_the_package_has_every_file(core):
    site = next(core.parent.glob("lib/python*/site-packages"))

    for folder in CODE:
        installed = site / ("pipelines" if folder == "pipelines" else f"pipelines/{folder}")
        files = [path for path in (REPOSITORY / folder).rglob("*") if path.is_file()]
        names = [path.relative_to(REPOSITORY / folder) for path in files]
        lacking = [
            n for n in names if "__pycache__" not in n.parts and not (installed / n).exists()
        ]
        assert lacking == []


def test_the_package_knows_its_version_and_commit(wheel, core, motion):
    answer = motion(core, "--version")

    assert answer.stdout == f"motion {code_version()}\n"
    assert wheel.name.split("-")[1] == code_version().split()[0]


def test_the_small_installation_trains_and_uses_a_model(core, full, motion, make_video):
    study = Path.cwd()
    for seed in range(4):
        part, label = ("train", "test")[seed % 2], ("hug & kiss", "kick")[seed // 2]
        make_video(study / f"Clips 1/{part}/{label}/{seed}.avi", num_frames=24, seed=seed)
    write_encoder(study / "tiny", "dinov2")
    (study / "config.yaml").write_text("presets: {cpu: {looks: tiny}}")
    assert not (core.parent / "borrowed/torch").exists()

    trained = motion(core, "train", "Clips 1")
    assert trained.returncode == 0, trained.stdout
    assert not re.search("profile|filesystem|Config file", trained.stdout)
    assert "Motion and appearance" in (study / "results/clips_1.html").read_text()
    for name in ("clips_1.html", "clips_1_model/README.md"):
        assert written_by() in (study / "results" / name).read_text()

    predicted = motion(core, "predict", "results/clips_1_model", "Clips 1/test")
    assert predicted.returncode == 0, predicted.stdout
    assert len(predicted.stdout.splitlines()) == 2
    # The model was refitted with the test clips.
    assert motion(core, "evaluate", "results/clips_1_model", "Clips 1/test").returncode
    make_video(study / "new/kick/1.avi", num_frames=24, seed=9)
    assert "on 1 clips" in motion(core, "evaluate", "results/clips_1_model", "new").stdout
    (study / "labels.csv").write_text("video,label\nClips 1/test/kick/3.avi,hug & kiss\n")
    labelled = motion(core, "label", "labels.csv", "--into", "Clips 1")
    assert labelled.returncode == 0, labelled.stdout

    exported = motion(core, "export", "results/clips_1_model", "--format", "onnx")
    assert "--student" in exported.stdout
    assert "[train] @ file:///" in motion(core, "train", "Clips 1", "--student").stdout
    assert "student" not in (study / "clips_1.yaml").read_text()

    write_model(study / "network", *build_parts(), "")
    refused = motion(core, "predict", "network", "Clips 1/test")
    assert refused.returncode == 1
    assert "[train] @ file:///" in refused.stdout

    predicted = motion(full, "predict", "network", "Clips 1")
    assert predicted.returncode == 0, predicted.stdout


@pytest.mark.release
def test_the_small_installation_uses_a_fast_model_and_refuses_to_train_one(
    core,
    motion,
    produced,  # noqa: F811
):
    shutil.copytree(produced / "days", "days")
    shutil.copytree(produced / "results/days_fast", "fast")

    searched = motion(core, "find", "fast", "days", "-o", "events.csv")
    assert searched.returncode == 0, searched.stdout
    assert Path("events.csv").read_text().startswith("video,start,end,label")

    assert "[train] @ file:///" in motion(core, "train", "days", "--network").stdout
    assert not Path("days.yaml").exists()


@pytest.mark.release
def test_the_tutorial_on_recordings_runs_in_a_browser_on_the_small_installation(core, motion):
    printed = {}
    text = (REPOSITORY / "docs/tutorial_recordings.md").read_text("utf-8")
    variables = {
        key: value for key, value in os.environ.items() if key not in ("PYTHONPATH", "DISPLAY")
    }
    with browser_page(LAPTOP_PX) as tab:
        write_recordings(Path(), np.random.default_rng(1))
        Path("config.yaml").write_text('presets: {cpu: {looks: ""}}')  # no download
        for words in map(str.split, re.findall(r"^motion (.*)", text, re.MULTILINE)):
            if words[0] != "label" or "--into" in words:
                answer = motion(core, *words)
                assert answer.returncode == 0, answer.stdout
                printed[words[0]] = answer.stdout
                continue
            with running([core / "motion", *words], env=variables) as address:
                page = EditorPage(tab, address)
                assert tab.evaluate("editor.state.recordings.length") == 6
                assert page.fits_the_screen()
                if words[1] == "events.csv":
                    page.press("ArrowDown", "Enter", "Delete", "Shift+W", "Shift+W")
                tab.goto("about:blank")
        sections = {
            "results/recordings": "#totals",
            "agreement": "#totals",
            "budget": "#validation",
        }
        for name, section in sections.items():
            tab.goto(Path(f"{name}.html").absolute().as_uri())
            assert tab.evaluate(f"document.querySelector('{section}') !== null")
            assert tab.evaluate("document.querySelectorAll('circle').length") > 36
            assert tab.evaluate("document.documentElement.scrollWidth") <= LAPTOP_PX

    budget = pd.read_csv("budget.csv")
    assert budget["events"].sum() == len(pd.read_csv("events.csv")) - 1
    assert budget.query("reviewed > 0")["video"].nunique() == 1
    grooming = budget.query("label == 'groom'").groupby("treatment")["total"].mean()
    assert grooming["drug"] > grooming["saline"]
    assert all("cross-validation" in printed[command] for command in ("find", "budget"))
    assert all(
        map(Path.exists, map(Path, ["treatment.svg", "ethogram.svg", "mouse8_labelled.mp4"]))
    )
    card = Path("results/recordings_model/README.md").read_text("utf-8")
    assert "7 recordings" in card
    assert "DINOv2" not in card
    assert len(validation_of(load_model("results/recordings_model")).pairs) == 6

    answer = motion(
        core, "find", "results/recordings_model", "recordings/mouse1.mp4", "-o", "own.mp4"
    )
    assert "trained on" in answer.stdout
    assert "trained on" not in printed["find"]
    assert Path("own.mp4").exists()


@pytest.mark.release
def test_the_tutorial_of_an_own_method_repeats_no_baseline(full, motion, smoke):
    """It gets the finished target `smoke` in place of UCF101."""
    page = (REPOSITORY / "docs/tutorial_method.md").read_text("utf-8")
    page = re.sub("ucf101|laptop_tables", "smoke", page)
    shutil.copytree(smoke.folder, ".", symlinks=True, dirs_exist_ok=True)
    shutil.rmtree("logs")
    Path("config.yaml").write_text(yaml.safe_dump(smoke.base))
    for name, text in re.findall(r"\*\*`(\S+)`\*\*\n\n```\w*\n(.*?)```", page, re.DOTALL):
        Path(name).parent.mkdir(exist_ok=True)
        Path(name).write_text(text)
    printed = ""

    for command in re.findall(r"^motion (.*)", page, re.MULTILINE):
        answer = motion(full, *command.split())
        assert answer.returncode == 0, answer.stdout
        printed += answer.stdout

    logs = [log for log in Path("logs").rglob("*.log") if log.parts[1] not in ("tables", "data")]
    assert [log for log in logs if "-speed-" not in log.name] == []
    assert len(logs) == 6  # Two variants are pretrained, fine-tuned and tested.
    assert "options.num_speeds: 2" in printed
    assert pd.read_csv("results/smoke_speed_claims.csv").effect.notna().all()
    assert re.search("(?ims)^MotionFit.*^speed", Path("results/smoke_table5.tex").read_text())
    assert "Three speeds" in Path("results/smoke_speeds.tex").read_text()
    copies = {path.read_text() for path in Path("results/pretraining").glob("*/code/speed.py")}
    assert copies == {Path("speed.py").read_text()}

"""After edits of the data and interruptions, a re-run equals a fresh run, and repeats no more.

The environment variable EDIT_SEEDS, such as "1 2 3", selects other sequences.
"""

import os
import random
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from pathlib import Path

import psutil
import pytest
from safetensors.numpy import load_file

from pipelines.models.weights import load_stored_model
from pipelines.runner.machine import RUN
from tests.workflow.conftest import once
from tests.workflow.edited_projects import FINETUNED, STUDENT, Clips, Recordings, Table5
from tests.workflow.workspace import REPOSITORY, environment

pytestmark = pytest.mark.slow

SEEDS = os.environ.get("EDIT_SEEDS", "2").split()
NUM_ROUNDS, EDITS_PER_ROUND = 2, 2


@pytest.fixture
def finished(tmp_path_factory, tmp_path):
    """Factory of a finished project."""

    def copy(kind, seed=0):
        def make(folder):
            project = kind(folder, random.Random("created"))
            project.create()
            project.make()

        original = once(tmp_path_factory, f"edited_{kind.__name__}", make)
        folder = shutil.copytree(original, tmp_path / "work", symlinks=True)
        return kind(folder, random.Random(seed))

    return copy


@contextmanager
def repeating_only(project, *trainings):
    """Fail if another training runs, or an expensive file is computed again to the same bytes."""
    with tempfile.TemporaryDirectory(dir=project.folder.parent) as folder:
        paths = project.files(*project.trainings, *project.extractions)
        before = {path: Path(folder, str(number)) for number, path in enumerate(paths)}
        assert before
        for path, link in before.items():
            link.hardlink_to(path)
        yield
        rewritten = [path for path in paths if path.exists() and not path.samefile(before[path])]
        assert {*rewritten} & {*project.files(*project.trainings)} <= {*project.files(*trainings)}
        for path in {*rewritten} & {*project.files(*project.extractions)}:
            assert path.read_bytes() != before[path].read_bytes(), path


def interrupt(project, signal_number, is_time):
    """Start the project's command, and send it a signal as soon as `is_time()`."""
    with ThreadPoolExecutor(1) as pool:
        run = pool.submit(project.motion, *project.command)
        while not run.done() and not is_time():
            time.sleep(0.02)
        if not run.done():
            pid = re.match(r"process (\d+)", (project.folder / RUN).read_text())[1]
            with suppress(ProcessLookupError):
                os.kill(int(pid), signal_number)
    while any(job.info["cwd"] == str(project.folder) for job in psutil.process_iter(["cwd"])):
        time.sleep(0.1)


def interrupt_at_random(project):
    started, num_jobs = time.time(), project.rng.randint(1, 8)

    def is_time():
        with suppress(FileNotFoundError):
            logs = project.files("logs/*/*/*.log")
            return sum(log.stat().st_mtime > started for log in logs) >= num_jobs

    interrupt(project, project.rng.choice([signal.SIGKILL, signal.SIGTERM]), is_time)


def assert_equals_fresh(project):
    fresh = project.fresh(project.folder.with_name("fresh"))
    fresh.make()
    expected, found = fresh.results(), project.results()
    shutil.rmtree(fresh.folder)
    assert [name for name in expected if found[name] != expected[name]] == []


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("kind", [Clips, Recordings, Table5])
def test_a_sequence_of_edits(finished, kind, seed):
    project = finished(kind, seed)
    for number in range(NUM_ROUNDS):
        edits = project.rng.sample(project.edits, EDITS_PER_ROUND)
        sys.stdout.write(f"{edits}\n")
        affected = [pattern for edit in edits for pattern in getattr(project, edit)()]
        with repeating_only(project, *affected):
            if number == int(seed) % NUM_ROUNDS:
                interrupt_at_random(project)
            project.make()
        # After each round, since the next edit may repair a stale result.
        assert_equals_fresh(project)


def test_a_model_follows_its_classes_and_a_stale_one_is_repaired(finished):
    project = finished(Clips)
    model = project.folder / "results/mine_model"
    stale = shutil.copytree(model, project.folder / "stale")
    before = project.results()
    project.rename_class()
    project.make()
    corrected = project.results()
    assert corrected["scores"] == before["scores"]
    assert corrected["config"]["classes"] != before["config"]["classes"]

    # The state that release 0.11 left.
    shutil.copytree(stale, model, dirs_exist_ok=True)
    (run_list,) = {path.resolve() for path in project.files("results/*/*/classifiers.txt")}
    run_list.write_text("\n".join(re.findall(r"results/eval.*parquet", run_list.read_text())))
    project.make()

    assert project.results() == corrected


def answer_in_terminal(project, answer):
    keyboard, terminal = os.openpty()
    os.write(keyboard, f"{answer}\n".encode())
    with subprocess.Popen(
        [sys.executable, "-m", "pipelines.cli.main", *project.command],
        cwd=project.folder,
        env=environment(REPOSITORY),
        preexec_fn=lambda: os.login_tty(terminal),
    ):
        os.close(terminal)
        shown = b""
        with suppress(OSError):  # The command has closed the terminal.
            while text := os.read(keyboard, 4096):
                shown += text
    os.close(keyboard)
    return shown.decode()


def test_long_work_is_asked_about_and_kept(finished):
    project = finished(Table5)
    (benchmark,) = project.files("benchmarks/*/self_train/*.tsv")
    benchmark.write_text(re.sub(r"\n[\d.]+", "\n172800", benchmark.read_text()))
    network = project.files(STUDENT)[0].read_bytes()
    project.unlist_test_video()
    project.toggle_corrupt_video()
    logs = {log: log.stat().st_mtime_ns for log in project.files("logs/*/*/*.log")}

    assert "y/N" in answer_in_terminal(project, "n")
    assert {log: log.stat().st_mtime_ns for log in logs} == logs

    with repeating_only(project):
        project.make()
    assert "\n172800" in benchmark.read_text()
    assert not project.files("results/former")

    project.replace_source_video()
    assert "results/former" in project.motion(*project.command).stdout
    (former,) = project.files("results/former/*/self_training/**/model.pt")
    assert former.read_bytes() == network != project.files(STUDENT)[0].read_bytes()
    project.clean()
    assert not former.exists()


def test_a_training_that_is_planned_after_the_comparison_is_reused(tmp_path):
    project = Clips(tmp_path / "work", random.Random(0))
    project.create()
    target = {"preset": "smoke", "compare": ["random"], "splits": ["split1"], "final_labels": "all"}
    project.configure(datasets={"mine": {"root": "mine"}}, targets={"mine": target})
    project.command = "make", "results/mine_model/config.json", "--cores", "2"
    project.trainings = (FINETUNED.replace("motionfit", "random"),)
    project.make()
    assert len(project.files(*project.trainings)) == 2

    project.command += ("--forcerun", "decode_frames", "--quiet")
    with repeating_only(project):
        project.make()


def test_only_the_forced_training_is_repeated(finished):
    project = finished(Table5)
    steps = project.files(STUDENT)[0].with_name("steps.csv")
    written = steps.stat().st_mtime_ns
    project.extractions = ()
    project.command += ("--forcerun", "extract_flow", "self_train")

    with repeating_only(project, STUDENT):
        project.make()

    assert steps.stat().st_mtime_ns > written


def test_a_killed_training_survives_clean_and_an_edited_test_list(finished):
    project, run = finished(Table5), "results/evaluation/ucf101/motionfit/split1/seed0"
    longer = "evaluation.methods.motionfit.schedule.length=150", "compute.checkpoint_seconds=0.1"
    project.command = "make", f"{run}/model.pt", "--cores", "1", "--config", *longer
    (earlier,) = project.files(FINETUNED)
    interrupt(project, signal.SIGKILL, lambda: project.files("scratch/training/*/last.pt"))
    curves = project.files("results/evaluation/**/steps.csv")

    project.clean()
    assert project.files("results/evaluation/**/steps.csv") == curves
    project.unlist_test_video()
    project.make()
    assert any("resum" in log.read_text() for log in project.files("logs/*/finetune/*.log"))

    # The test.parquet beside it is still that of the earlier network.
    assert (project.folder / run / "model.pt").resolve() != earlier
    assert project.motion("export", f"{run}/model.pt", "-o", "out").returncode == 0
    weights = load_stored_model(project.folder / run / "model.pt", "").state["fc.weight"]
    exported = load_file(project.folder / "out/model.safetensors")["0.fc.weight"]
    assert exported.tolist() == weights.tolist()
    assert "not measured" in (project.folder / "out/README.md").read_text()


def test_deleted_frames_hide_no_replaced_video(finished):
    project = finished(Table5)
    temporary = "--cores", "2", "--config", "compute.temporary_frames=true"
    project.replace_training_video()
    project.motion("make", "results/frames/smoke/ucf101/index.parquet", *temporary)
    assert not any(map(Path.exists, project.files("results/frames/*/ucf101/*.h5")))

    teacher = "results/training/teacher/smoke/ucf101.split1.flow.seed0/model.pt"
    assert "rule extract_flow" in project.motion("make", teacher, "-n", *temporary).stdout
    assert "rule test_model" in project.motion("make", "results/ucf101_summary.md", "-n").stdout

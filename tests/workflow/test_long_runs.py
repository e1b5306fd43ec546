"""The examples of docs/gpu.md, on a training that is probed, killed and monitored."""

import json
import os
import re
import shutil
import signal
import subprocess
import sys
from dataclasses import replace
from pathlib import Path

import pandas as pd
import pytest

from pipelines.io.progress import RESUMED
from pipelines.models.export_backbone import export_backbone
from pipelines.runner.clean import clean
from pipelines.runner.plan.kept_checkpoints import NORMALISATION
from pipelines.settings.sections import merged
from tests.workflow.test_interruption import wait_until
from tests.workflow.workspace import REPOSITORY, environment

pytestmark = pytest.mark.slow

PAGE = (REPOSITORY / "docs/gpu.md").read_text("utf-8")
FOLDER = "results/pretraining/smoke/rgb_contrast/demo_smoke.split1/seed0"
MODEL = f"{FOLDER}/model.pt"


def recipe(**values):
    return {"presets": {"smoke": {"pretraining": {"rgb_contrast": values}}}}


def probe(work, checkpoint):
    """Return the status of each row of the manual's table, where only one checkpoint exists."""
    for name in "tables", "checkpoints":
        (work.folder / name).mkdir()
    table = re.search(r"# tables/epochs.yaml[^`]*", PAGE)[0]
    (work.folder / "tables/epochs.yaml").write_text(table)
    (work.folder / "checkpoints/epoch100.pt").symlink_to(checkpoint)
    work.make("results/smoke_epochs.csv")
    (imported,) = work.folder.glob("results/pretraining/weights/*/settings.json")
    assert NORMALISATION in json.loads(imported.read_bytes())["made_from"]
    return pd.read_csv(work.folder / "results/smoke_epochs.csv")["status"].tolist()


@pytest.mark.release
def test_watching_a_training_changes_nothing(smoke, tmp_path, make_video, monkeypatch, capsys):
    base = recipe(schedule={"length": 40, "validate_every": 15})
    plain = replace(smoke.copy(tmp_path / "plain"), base=base)
    keeping = base | {"compute": {"kept_checkpoints": 7, "checkpoint_seconds": 0.001}}
    work = replace(smoke.copy(tmp_path / "work"), base=keeping)
    for seed in range(8):
        make_video(work.folder / f"clips/class{seed % 2}/{seed}.avi", num_frames=8, seed=seed)
    monitor = recipe(neighbour_score={"dataset": "mine", "split": "split1"})
    monitor["datasets"] = {"mine": {"root": "clips"}}
    shutil.copytree(work.folder / "clips", plain.folder / "clips")

    def checkpoints():
        return [*work.folder.glob("results/pretraining/*/*/*/*/checkpoints/step5.pt")]

    command = [sys.executable, "-m", "snakemake", MODEL, *work.arguments()]
    with subprocess.Popen(
        command, cwd=work.folder, env=environment(work.code), start_new_session=True
    ) as process:
        try:
            wait_until(process, checkpoints)
            os.killpg(process.pid, signal.SIGSTOP)
            assert probe(plain, *checkpoints()) == ["smoke", "unavailable", "unavailable"]
        finally:
            os.killpg(process.pid, signal.SIGKILL)
    replace(work, base=merged(keeping, monitor)).make(MODEL)
    plain.make(MODEL)

    assert (work.folder / MODEL).read_bytes() == (plain.folder / MODEL).read_bytes()
    assert RESUMED in next(work.folder.glob("logs/*/pretrain/*rgb_contrast*.log")).read_text()
    assert "neighbour_top1" in (work.folder / FOLDER / "history.csv").read_text()
    assert work.plan(MODEL) == plain.plan(MODEL, overlay=merged(keeping, monitor)) == []
    for frames in [*work.folder.glob("results/frames/*/mine")]:
        shutil.rmtree(frames)
    shutil.rmtree(work.folder / "results/data/mine/probed")
    resharded = merged(monitor, {"datasets": {"mine": {"num_shards": 2}}})
    jobs = work.counts(MODEL, "results/frames/smoke/mine/index.parquet", overlay=resharded)
    assert (jobs["decode_frames"], "pretrain" in jobs) == (2, False)

    monkeypatch.chdir(work.folder)
    clean(remove=True)
    assert "checkpoints" in capsys.readouterr().out
    assert len([*checkpoints()[0].parent.glob("*.pt")]) == 7
    description = export_backbone(checkpoints()[0], "pt2", tmp_path / "net.pt2", None)
    description = json.loads(description.read_bytes())
    assert (description["notes"]["step"], description["input"]["crop_px"]) == ("5", 28)

    shutil.copy(checkpoints()[0], "epoch300.pt")
    Path("tables").mkdir()
    Path("tables/continued.yaml").write_text(re.search(r"# tables/continued.yaml[^`]*", PAGE)[0])
    assert "import_weights" in work.counts("results/smoke_continued.csv")

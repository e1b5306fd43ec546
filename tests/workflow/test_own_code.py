"""A user's objective and backbone, from a wrong draft through a crash to a stored model."""

import os
import re
import subprocess
from dataclasses import replace

import pytest
import yaml

from pipelines import PipelineError, load_model
from pipelines.io.progress import RESUMED
from pipelines.papers.training.history_remarks import DIVIDED, history_remarks
from pipelines.papers.training.history_store import read_history
from tests.own_code import NET, OBJECTIVE
from tests.workflow.workspace import REPOSITORY, environment

pytestmark = pytest.mark.slow

RUN = "results/evaluation/smoke/mine/split1/seed0"
PRETRAINED = "results/pretraining/smoke/mine/demo_smoke.split1/seed0/model.pt"
RECIPE = {"objective": "flow.py:Flow", "reads": ["rgb", "flow"]}
PRESET = {"pretraining": {"mine": RECIPE}, "backbones": {"appearance": "net.py:build"}}
CONFIG = {"presets": {"smoke": PRESET}, "compute": {"checkpoint_seconds": 1e-6}}
STOPPING = f"""import os
{OBJECTIVE}
    def before_step(self, step):
        if step == 2 and os.path.exists("stop"):
            breakpoint()
"""


def test_a_wrong_draft_starts_no_job(workspace):
    work = workspace(**CONFIG)
    (work.folder / "net.py").write_text(NET)
    (work.folder / "flow.py").write_text(OBJECTIVE.replace('"rgb"', '"video"'))

    answer = work.snakemake(f"{RUN}/test.parquet")

    assert answer.returncode != 0
    assert 'File "flow.py", line 14' in answer.stdout
    assert not (work.folder / "logs").exists()


def test_the_trial_has_the_users_libraries_and_a_process_group(workspace, tmp_path):
    work = workspace(**CONFIG)
    (libraries := tmp_path / "libraries").mkdir()
    (libraries / "model_zoo.py").write_text(NET)
    (work.folder / "net.py").write_text(
        "from model_zoo import build\nimport os\nassert os.environ['HF_HUB_OFFLINE'] == '0'"
    )
    reducing = "torch.distributed.all_reduce(target); error ="
    (work.folder / "flow.py").write_text(OBJECTIVE.replace("error =", reducing))
    path = f"{work.code}{os.pathsep}{libraries}"
    work = replace(work, variables={"PYTHONPATH": path, "HF_HUB_OFFLINE": "0"})

    answer = work.snakemake(PRETRAINED, "-n", overlay={"compute": {"num_processes": 2}})

    assert answer.returncode == 0, answer.stdout
    assert "6 features" in answer.stdout


def test_the_trial_of_a_run_on_the_cpu_sees_no_gpu(workspace):
    work = replace(workspace(**CONFIG), variables={"CUDA_VISIBLE_DEVICES": "0"})
    (work.folder / "net.py").write_text(
        f"{NET}import os\nprint('GPUs:', os.environ['CUDA_VISIBLE_DEVICES'])"
    )
    (work.folder / "flow.py").write_text(OBJECTIVE)

    answer = work.snakemake(PRETRAINED, "-n", overlay={"compute": {"device": "cpu"}})

    assert "GPUs: -1" in answer.stdout


def test_the_manuals_examples_train_their_backbone(workspace):
    page = (REPOSITORY / "docs/own_code.md").read_text("utf-8").partition("## Examples")[2]
    files = dict(re.findall(r"\*\*`(\S+)`\*\*\s+```\w+\n(.*?)```", page, re.DOTALL))
    work = workspace(**yaml.safe_load(files.pop("examples.yaml")))
    for name, text in files.items():
        (work.folder / name).write_text(text.replace("pretrained=True", "pretrained=False"))
    models = [
        f"results/pretraining/transformer/{recipe}/demo_smoke.split1/seed0/model.pt"
        for recipe in ("masked", "distilled")
    ]
    short = {"training.common.schedule.length": 2, "training.common.schedule.warmup": 0}

    answer = work.snakemake(*models, overlay={"set": short | {"training.common.batch_size": 2}})

    assert answer.returncode == 0, answer.stdout
    for model in models:
        history = read_history((work.folder / model).with_name("history.parquet"))
        assert history["backbone_change"].iloc[-1] > 0


@pytest.mark.release
def test_a_failed_job_is_debugged_and_resumed_on_two_processes(smoke, tmp_path, monkeypatch):
    work = smoke.copy(tmp_path / "work")
    monkeypatch.chdir(work.folder)
    for name, text in {"net.py": NET, "flow.py": STOPPING, "stop": ""}.items():
        (work.folder / name).write_text(text)

    failed = work.snakemake(PRETRAINED, overlay=CONFIG).stdout
    assert "debug: " in failed, failed
    command, keys = re.search("debug: (.*)", failed)[1].split(), "c\np 'at', step\nq\ny\n"
    debugged = subprocess.run(
        command, input=keys, env=environment(work.code), capture_output=True, text=True, check=False
    )
    assert "('at', 2)" in debugged.stdout

    (work.folder / "stop").unlink()
    resumed = work.snakemake(PRETRAINED, overlay=CONFIG | {"compute": {"num_processes": 2}})
    assert resumed.returncode == 0, resumed.stdout
    assert f"{RESUMED} 2 of 4" in resumed.stdout
    history = read_history((work.folder / PRETRAINED).with_name("history.parquet"))
    assert DIVIDED in history_remarks(history)

    tested = work.snakemake(f"{RUN}/test.parquet", f"{RUN}/retrieval.parquet", overlay=CONFIG)
    assert tested.returncode == 0, tested.stdout
    assert "R@1" in tested.stdout
    model = load_model(f"{RUN}/model.pt", backbone="net.py:build")
    video = next(work.folder.glob("results/data/demo_smoke/videos/**/*.avi"))
    assert model.predict(video).predicted in model.classes
    with pytest.raises(PipelineError, match="--backbone"):
        load_model(f"{RUN}/model.pt")

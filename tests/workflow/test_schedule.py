"""Which jobs Snakemake's scheduler starts, and with how many cores."""

import json
import re
import subprocess
import sys
from dataclasses import replace

import pytest
import yaml

from tests.simulated_cuda.machines import with_gpus
from tests.workflow.workspace import REPOSITORY, environment

pytestmark = pytest.mark.slow

RANDOM = "results/evaluation/smoke/random/split1/seed0/model.pt"


@pytest.mark.parametrize("num_cores", [8, 16])
def test_the_first_training_starts_before_most_flow(tmp_path, num_cores):
    options = str(num_cores), "--until-training", "--speed-up", "4000", "--shards", "0.2"

    printed = subprocess.check_output(
        [sys.executable, "-m", "tests.benchmarks.sleeping_jobs", *options],
        cwd=tmp_path,
        env=with_gpus(environment(REPOSITORY)),
    )

    assert json.loads(printed)["flow_done_percent"] < 15


def test_motionfit_is_scored_before_any_other_pretraining_takes_the_gpu(tmp_path):
    options = "16", "--speed-up", "40000", "--shards", "0.02"

    printed = subprocess.check_output(
        [sys.executable, "-m", "tests.benchmarks.sleeping_jobs", *options],
        cwd=tmp_path,
        env=with_gpus(environment(REPOSITORY)),
    )

    scores = [*json.loads(printed)["scores"]]
    pretrained = [row for row in scores if not row.startswith(("random", "mars"))]
    assert scores[0] == "random split1"
    assert pretrained[:3] == ["motionfit split1", "mers split1", "supervised split1"]
    assert pretrained.index("motionfit split2") < pretrained.index("mers split2")
    assert len(scores) == 15


@pytest.mark.parametrize(
    ("profile", "cores", "settings", "num_threads"),
    [
        ("default", "--cores 16", "device=cpu", 1),
        ("default", "--cores 16", "device=auto", 9),
        ("1_gpu", "--cores 2", "device=cuda", 2),
        ("1_gpu", "--cores 16", "num_workers=2", 3),
        ("8_gpus", "--cores 48", "device=cuda", 48),
        ("default", "--cores 12 --jobs 4", "jobs_per_gpu=2", 6),
        ("frozen", "--cores 16", "device=cuda", 9),
        ("slurm", "", "num_processes=4", 36),
        ("slurm", "", "device=cpu", 1),
    ],
)
def test_a_training_asks_for_the_cores_of_its_loader(
    workspace, profile, cores, settings, num_threads
):
    num_gpus = 8 if profile == "8_gpus" else 1
    work = replace(workspace(), variables=with_gpus(environment(REPOSITORY), num_gpus=num_gpus))
    options = ["--workflow-profile", str(REPOSITORY / "workflow/profiles" / profile)]
    options += ["--config", f"set=compute.{settings}", *cores.split()]

    answer = work.snakemake(RANDOM, "-n", *options)

    job = re.search(r"^rule finetune:\n(    .*\n)*", answer.stdout, re.MULTILINE)[0]
    assert (re.findall(r"threads: (\d+)", job) or ["1"]) == [str(num_threads)]


def test_every_profile_has_the_scheduler_that_handles_negative_priorities():
    profiles = REPOSITORY.glob("workflow/profiles/*/config.yaml")

    assert {yaml.safe_load(path.read_text()).get("scheduler") for path in profiles} == {"greedy"}

"""The papers' settings against a memory budget, planned on made-up files."""

import re
from dataclasses import replace

import pytest
import yaml

from pipelines.io.memory_budget import KEY
from pipelines.settings.sections import merged
from tests.papers import write_papers_datasets
from tests.workflow.workspace import REPOSITORY, Workspace

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def work(tmp_path_factory):
    names = ("ucf101", "kinetics400", "kinetics400_val", "kinetics600", "ssv2", "ava")
    config = {
        "views": {"kinetics400_without_ucf101": {"exclude_classes": ["waving hand"]}},
        "datasets": {name: {"num_shards": 1} for name in names},
        "compute": {"device_memory_gb": 24, "device": "cpu"},
    }
    work = Workspace.create(tmp_path_factory.mktemp("memory") / "work", config)
    write_papers_datasets(work.folder / "data")
    return work


def forecast_gb(answer):
    """Return the needs with whole batches, with activation checkpointing and with split batches."""
    assert answer.returncode == 0, answer.stdout
    line = re.search("GPU memory.*", answer.stdout)[0]
    return [float(number) for number in re.findall(r"([\d.]+) GB", line)[:3]]


def test_the_rehearsal_needs_the_memory_of_table_5_and_splits_no_batch(work):
    example = yaml.safe_load((REPOSITORY / "docs/examples/rehearsal.yaml").read_text())

    whole, recomputed, least = forecast_gb(work.snakemake("results/ucf101_table5.csv", "-n"))
    rehearsal = work.snakemake("results/rehearsal_table5.csv", "-n", overlay=example)

    assert recomputed < 24 < whole
    assert forecast_gb(rehearsal) == [whole, recomputed, least]
    assert re.search(r"^finetune +8$", rehearsal.stdout, re.MULTILINE)


@pytest.mark.parametrize(
    ("target", "table"),
    [("rehearsal_r50", "modist_table2"), ("rehearsal", "mosi_table1"), ("rehearsal", "idt_table1")],
)
def test_a_rehearsal_differs_from_its_table_only_in_schedules_and_clusters(work, target, table):
    example = yaml.safe_load((REPOSITORY / "docs/examples/rehearsal.yaml").read_text())

    def trainings(work, name):
        jobs = [job for _, job in work.arguments_of_jobs(f"results/{name}_{table}.csv")]
        jobs = [job for job in jobs if "recipe" in job]
        schedules = [job["recipe"].pop("schedule") for job in jobs]
        texts = {str([job["backbone"], job.get("clips"), job["recipe"]]) for job in jobs}
        lengths = {(schedule["unit"], schedule["length"]) for schedule in schedules}
        return {re.sub(r"'num_clusters': \d+", "", text) for text in texts}, lengths

    rehearsed, schedules = trainings(replace(work, base=merged(work.base, example)), target)

    assert rehearsed == trainings(work, "ucf101")[0]
    assert schedules == {("steps", 40)}


def test_every_training_of_every_table_fits_24_gb(work):
    tables = "ucf101_all_tables.md", "ssv2_modist_table4.csv", "ava_modist_table5.csv"

    whole, _, least = forecast_gb(work.snakemake(*(f"results/{name}" for name in tables), "-n"))

    assert least < 24 < 150 < whole


@pytest.mark.parametrize(
    ("key", "value"),
    [(KEY, 1), ("compute.num_nodes", 2), ("training.common.precision", "bfloat16")],
)
def test_what_cannot_run_is_refused_before_the_first_job(work, key, value):
    answer = work.snakemake("results/ucf101_table5.csv", overlay={"set": {key: value}})

    assert answer.returncode != 0
    assert key in answer.stdout
    assert not (work.folder / "logs").exists()

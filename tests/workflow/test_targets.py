"""Every target of config.yaml parses; without its data it stops with one message."""

import json
from collections import Counter
from pathlib import Path

import pytest

from tests.workflow.workspace import REPOSITORY, write_ucf101

pytestmark = pytest.mark.slow

# The table of encoders needs a published encoder; test_encoders.py makes a small one.
TABLES = sorted(
    path.stem
    for path in (REPOSITORY / "workflow/tables").glob("*.yaml")
    if path.stem not in ("encoders", "table5")
)
UCF101 = "results/ucf101_table5.csv"


def test_missing_data_stop_before_any_job_with_one_message(workspace):
    work = workspace()

    answer = work.snakemake(UCF101, "--cores", "1")

    assert answer.returncode != 0
    for part in (
        "dataset ucf101 is not there: looked for folder data/ucf101",
        "ucfTrainTestlist/classInd.txt, trainlist01.txt .. testlist03.txt",
        "University of Central Florida",
        "datasets.ucf101.root",
        # Whoever fetches UCF101 shall not meet a second message afterwards.
        "dataset kinetics400 is not there: looked for folder data/kinetics400",
    ):
        assert answer.stdout.count(part) == 1, answer.stdout
    assert f"(in {work.folder})" in answer.stdout
    assert "Traceback" not in answer.stdout
    assert "Exception" not in answer.stdout
    assert not (work.folder / "results").exists()
    assert list((work.folder / ".snakemake").glob("locks/*")) == []


def test_every_table_plans_with_the_values_of_the_papers(workspace):
    # What a demo's preset keeps as its own, such as sizes, is exchanged here alone.
    names = ("ucf101", "kinetics400", "kinetics400_val")
    few = {"ucf101": {"splits": ["split1"]}}
    views = {"kinetics400_without_ucf101": {"exclude_classes": ["waving"]}}
    datasets = {name: {"num_shards": 1} for name in names}
    work = workspace(datasets=datasets, targets=few, views=views)
    write_ucf101(work.folder / "data/ucf101")
    kinetics = work.folder / "data/kinetics400"
    for part in ("train", "val"):
        for name in ("juggling", "waving"):
            video = kinetics / part / name / f"{part}{name:>11.11}_000001_000011.mp4"
            video.parent.mkdir(parents=True)
            video.touch()

    jobs = work.arguments_of_jobs(*(f"results/ucf101_{name}.csv" for name in TABLES))

    assert sum(module.endswith(".build_table") for module, _ in jobs) == len(TABLES)
    frames = [Path(job["out"][0]) for module, job in jobs if module.endswith(".decode_frames")]
    # There are both kinds of source, and larger frames for networks that see more pixels.
    assert "kinetics400_val" in {path.parent.name for path in frames}
    assert len({path.parts[2] for path in frames}) > 1
    # No training is done twice in different folders.
    trainings = Counter(
        json.dumps(job | {"out": "", "history": ""}, sort_keys=True)
        for _, job in jobs
        if "history" in job
    )
    assert [text for text, count in trainings.items() if count > 1] == []


def test_a_sweep_tries_recipes_of_any_name(workspace):
    # The trials need three digits.
    trials = {"evaluation.methods.video_ir.schedule.length": list(range(2, 103))}
    stanza = {"target": "smoke", "overrides": {"validation.fraction": 0.5}}
    work = workspace(sweeps={"rates": stanza | {"grids": {"video_ir": trials}}})

    counts = work.counts("results/rates_sweep.csv")

    # What differs in fine-tuning alone is pretrained once.
    assert counts["pretrain"] == counts["build_sweep"] == 1
    assert counts["finetune"] == counts["test_model"] == 101


def test_where_networks_look_is_drawn_from_the_runs_of_a_table(workspace):
    figures = "results/figures"
    work = workspace()

    counts = work.counts(
        "results/smoke_modist_table2.csv",
        f"{figures}/attention/smoke/modist_linear/modist-random.png",
        f"{figures}/pretext/smoke/mosi/demo_smoke.split1/seed0.png",
        f"{figures}/retrieval/smoke/mosi/split1/seed0.png",
    )
    alone = work.counts("results/smoke_modist_table2.csv")

    assert counts["draw_attention"] == counts["draw_pretext"] == 1
    # What is retrieved by is as pretrained: nothing is fine-tuned for it.
    assert counts["draw_retrieval"] == counts["retrieve"] == 1
    # The figures need MoSI's network, and the flow that it is compared with.
    assert counts["pretrain"] == alone["pretrain"] + 1
    assert counts["extract_flow"] == 2
    # MoDist's probe is the table's; random weights have none there.
    assert counts["finetune"] == alone["finetune"] + 1


@pytest.mark.parametrize(
    ("file", "message"),
    [
        ("smoke_tabel5.csv", "did you mean results/smoke_table5.csv?"),
        ("evaluation/smoke/nope/split1/seed0/test.parquet", "'nope'; choices: random, "),
    ],
)
def test_a_wrong_path_ends_with_one_message(workspace, file, message):
    answer = workspace().snakemake(f"results/{file}", "-n")

    assert answer.returncode != 0
    assert message in answer.stdout
    assert "Traceback" not in answer.stdout
    assert "Exception" not in answer.stdout

"""What the workflow costs around its jobs: planning a large source, and running a small one."""

import re
import shutil
import time
from pathlib import Path

from tests.benchmarks.contest import Contest, benchmark, peak_mb
from tests.benchmarks.material import ROOT
from tests.benchmarks.whole_runs import cpu_seconds_of, thirty_clips
from tests.workflow.workspace import write_ucf101

NUM_VIDEOS, NUM_CLASSES, NUM_REPETITIONS = 240_000, 400, 3
TARGET = "results/ucf101_table5.csv"
LABEL = f"dry run of {TARGET}, source of 240,000 videos"
# 2,613 jobs, as for that table: four steps for each of 653 files, and rule all.
PLAIN = """
rule all:
    input: expand("{name}/4.txt", name=range(653))
rule step:
    output: "{name}/{step}.txt"
    input: lambda job: [f"{job.name}/{int(job.step) - 1}.txt"] if job.step != "1" else []
    params: job=lambda job: f"jobs/{job.name}-{job.step}.json"
    log: "logs/{name}/{step}.txt"
    shell: "python -m step {params.job} > {log}"
"""
# (seconds, jobs, peak MB) of each dry run of the table.
dry_runs: list[tuple[float, float, float]] = []


def dry_run(folder, snakefile, *targets):
    options = (*targets, "-n", "--quiet", "rules", "--snakefile", snakefile)
    started = time.perf_counter()
    peak = peak_mb("snakemake", *options, folder=folder)
    elapsed = time.perf_counter() - started
    total = re.search(r"^total\s+(\d+)", (folder / "printed.txt").read_text(), re.MULTILINE)
    return elapsed, float(total[1]), peak


@benchmark(f"{LABEL}, time", "s", "as many jobs of a plain Snakefile", 0.3)
def planning():
    """Of empty files in the official layout: a dry run opens no video."""
    work, plain = Path("dry-run"), Path("plain")
    for folder in (work, plain):
        folder.mkdir()
    (plain / "Snakefile").write_text(PLAIN)
    (work / "config.yaml").write_bytes((ROOT / "config.yaml").read_bytes())
    write_ucf101(work / "data/ucf101", [f"Class{index:03d}" for index in range(101)])
    classes = [work / f"data/kinetics400/train/class_{index:03d}" for index in range(NUM_CLASSES)]
    for folder in classes:
        folder.mkdir(parents=True)
    for number in range(NUM_VIDEOS):
        (classes[number % NUM_CLASSES] / f"{number:011d}_000010_000020.mp4").touch()

    def ours():
        dry_runs.append(dry_run(work, ROOT / "workflow/Snakefile", TARGET))
        return dry_runs[-1][0]

    return Contest(ours, lambda: dry_run(plain, "Snakefile")[0], NUM_REPETITIONS, False)


for index, (label, unit) in enumerate((("jobs", "jobs"), ("peak memory", "MB")), start=1):
    benchmark(f"{LABEL}, {label}", unit)(
        lambda index=index: Contest(lambda: dry_runs[-1][index], None, 1, has_warm_up=False)
    )


@benchmark("30 own clips to a page and a model", "CPU s", "its commands in one process", 0.6)
def own_clips():
    """30 clips of three classes, none of which was seen before."""
    folder = Path("own-clips")

    def ours():
        shutil.rmtree(folder, ignore_errors=True)
        for number, path in enumerate(thirty_clips()):
            clip = folder / "clips" / path.parent.name / f"{number}.avi"
            clip.parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(path, clip)
        return cpu_seconds_of("pipelines.cli.main", "train", "clips", folder=folder)

    def peer():
        return cpu_seconds_of("tests.benchmarks.one_process", folder=folder)

    # Both find compiled then what they use.
    ours()
    return Contest(ours, peer, repetitions=1, has_warm_up=False)

"""The manual's forecasts for the complete datasets, from dry runs on empty files.

In an empty folder, with the clone on PYTHONPATH and a simulated GPU:

    python -m tests.simulated_cuda.machines H200 python -m tests.benchmarks.forecasts

It writes forecasts.csv: the steps of docs/full_size.md on 16 cores, each without the jobs of
earlier steps, its cheap checks, each paper's main table on 16 and 32 cores, and each paper's total.
Kinetics has 340 x 256 px, except in the rows with 720p.
"""

import json
import multiprocessing
import shutil
import sys
from functools import partial
from pathlib import Path

import pandas as pd
import yaml

from pipelines.runner import start
from pipelines.runner.costs import estimates, forecast, work
from pipelines.runner.costs.work import Training
from pipelines.runner.run_forecast import RunForecast
from tests.benchmarks.paper_jobs import paper_of, papers
from tests.benchmarks.sleeping_jobs import WORKFLOW, pretend_full_size, write_datasets

NUM_CORES = 16
EXAMPLES = WORKFLOW.parent / "docs/examples"
PROFILE = "--workflow-profile", str(WORKFLOW / "profiles/1_gpu")
MAIN = {"methods": ["random", "motionfit"]}
STEPS = {
    "main comparison, one split": MAIN | {"splits": ["split1"]},
    "main comparison, three splits": MAIN,
    "other rows": {},
}
MAIN_TABLES = "table5", "modist_table2", "mosi_table1", "idt_table1"
EIGHT_WORKERS = {"compute": {"num_workers": 8}, "storage": {"frames": "h264"}}
DOWNSCALED = {"set": "trajectories.max_height_px=256"}


def read_mb_per_second(plan, jobs):
    """Return the highest rate at which a training reads frames and motion maps."""
    measured, rates = estimates.measured_throughputs(), [0]
    for group, (job, *_) in forecast.fitted_groups(plan, jobs):
        if isinstance(group.work, Training) and group.work.loading:
            samples = {
                part.dataset: forecast.sample_videos(plan, part.dataset) for part in group.videos
            }
            videos = [video for part in group.videos for video in part.like(samples[part.dataset])]
            loaded = group.work.volume(videos).loaded_mp
            num_bytes = sum(mp * measured.get(("read", store, "disk"), 0) for store, mp in loaded)
            total = estimates.Total.of(estimates.estimate_from_samples([group], samples))
            hours = max(total.gpu_hours, total.loading_hours / (jobs[job].needs.cores - 1))
            rates.append(group.repeats * num_bytes / 1e6 / (3600 * hours))
    return max(rates)


def add_row(name, profile, total, **cells):
    row = {"name": name, "profile": profile, **cells, "gpu_hours": total.gpu_hours}
    row |= {"core_hours": total.cpu_hours + total.loading_hours}
    row |= {"loading_hours": total.loading_hours, "disk_gb": total.disk_gb}
    with Path("rows.jsonl").open("a") as file:
        file.write(f"{json.dumps(row)}\n")


def dry_run(target, *options, num_cores=NUM_CORES):
    pretend_full_size(num_cores)
    sys.argv = ["snakemake", target, "-n", "-s", str(WORKFLOW / "Snakefile"), "--quiet", "all"]
    sys.argv += ["--cores", str(num_cores), *options]
    start.run_snakemake()


def forecast_step(name, config, done, table="ucf101_table5", num_cores=NUM_CORES):
    def waiting_jobs(session):
        jobs = all_jobs(session)
        waiting = dict.fromkeys(job for job in jobs if job.outputs[0] not in finished)
        return {
            job: jobs[job]._replace(
                dependencies=waiting.keys() & jobs[job].dependencies,
                awaited=waiting.keys() & jobs[job].awaited,
            )
            for job in waiting
        }

    def lines(run, jobs):
        estimate = run.of(jobs)
        rate = read_mb_per_second(run._plan, jobs)
        add_row(
            name, "1_gpu", estimate.total, hours=estimate.seconds / 3600, read_mb_per_second=rate
        )
        done.extend([str(job.outputs[0]) for job in jobs if job.name != "build_table"])
        return []

    all_jobs, finished = RunForecast.waiting_jobs, {*done}
    RunForecast.waiting_jobs, RunForecast.dry_run_lines = waiting_jobs, lines
    Path("step.yaml").write_text(json.dumps(config))
    dry_run(f"results/{table}.csv", *PROFILE, "--configfile", "step.yaml", num_cores=num_cores)


def forecast_papers(*options, suffix=""):
    def lines(run, jobs):
        plan = run._plan
        alone = {"MotionFit, Table 5 alone": paper_of(plan, ["ucf101_table5"])}
        for name, paper in (alone | papers(plan)).items():
            datasets = estimates.datasets_of(paper.jobs)
            samples = {dataset: forecast.sample_videos(plan, dataset) for dataset in datasets}
            total = estimates.Total.of(forecast.estimate_from_samples(paper.jobs, samples))
            add_row(name + suffix, "1_gpu" if options else "", total)
        return []

    RunForecast.dry_run_lines = lines
    dry_run("results/ucf101_plan.csv", *options)


def main():
    def run(function, *arguments):
        process = multiprocessing.get_context("fork").Process(target=function, args=arguments)
        process.start()
        process.join()
        assert process.exitcode == 0

    write_datasets(1.0)
    done = multiprocessing.Manager().list()
    for name, target in STEPS.items():
        run(forecast_step, name, {"targets": {"ucf101": target}}, done)
    run(forecast_step, "all rows at once", {}, [])
    for table in MAIN_TABLES:
        target = f"ucf101_{table}"
        run(forecast_step, f"{table}, 32 cores", {}, [], target, 32)
        if table != "table5":  # "All rows at once" has 16 cores.
            run(forecast_step, f"{table}, 16 cores", {}, [], target)
            run(
                forecast_step, f"{table}, 32 cores, 8 workers, H.264", EIGHT_WORKERS, [], target, 32
            )
    shutil.copytree(EXAMPLES / "tables", "tables")
    Path("data/weights").mkdir()
    Path("data/weights/maclr.pyth").touch()
    checks = yaml.safe_load((EXAMPLES / "checks.yaml").read_text())
    for path in sorted(Path("tables").iterdir()):
        run(forecast_step, f"check_{path.stem}", checks, [], f"check_{path.stem}")
    run(forecast_papers)
    run(forecast_papers, *PROFILE)
    work.TYPICAL_VIDEOS["kinetics"] = work.TypicalVideo(300, 30.0, 720, 1280)
    for table in MAIN_TABLES:
        run(forecast_step, f"{table}, 32 cores, 720p", {}, [], f"ucf101_{table}", 32)
    name = "idt_table1, 32 cores, 720p, tracked at 256 px"
    run(forecast_step, name, DOWNSCALED, [], "ucf101_idt_table1", 32)
    run(partial(forecast_papers, suffix=", 720p"))
    pd.read_json("rows.jsonl", lines=True).round(1).to_csv("forecasts.csv", index=False)


if __name__ == "__main__":
    main()

"""A table's real jobs under Snakemake's real scheduler, with commands that only sleep.

In an empty folder, with the clone on PYTHONPATH:

    python -m tests.simulated_cuda.machines "RTX 4090" python -m tests.benchmarks.sleeping_jobs 16

It prints a row for that many cores: what is done when the first training starts, the hour of each
score, and the hours of the whole run. Jobs sleep for the cost model's time on the complete
datasets, which is stored in hours.csv; an existing file is used, so that two versions can get the
same durations.
"""

import argparse
import json
import os
import random
import sys
import threading
import time
from collections import Counter
from pathlib import Path

import pandas as pd
from msgspec.structs import replace

import pipelines
from pipelines.runner import cores, snakemake_run, start
from pipelines.runner.costs import forecast, work
from pipelines.runner.plan import storage

WORKFLOW = Path(pipelines.__file__).parents[1] / "workflow"
# Empty files stand in for the videos of each dataset, and each counts as this many.
VIDEOS_PER_FILE = {"ucf101": 10, "kinetics400": 100, "kinetics400_val": 100}
# To start Python and load a network; the rest of a job without a cost model.
START_SECONDS = 7


def write_datasets(share):
    """Write 13,320 and 260,000 videos, in a share of their usual 52 and 481 shards."""
    names = [f"c{n % 9}/v_c{n % 9}_g{n // 9:03}_c01.avi" for n in range(1332)]
    files = {"ucf101/ucfTrainTestlist/classInd.txt": [f"{n + 1} c{n}" for n in range(9)]}
    for split in range(3):
        tested = names[378 * split : 378 * (split + 1)]
        files[f"ucf101/ucfTrainTestlist/testlist0{split + 1}.txt"] = tested
        files[f"ucf101/ucfTrainTestlist/trainlist0{split + 1}.txt"] = sorted({*names} - {*tested})
    files |= {f"ucf101/UCF-101/{name}": [name] for name in names}
    lines = (WORKFLOW / "lists/kinetics400_in_ucf101.txt").read_text().splitlines()
    classes = [line for line in lines if line and not line.startswith("#")]
    classes += [f"c{n}" for n in range(len(classes), 400)]
    for n in range(2600):
        folder = f"kinetics400/{'train' if n < 2400 else 'val'}/{classes[n % 400]}"
        files[f"{folder}/{n:011}.mp4"] = [str(n)]
    for name, lines in files.items():
        (path := Path("data", name)).parent.mkdir(parents=True, exist_ok=True)
        path.write_text("\n".join(lines) + "\n")
    shards = {"ucf101": round(52 * share), "kinetics400": round(481 * share)}
    datasets = {name: {"num_shards": count} for name, count in shards.items()}
    Path("config.yaml").write_text(json.dumps({"datasets": datasets}))
    return sum(shards.values())


def pretend_full_size(num_cores):
    """Let the cost model see the complete datasets, on that many of its reference cores."""
    like = work.Videos.like

    def scaled(videos, sample):
        count = VIDEOS_PER_FILE.get(videos.dataset, 1) * videos.num_videos
        return like(replace(videos, num_videos=count), sample)

    work.Videos.like = scaled
    forecast.slowness = forecast.flow_slowness = lambda: 1.0
    work.TYPICAL_VIDEOS["folder"] = work.TYPICAL_VIDEOS["kinetics"]  # For kinetics400_val.
    storage.is_large = lambda plan, dataset: dataset.startswith("kinetics")
    cores.memory_mb = lambda: 64_000
    os.sched_getaffinity = lambda pid: {*range(num_cores)}


class SleepingJobs:
    """Replaces `run_job`, and notes when the GPU is held."""

    def __init__(self, speed_up, num_flow_jobs, stops_at_training):
        self._speed_up, self._num_flow_jobs = speed_up, num_flow_jobs
        self._stops_at_training, self._lock = stops_at_training, threading.Lock()
        self._done, self._started, self._gpu_seconds = Counter(), None, 0.0
        self.hours, self.result = None, {}

    def __call__(self, rule, job, environment):
        began = time.monotonic()
        with self._lock:
            self._started = self._started or began
            if "history" in job["output"].keys() and not self.result:  # noqa: SIM118
                self.result["first_training_hours"] = self._hours(began - self._started)
                percent = 100 * self._done["extract_flow"] / self._num_flow_jobs
                self.result["flow_done_percent"] = round(percent, 1)
                if self._stops_at_training:
                    self.report()
        time.sleep(self._seconds(rule.name, job) / self._speed_up)
        for path in job["output"]:
            with Path(path).open("wb") as file:  # Sparse; the scheduler prefers large inputs.
                is_large = job["wildcards"].get("dataset") == "kinetics400"
                file.truncate((3 if is_large else 1) * (10**8 if ".h5" in path else 10))
        job["bench_record"].running_time, job["bench_record"].process_gone = 1, True
        with self._lock:
            self._done[rule.name] += 1
            self._gpu_seconds += (time.monotonic() - began) * job["resources"].get("gpu", 0)
            self._ended = time.monotonic()
            if rule.name == "test_model":
                row = f"{job['wildcards'].method} {job['wildcards'].split}"
                self.result.setdefault("scores", {})[row] = self._hours(self._ended - self._started)

    def _seconds(self, rule, job):
        rows = self.hours[self.hours["stage"] == rule]
        if dataset := job["wildcards"].get("dataset"):
            rows = rows[rows["videos"] == dataset]
        if rows.empty:
            return START_SECONDS
        total = rows[["gpu_hours", "cpu_hours", "loading_hours"]].sum() / rows["jobs"].sum()
        hours, num_workers = total["cpu_hours"], job["threads"] - 1
        if job["resources"].get("gpu") and num_workers:
            hours = max(total["gpu_hours"], total["loading_hours"] / num_workers)
        elif job["resources"].get("gpu"):
            hours = total["gpu_hours"] + total["loading_hours"]
        return START_SECONDS + 3600 * hours * random.uniform(0.9, 1.1)

    def _hours(self, seconds):
        return round(seconds * self._speed_up / 3600, 1)

    def report(self):
        if not self._stops_at_training:
            seconds = self._ended - self._started
            self.result["hours"] = self._hours(seconds)
            self.result["gpu_idle_percent"] = round(100 - 100 * self._gpu_seconds / seconds, 1)
        sys.stdout.write(f"{json.dumps(self.result)}\n")
        sys.stdout.flush()
        os._exit(0)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("cores", type=int)
    parser.add_argument("--table", default="table5")
    parser.add_argument("--speed-up", type=float, default=400)
    parser.add_argument("--shards", type=float, default=1.0, help="share of the usual number")
    parser.add_argument("--until-training", action="store_true")
    parser.add_argument("options", nargs="*", help="further options of Snakemake, after --")
    args = parser.parse_intermixed_args()
    jobs = SleepingJobs(args.speed_up, write_datasets(args.shards), args.until_training)
    estimate = forecast.estimate_from_samples

    def stored(groups, samples):
        table = estimate(groups, samples)
        if not Path("hours.csv").exists():
            labelled = table.assign(
                stage=[group.rule for group in groups],
                videos=["+".join(part.dataset for part in group.videos) for group in groups],
                jobs=[group.num_jobs for group in groups],
            )
            labelled[labelled["videos"] != ""].to_csv("hours.csv", index=False)
        jobs.hours = pd.read_csv("hours.csv")
        return table

    forecast.estimate_from_samples, snakemake_run.run_job = stored, jobs
    pretend_full_size(args.cores)
    sys.argv = ["snakemake", f"results/ucf101_{args.table}.csv", "-s", str(WORKFLOW / "Snakefile")]
    sys.argv += ["--workflow-profile", str(WORKFLOW / "profiles/1_gpu"), "--cores", str(args.cores)]
    sys.argv += [*args.options, "--quiet", "all"]
    try:
        start.run_snakemake()
    finally:
        if jobs.result:
            jobs.report()


if __name__ == "__main__":
    main()

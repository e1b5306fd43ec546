"""Keep the outputs that a run would overwrite, and reuse them if their inputs are unchanged.

Snakemake starts every job after one that has run, even if that wrote the same content again.
"""

import csv
import logging
from collections.abc import Callable, Container, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any

from pipelines.io.atomic import digest_of
from pipelines.io.content import content_digest
from pipelines.io.former_outputs import BENCHMARK, LOG, FormerOutputs, digest_path, remove_version
from pipelines.plan.job import Snakemake
from pipelines.runner.jobs import single_jobs

# The expensive rules that read their inputs whole. A training reads only some videos of its shards,
# so it compares them itself: see `pipelines.training.training_data`.
REUSABLE_RULES = {
    *("decode_frames", "extract_flow", "extract_edges", "encode_frames", "detect_people"),
    *("track_trajectories", "sample_descriptors", "fit_encoder", "encode_fisher"),
    *("cluster_vectors", "extract_features", "fit_clusters", "assign_pseudolabels"),
    *("extract_student_inputs", "train_student", "train_network"),
}
# Inputs that only tell Snakemake when to start a job, and that come and go.
UNREAD_INPUTS = ("download", "stand_in")
REUSED = "reused the former result, since the content of its inputs is unchanged"

JobVariables = Mapping[str, Any]  # The names that a rule's command can use, such as `input`.
RunJob = Callable[[Snakemake, JobVariables], None]


def is_training(rule: Snakemake) -> bool:
    return bool(rule.output.get("history"))


class OutputKeeper(logging.Handler):
    """Log handler that keeps the outputs of some rules' jobs just before they start.

    Not all jobs are known when the run begins: Snakemake plans further ones after a checkpoint.
    """

    def __init__(self, workflow: Snakemake, rules: Container[Snakemake]) -> None:
        super().__init__()
        self._workflow, self._rules = workflow, rules
        self._kept: dict[Snakemake, FormerOutputs] = {}  # By job.

    def emit(self, record: logging.LogRecord) -> None:
        if getattr(record, "event", None) != "job_started":
            return
        for job in single_jobs(self._workflow.scheduler.running):
            if job.rule in self._rules and job not in self._kept:
                self._keep(job)

    def _keep(self, job: Snakemake) -> None:
        former = self._kept[job] = FormerOutputs(job.output)
        if Path(job.output[0]).is_file():
            reports = {LOG: Path(job.log[0]), BENCHMARK: Path(job.benchmark)}
            former.keep(reports, is_training(job.rule))
        if _is_forced(self._workflow, job):
            former.prevent_reuse()

    def remove_duplicates(self) -> None:
        """Leave only the outputs that were replaced or deleted."""
        for former in self._kept.values():
            former.remove_duplicates()


def _is_forced(workflow: Snakemake, job: Snakemake) -> bool:
    """Return whether the command line forces a job. Snakemake also forces interrupted ones."""
    dag, settings = workflow.dag, workflow.dag_settings
    if job.rule in dag.forcerules:
        return True
    may_force_files = settings.forcetargets or settings.forcerun
    return bool(may_force_files) and not dag.forcefiles.isdisjoint(job.output)


def run_or_reuse(run: RunJob, rule: Snakemake, job: JobVariables) -> None:
    """Run a job of `REUSABLE_RULES`, unless a former version has the same inputs."""
    former, digest = FormerOutputs(job["output"]), _input_digest(job)
    digest_path(Path(job["output"][0])).unlink(missing_ok=True)
    if version := former.find(digest):
        former.restore(version)
        _restore_reports(version, job)
        return
    run(rule, job)
    former.record(digest)
    for version in former.versions():  # The disk may have no room for all shards twice.
        remove_version(version)


def run_training(run: RunJob, rule: Snakemake, job: JobVariables) -> None:
    """Run a training, whose command may restore a former network."""
    record = digest_path(Path(job["output"][0]))
    record.unlink(missing_ok=True)
    run(rule, job)
    with suppress(FileNotFoundError):  # It could not identify its videos.
        if version := FormerOutputs(job["output"]).find(record.read_text("utf-8")):
            _restore_reports(version, job)


def _input_digest(job: JobVariables) -> str:
    paths: list[str] = []
    for name, files in job["input"].items():
        if name not in UNREAD_INPUTS:
            paths += [files] if isinstance(files, str) else files
    # The outputs' folder is named by the settings, and the root only locates the videos.
    params = [value for name, value in job["params"].items() if name not in ("settings", "root")]
    return digest_of(f"{content_digest(map(Path, paths))} {params}".encode())


def _restore_reports(version: Path, job: JobVariables) -> None:
    """Give a job the log and the benchmark of the run that computed its outputs."""
    log = (version / LOG).read_bytes() if (version / LOG).is_file() else b""
    Path(job["log"][0]).write_bytes(log + f"{REUSED}\n".encode())
    record = job["bench_record"]
    record.running_time, record.data_collected, record.process_gone = 0.0, False, True
    with suppress(OSError, KeyError, ValueError):  # What was not measured is NA.
        lines = (version / BENCHMARK).read_text("utf-8").splitlines()
        (measured,) = csv.DictReader(lines, delimiter="\t")
        record.running_time = float(measured["s"])
        record.cpu_usage = float(measured["mean_load"]) * record.running_time
        for name in ("max_rss", "max_vms", "max_uss", "max_pss", "io_in", "io_out", "cpu_time"):
            setattr(record, name, measured[name])
        record.data_collected = record.running_time > 0

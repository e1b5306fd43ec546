"""Continue a job that a scheduler has stopped at its time limit, if it has made progress."""

import logging
import re

from pipelines.io.progress import CHECKPOINT_SAVED, RESULTS_SAVED
from pipelines.runner.plan.job import Snakemake
from pipelines.runner.terminal import read_log

# How the Slurm plugin reports a job that has reached its time limit.
TIMEOUT = "SLURM status is: 'TIMEOUT'"
_SAVED = re.compile(rf"^(.*(?:{CHECKPOINT_SAVED} (\d+)|{RESULTS_SAVED}))", re.MULTILINE)
_CRASH = re.compile(r"^(\d\d:\d\d:\d\d ERROR |Traceback |Fatal Python error)", re.MULTILINE)
# torchrun answers a scheduler's SIGTERM with a traceback.
_TERMINATED = re.compile(r"SignalException: Process \d+ got signal")


class TimeLimits(logging.Handler):
    """Log handler that refunds a timed-out attempt, so that it uses no retry and adds no memory.

    Snakemake then submits the job again, which also works where Slurm does not requeue jobs.
    """

    def __init__(self, workflow: Snakemake, is_slurm: bool = True) -> None:
        super().__init__()
        self._workflow, self._is_slurm = workflow, is_slurm
        self._saved: dict[int, str] = {}  # Each job's last line of `_SAVED`, at its last timeout.

    def emit(self, record: logging.LogRecord) -> None:
        fields = vars(record)
        if fields.get("event") != "job_error":
            return
        if self._is_slurm and TIMEOUT not in (fields.get("rule_msg") or ""):
            return
        for job in [*self._workflow.scheduler.running]:
            if job.jobid != fields["jobid"] or not job.log:
                continue
            text = read_log(job.log[0])
            # Only Slurm reports timeouts. With other schedulers, assume a timeout unless the job
            # logged an error.
            if not self._is_slurm and _CRASH.search(text) and not _TERMINATED.search(text):
                continue
            *_, (line, step) = [("", ""), *_SAVED.findall(text)]
            # An attempt that never started leaves the former one's log.
            if line and line != self._saved.get(job.jobid):
                self._saved[job.jobid] = line
                # `continues_after` tells the other log handlers that this is no failure.
                fields["continues_after"] = f"step {step}" if step else "its saved results"
                fields["paused_by"] = (
                    "time limit" if self._is_slurm else "killed, as at a time limit"
                )
                # Snakemake's scheduler adds 1 again, so this attempt uses no retry.
                job.attempt -= 1

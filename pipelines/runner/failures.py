"""Why jobs failed, from their logs and from the messages of Snakemake and its executor."""

import logging
import re
import shutil
import time
from collections import defaultdict
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from pipelines.io.errors import PipelineError
from pipelines.runner import slurm
from pipelines.runner.jobs import pdb_command
from pipelines.runner.schedulers import MESSAGES
from pipelines.runner.slurm import CountWorkers, assume_most_workers
from pipelines.runner.terminal import job_name, read_log

# Lines that `pipelines.io.command` logs.
_ERROR = re.compile(r"^\d\d:\d\d:\d\d ERROR (\w+Error: )?")
_PROGRESS = re.compile(r"^\d\d:\d\d:\d\d (DEBUG|INFO|WARNING) ")
# Matches a traceback line in a user's code: only the user's files have relative paths.
_OWN_FRAME = re.compile(r' +File "[^/:"][^:"]*\.py", line')
_WORD = re.compile(r"\w")
# The parts of an executor's message that explain nothing: its command line, and stock phrases.
_FILLER = re.compile(
    r"\s*(sbatch call:.*|For further error details .*|Detailed failure reason .*)", re.DOTALL
)
SCHEDULER_LOGS = "logs/cluster/{rule}.*.log"  # See workflow/schedulers/common.sh.
MAX_REASON = 2000
MIN_FREE_BYTES = 2**20


@dataclass
class Attempts:
    """What is known about all attempts of one job."""

    rule: str
    name: str
    logs: list[str] = field(default_factory=list)  # Log files of the last attempt that wrote any.
    reasons: list[str] = field(default_factory=list)
    # The log's modification time before this attempt. If that time is unchanged after a failure,
    # the job's command never started.
    log_time: int | None = None
    pdb_command: str = ""
    num_workers: int = 0  # Data loader workers per process.


class Failures(logging.Handler):
    """Log handler that collects the reason of each failed attempt."""

    def __init__(self, count_workers: CountWorkers = assume_most_workers) -> None:
        super().__init__()
        self._count_workers = count_workers
        self.started: dict[int, Attempts] = {}
        self._group_errors: dict[int, Mapping[str, Any]] = {}
        self._start_ns = time.time_ns()

    def emit(self, record: logging.LogRecord) -> None:
        fields, event = vars(record), getattr(record, "event", None)
        if "continues_after" in fields:
            return  # See `TimeLimits`.
        if event == "job_info":
            rule, logs = fields["rule_name"], [*fields["log"]]
            job = Attempts(rule, job_name(rule, fields["wildcards"]))
            job = self.started.setdefault(fields["jobid"], job)
            job.log_time = _modified(logs[0]) if logs else None
            job.num_workers = self._count_workers(
                fields.get("threads", 1), fields.get("resources", {})
            )
        elif event == "group_error":
            for about in fields["job_error_info"]:
                self._group_errors[about["jobid"]] = fields
        elif event == "job_error" and fields["jobid"] in self.started:
            self._add_reason(self.started[fields["jobid"]], fields)

    def _add_reason(self, job: Attempts, fields: Mapping[str, Any]) -> None:
        group = self._group_errors.get(fields["jobid"], {})
        logs = [*fields["log"], *group.get("aux_logs", ())]
        lines = [read_log(log).splitlines() for log in logs] or [[]]
        if logs and _modified(logs[0]) == job.log_time:
            lines[0] = []
        message = _FILLER.sub("", fields.get("rule_msg") or group.get("executor_msg") or "")
        executor_lines = [line for log in lines[1:] for line in log]
        parts = slurm.explain(job.rule, message, executor_lines, job.num_workers)
        parts += _scheduler_reason(fields, group)
        if not reason_in(lines[0], is_explained=True) and self._has_logged_error(group):
            parts.append("another job of its group has failed")
        is_explained = bool({*parts} - {"Slurm reports FAILED."})
        reason = "\n".join(filter(None, [reason_in(lines[0], is_explained), *parts]))
        job.reasons.append(reason if len(reason) <= MAX_REASON else f"{reason[:MAX_REASON]} ...")
        written = [log for log, content in zip(logs, lines, strict=False) if content]
        job.logs = written or job.logs
        if lines[0]:
            with suppress(OSError, ValueError, PipelineError):  # For example, the disk is full.
                job.pdb_command = pdb_command(fields.get("shellcmd") or "", Path(logs[0]))

    def _has_logged_error(self, group: Mapping[str, Any]) -> bool:
        """Return whether any job of a failed group has logged an error in this attempt."""
        members = (about for about in group.get("job_error_info", ()) if about.get("log"))
        return any(
            reason_in(read_log(about["log"][0]).splitlines(), is_explained=True)
            for about in members
            if about["jobid"] in self.started
            and _modified(about["log"][0]) != self.started[about["jobid"]].log_time
        )

    def last_reason(self, job_id: int) -> str:
        return self.started[job_id].reasons[-1]

    def summary(self, failed: Collection[int], caveat: str = "") -> str:
        groups = defaultdict[tuple[str, ...], list[Attempts]](list)
        # An executor may refuse a job before it has logged its start.
        jobs = [self.started.get(number) or Attempts("", f"job {number}") for number in failed]
        for job in sorted(jobs, key=lambda job: job.name):
            # A retry with more memory may fail for another reason than the first attempt.
            groups[(*dict.fromkeys(job.reasons),)].append(job)
        lines = ["1 job failed:" if len(failed) == 1 else f"{len(failed)} jobs failed:"]
        for reasons, jobs in sorted(groups.items()):
            details = "\n".join(reasons).splitlines() or ["see Snakemake's message above"]
            details += [f"log: {log}" for log in jobs[0].logs]
            pattern = SCHEDULER_LOGS.format(rule=jobs[0].rule)
            if any((_modified(str(log)) or 0) > self._start_ns for log in Path().glob(pattern)):
                details.append(f"the scheduler's output, which may give another cause: {pattern}")
            if jobs[0].pdb_command:
                details.append(f"debug: {jobs[0].pdb_command}")
            lines += [*(f"  {job.name}" for job in jobs), *(f"    {line}" for line in details)]
        lines.append(
            f"Finished work is kept. Fix the cause, then run the same command again{caveat}."
        )
        return "\n".join(lines)


def reason_in(lines: Sequence[str], is_explained: bool = False) -> str:
    """Return the last error in a command's log, or else its last non-blank line.

    An empty log, or one that ends with a progress message, means that the job was killed. The
    cause is guessed only if no other message explains the failure.
    """
    errors = [line for line in lines if _ERROR.match(line)]
    worded = [line for line in lines if _WORD.search(line)]
    reason = _ERROR.sub("", (errors or worded or [""])[-1].strip())
    if reason and not _PROGRESS.match(reason):
        own_frames = [line.strip() for line in lines if _OWN_FRAME.match(line)]
        return "\n".join([reason, *own_frames[-1:]])
    if not is_explained and shutil.disk_usage(".").free < MIN_FREE_BYTES:
        return "the disk is full, so the job could not even write its log"
    last = f" after: {reason}" if reason else ", before it logged anything"
    return "" if is_explained else f"it was probably killed for lack of memory or time{last}"


def _scheduler_reason(fields: Mapping[str, Any], group: Mapping[str, Any]) -> list[str]:
    external_id = (group or fields.get("aux", {})).get("external_jobid")
    return [*filter(None, read_log(f"{MESSAGES}/{external_id}.reason").splitlines())]


def _modified(path: str) -> int | None:
    with suppress(OSError):
        return Path(path).stat().st_mtime_ns
    return None

"""Watch Slurm's queue for the jobs that its Snakemake plugin would wait for forever."""

import logging
import os
import re
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager

from snakemake.jobs import GroupJob

from pipelines.runner.plan.job import Snakemake
from pipelines.runner.slurm import CountWorkers, ask, assume_most_workers, is_elsewhere
from pipelines.runner.slurm_advice import advice
from pipelines.runner.watching import repeating

log = logging.getLogger(__name__)

# Pending reasons that persist even after other jobs finish (see `man squeue`).
BLOCKED = re.compile(
    r"Partition(TimeLimit|NodeLimit|Config|Down|Inactive)|PerJob|PerNode|MaxWall|QOSMin|Invalid"
    r"|NotAllowed|BadConstraints|(?<!Run)Minutes(Limit)?$|GrpWall|MaxMemPerLimit|held",
    re.IGNORECASE,
)
# Limits on the total resources of a user's, account's or QOS's jobs. A single job may exceed one.
SHARED_LIMIT = re.compile(r"(Max|Grp)(Cpu|Mem|GRES|Node|Billing)|(QOS|Association)Resource", re.I)
# Job states that count towards those shared limits.
ACTIVE = {"RUNNING", "CONFIGURING", "COMPLETING", "SUSPENDED"}
# Number of queue checks to wait before warning of a pending job. Slurm updates a job's pending
# reason only when it tries to schedule that job again.
NUM_IDLE_CHECKS = 2
SUBMITTED = re.compile(r"Job (\S+) has been submitted with SLURM jobid (\d+)")
STOPPING = "Terminating processes on user request"
# A job counts as lost if Slurm has not listed it for this long. The Slurm plugin polls at least
# every three minutes, so it would have noticed a normal end.
LOST_SECONDS = 600


class Queue(logging.Handler):
    """The submitted jobs of one run, whose Slurm ids it takes from the plugin's messages."""

    def __init__(
        self,
        workflow: Snakemake,
        settings: Snakemake,
        count_workers: CountWorkers = assume_most_workers,
    ) -> None:
        super().__init__()
        self._workflow, self._count_workers = workflow, count_workers
        self._slurm_ids: dict[str, str] = {}
        self._seconds = settings.init_seconds_before_status_checks
        self._may_requeue = settings.requeue
        # The plugin leaves jobs in these states to Slurm, which may never requeue them.
        self._interrupted = {"PREEMPTED", *(["NODE_FAIL"] if settings.requeue else [])}
        # Numbers of consecutive checks that found a job interrupted, or not listed any more.
        self._num_interrupted: Counter[str] = Counter()
        self._num_unlisted: dict[str, int] = {}
        self._num_idle = 0  # Consecutive checks at which none of the user's jobs was active.
        self._warnings: set[str] = set()
        self._is_stopping = False

    def emit(self, record: logging.LogRecord) -> None:
        if match := SUBMITTED.match(str(record.msg)):
            self._slurm_ids[match[1]] = match[2]
        if (match and self._is_stopping) or str(record.msg).startswith(STOPPING):
            self.cancel()

    def cancel(self) -> None:
        """Cancel this run's jobs, including those that the plugin is polling or submitting."""
        self._is_stopping = True
        # Skip jobs on other clusters, since their ids may belong to different jobs here.
        if ids := [key for key, job in self._jobs().items() if not is_elsewhere(job.resources)]:
            ask("scancel", *ids)

    @contextmanager
    def watching(self) -> Iterator[None]:
        """Check the queue in the background, at the plugin's initial polling interval."""
        try:
            with repeating(self.check, self._seconds):
                yield
        except BaseException:
            self.cancel()
            raise

    def _jobs(self) -> dict[str, Snakemake]:
        scheduler, ids = self._workflow.scheduler, self._slurm_ids
        running = [*scheduler.running] if scheduler else []
        return {ids[str(job.jobid)]: job for job in running if str(job.jobid) in ids}

    def check(self) -> None:
        """Requeue interrupted jobs, and warn about those that can't start or have vanished."""
        jobs = self._jobs()
        options = "--noheader", "--states=all", f"--user={os.getuid()}", "--format=%i|%T|%r"
        if not jobs or (text := ask("squeue", *options)) is None:
            return
        rows = re.findall(r"^(\w+)\|(\w+)\|?(.*)", text, re.MULTILINE)
        listed = {slurm_id: (state, reason) for slurm_id, state, reason in rows}
        # This run may itself be a Slurm job; waiting for it to end would not free any limit.
        active = {slurm_id for slurm_id, (state, _) in listed.items() if state in ACTIVE}
        self._num_idle = 0 if active - {os.getenv("SLURM_JOB_ID")} else self._num_idle + 1
        for slurm_id, job in jobs.items():
            if slurm_id in listed:
                self._num_unlisted[slurm_id] = 0
                self._check_listed(slurm_id, job, *listed[slurm_id])
            elif slurm_id in self._num_unlisted:
                self._num_unlisted[slurm_id] += 1
                if self._num_unlisted[slurm_id] * self._seconds > LOST_SECONDS:
                    self._warn(
                        f"Slurm no longer lists job {slurm_id} ({job.name}), and its outcome is "
                        "unknown. Stop this run, and repeat it with --slurm-status-command sacct."
                    )

    def _check_listed(self, slurm_id: str, job: Snakemake, state: str, reason: str) -> None:
        if state == "PENDING":
            self._check_pending(job, reason)
        count = self._num_interrupted[slurm_id] + 1 if state in self._interrupted else 0
        self._num_interrupted[slurm_id] = count
        # Wait for a second check, since Slurm may be about to requeue the job itself.
        if count == 2 and self._may_requeue and ask("scontrol", "requeue", slurm_id) is not None:
            log.warning(f"Job {slurm_id} ({job.name}) ended as {state}, and was requeued.")
        elif count == 3:
            # Report the job as failed, as an executor would, so that Snakemake's `retries` applies.
            job.log_error(f"Slurm reports {state}, and does not requeue the job.")
            self._workflow.scheduler.error_callback(job)

    def _check_pending(self, job: Snakemake, reason: str) -> None:
        if BLOCKED.search(reason):
            problem = f"Slurm does not start the jobs of {job.name}: {reason}."
        elif SHARED_LIMIT.search(reason) and self._num_idle >= NUM_IDLE_CHECKS:
            problem = (
                f"Slurm does not start the jobs of {job.name}, although none of yours is running: "
                f"{reason}."
            )
            if "PerUser" not in reason:
                problem += " They may only be waiting for other users who share this limit."
        else:
            return
        members = job.jobs if isinstance(job, GroupJob) else [job]
        rules = sorted({member.name for member in members})
        num_workers = max(self._count_workers(job.threads, job.resources) for job in members)
        self._warn(f"{problem} {advice(rules, reason, num_workers)}")

    def _warn(self, message: str) -> None:
        if message not in self._warnings:
            self._warnings.add(message)
            log.warning(message.strip())

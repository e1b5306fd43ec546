"""Scripts in place of Grid Engine, PBS, LSF and HTCondor, with the answers of their manuals."""

from pathlib import Path
from typing import NamedTuple

from tests.workflow.slurm_cluster import wait_until


class StandIn(NamedTuple):
    """A scheduler's programs, and shell code for their answers about the job `$id`."""

    submit: str
    query: str
    cancel: str
    accepted: str
    waiting: str
    running: str
    forgotten: str
    # The scheduler has given up on the job, for this reason.
    given_up: str
    reason: str


STAND_INS = {
    "sge": StandIn(
        *("qsub", "qstat", "qdel"),
        accepted="echo $id",
        waiting="echo job_number: 7",
        running="echo job_number: 7; echo 'usage    1:   cpu=00:00:00'",
        forgotten="echo Following jobs do not exist: 7; exit 1",
        given_up='echo "error reason    1:          01/04/2026 [0:9]: error: can\'t chdir to /a"',
        reason="can't chdir to /a",
    ),
    "pbs": StandIn(
        *("qsub", "qstat", "qdel"),
        accepted="echo $id",
        waiting=r"printf '    job_state = Q\n    comment = Can Never R\n\tun\n    etime = 1\n\t2'",
        running="echo '    job_state = R'",
        forgotten="echo qstat: Unknown Job Id 7 >&2; exit 153",
        given_up="echo '    comment = job held, too many failed attempts to run'",
        reason="too many failed attempts",
    ),
    "lsf": StandIn(
        *("bsub", "bjobs", "bkill"),
        accepted='echo "Job <$id> is submitted to queue <fast>."',
        waiting="echo 'PEND - Not enough job slot(s): 2 hosts;'",
        running="echo RUN - -",
        forgotten="echo 'Job <7> is not found' >&2",
        given_up="echo EXIT TERM_RUNLIMIT: job killed after reaching LSF run time limit -",
        reason="TERM_RUNLIMIT",
    ),
    "htcondor": StandIn(
        *("condor_submit", "condor_q", "condor_rm"),
        accepted="echo $id.0 - $id.0",
        waiting="echo 1 undefined undefined",
        running="echo 2 undefined undefined",
        forgotten="exit 0",
        given_up="echo 5 14 Cannot access initial working directory /a",
        reason="Cannot access initial working directory",
    ),
}


def install(folder: Path, program: str, text: str) -> None:
    """Write a program that records its arguments in `PROGRAM.calls`, beside itself."""
    partial = folder / "partial"
    partial.write_text(f'#!/bin/sh\necho "$*" >> "$0.calls"\n{text}\n')
    partial.chmod(0o755)
    partial.replace(folder / program)


def install_scheduler(folder: Path, name: str, answer: str = "waiting") -> StandIn:
    """Write a scheduler that numbers its jobs from 7, and runs none."""
    stand_in = STAND_INS[name]
    install(folder, stand_in.submit, f'id=$((6 + $(wc -l < "$0.calls"))); {stand_in.accepted}')
    install(folder, stand_in.query, getattr(stand_in, answer))
    install(folder, stand_in.cancel, "")
    return stand_in


def calls(folder: Path, program: str) -> list[str]:
    path = folder / f"{program}.calls"
    return path.read_text().splitlines() if path.exists() else []


def age_waiting_jobs(folder: Path) -> list[str]:
    """Wait for a run's first job, pretend that it has waited long, and return the jobs' ids."""
    wait_until(lambda: any(folder.glob("logs/cluster/*.job")), "a submission", 300)
    for pattern in ("*.queued", "*.asked"):
        for path in folder.glob(f"logs/cluster/{pattern}"):
            path.write_text("0")
    return [path.stem for path in folder.glob("logs/cluster/*.job")]

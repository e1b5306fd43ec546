import logging

import pytest

from pipelines.runner.failures import Failures, reason_in

REFUSAL = "12:00:00 ERROR DatasetError: no video; add one"
STEP = "12:00:01 INFO step 300 of 700"
FILLER = "For further error details see the cluster/cloud log and the log files."


def ended_as(state):
    return (
        f"SLURM-job '7' failed, SLURM status is: '{state}'. Detailed failure reason unavailable "
        f"(status command is not 'sacct').{FILLER}"
    )


@pytest.fixture
def failures():
    return Failures()


@pytest.fixture
def fail(failures, tmp_path):
    """Function that logs one attempt of a job as Snakemake does, and returns its reason."""

    def attempt(number=1, log=None, message=None, slurm_log=None):
        paths = [tmp_path / f"{number}.log", tmp_path / f"slurm{number}.log"]
        job = {"jobid": number, "rule_name": "finetune", "log": [str(paths[0])]}
        wildcards = {"dataset": f"set{number}"}
        failures.emit(logging.makeLogRecord(job | {"event": "job_info", "wildcards": wildcards}))
        for path, text in zip(paths, (log, slurm_log), strict=True):
            if text is not None:
                path.write_text(text)
        error = {"event": "job_error", "rule_msg": message, "log": [*map(str, paths)]}
        failures.emit(logging.makeLogRecord(job | error))
        return failures.last_reason(number)

    return attempt


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        (f"12:00:00 INFO begun\n{REFUSAL}", "no video; add one"),
        # torchrun says more after the process that failed has.
        (f"{REFUSAL}\nE1126 ChildFailedError:\n=====\n", "no video; add one"),
        ("Traceback (most recent call last):\n  x\nValueError: 3\n", "ValueError: 3"),
        ("step 1\nstep 2\n\n======\n", "step 2"),
    ],
)
def test_the_reason_is_the_last_line_that_tells_one(text, reason):
    assert reason_in(text.splitlines()) == reason


@pytest.mark.parametrize("reason", ["Reason: None", "Reasons: None, Unknown"])
def test_sacct_without_a_reason_explains_nothing(fail, reason):
    message = f"SLURM-job '7' failed, SLURM status is: 'FAILED'. {reason}.{FILLER}"

    assert "probably killed" in fail(1, STEP, message)


@pytest.mark.parametrize("log", ["", STEP])
def test_a_kill_is_guessed_only_if_nothing_else_is_known(fail, log):
    assert "probably" in fail(1, log)
    assert "probably" not in fail(2, log, ended_as("CANCELLED"))


def test_a_long_reason_is_shortened(fail):
    assert len(fail(log="x" * 4000)) < 2100


@pytest.mark.parametrize(
    ("state", "slurm_log", "parts"),
    [
        ("TIMEOUT", "", ["TIMEOUT", "finetune:runtime="]),
        ("OUT_OF_MEMORY", "", ["OUT_OF_MEMORY", "finetune:mem_mb="]),
        # If only the step is killed, the job ends as FAILED.
        (
            "FAILED",
            "slurmstepd: error: Detected 1 oom_kill event in StepId=7.0.\n"
            "srun: error: n1: task 0: Out Of Memory\nError in rule finetune:",
            ["oom_kill", "finetune:mem_mb="],
        ),
        (
            "CANCELLED",
            "[2026-01-01T12:00] error: *** JOB 7 ON n1 CANCELLED AT 12:00 DUE TO NODE FAILURE ***",
            ["cancelled DUE TO NODE FAILURE"],
        ),
        (
            "FAILED",
            "MissingOutputException in rule finetune:\nJob 0 completed, but files are missing\n"
            "WorkflowError:\nAt least one job did not complete successfully.",
            ["files are missing"],
        ),
    ],
)
def test_slurms_state_and_errors_are_shown_with_a_remedy(fail, state, slurm_log, parts):
    reason = fail(log=STEP, message=ended_as(state), slurm_log=slurm_log)

    assert [part for part in parts if part not in reason] == []


def test_a_commands_own_error_comes_without_snakemakes_echo(fail):
    slurm_log = (
        "RuleException in rule finetune:\nthe command ended with exit code 1\n"
        "Error in rule finetune:\nWorkflowError:\nAt least one job did not complete successfully.\n"
        "srun: error: n1: task 0: Exited with exit code 1"
    )

    reason = fail(log=REFUSAL, message=ended_as("FAILED"), slurm_log=slurm_log)

    assert reason.splitlines() == ["no video; add one", "Slurm reports FAILED."]


def test_a_job_whose_command_never_started_shows_slurms_log(fail):
    reason = fail(message=ended_as("FAILED"), slurm_log="slurm_script: 4: python: not found")

    assert "python: not found" in reason


def test_a_refusal_is_not_blamed_on_the_log_of_an_earlier_run(fail, failures, tmp_path):
    (tmp_path / "1.log").write_text(REFUSAL)
    message = "SLURM sbatch failed. The error message was 'Invalid account'.\n    sbatch call:\n x"

    fail(message=message + FILLER)

    summary = failures.summary([1])
    assert "Invalid account" in summary
    assert "compute.slurm_account" in summary
    assert "no video" not in summary
    assert "1.log" not in summary


def test_the_reasons_of_all_attempts_are_listed(fail, failures):
    fail(log=STEP, message=ended_as("OUT_OF_MEMORY"))
    for _ in range(2):
        fail(message="sbatch: error: Memory specification can not be satisfied")

    summary = failures.summary([1])

    assert summary.count("OUT_OF_MEMORY") == summary.count("Memory specification") == 1


def test_jobs_that_fail_alike_share_their_reason(fail, failures):
    for number, text in enumerate(["no video", "no disk", "no video"]):
        fail(number, f"12:00:00 ERROR DatasetError: {text}\n")

    message = failures.summary(range(3))

    assert message.startswith("3 jobs failed:")
    assert message.count("no video") == message.count("no disk") == 1
    assert message.index("set0") < message.index("set2") < message.index("no video")


@pytest.mark.parametrize(("last_line", "is_killed"), [(REFUSAL, False), (STEP, True)])
def test_a_group_is_called_killed_only_if_no_member_logged_an_error(
    failures, tmp_path, last_line, is_killed
):
    jobs = [{"jobid": n, "rule_name": "flow", "log": [str(tmp_path / f"{n}.log")]} for n in (0, 1)]
    for job, line in zip(jobs, (STEP, last_line), strict=True):
        failures.emit(logging.makeLogRecord(job | {"event": "job_info", "wildcards": {}}))
        (tmp_path / f"{job['jobid']}.log").write_text(line)
    group = {"event": "group_error", "job_error_info": jobs, "external_jobid": "7"}

    for record in (group, *(job | {"event": "job_error"} for job in jobs)):
        failures.emit(logging.makeLogRecord(record))

    assert ("killed" in failures.last_reason(0)) == is_killed

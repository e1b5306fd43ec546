import io
import logging
from unittest.mock import Mock

import pytest
from rich.console import Console

from pipelines.runner import terminal as module
from pipelines.runner.costs.durations import HEAVY_START_SECONDS, START_SECONDS
from pipelines.runner.terminal import (
    Terminal,
    seconds_left,
)

FINETUNE = {"rule_name": "finetune", "wildcards": {"method": "mers", "split": "split1"}}


@pytest.fixture
def clock(monkeypatch):
    now = [100.0]
    monkeypatch.setattr(module.time, "monotonic", lambda: now[0])
    return now


@pytest.fixture
def log(tmp_path):
    return tmp_path / "job.log"


class Run:
    """A run of two jobs, told to a terminal as Snakemake tells it."""

    def __init__(self, width, log, **options):
        self.running, self.log, self.out = set(), log, io.StringIO()
        console = Console(file=self.out, width=width or 80, height=20, force_terminal=bool(width))
        self.terminal = Terminal(
            console, lambda: self.running, lambda job: "no video;\nadd one", **options
        )
        self.tell("run_info", stats={"finetune": 2, "all": 1, "total": 3})

    def tell(self, event, **fields):
        record = {"msg": "Snakemake's words", "levelno": logging.INFO, "event": event, **fields}
        self.terminal.emit(logging.makeLogRecord(record))

    def begin(self, number, **wildcards):
        self.running.add(number)
        job = FINETUNE | {"wildcards": FINETUNE["wildcards"] | wildcards}
        self.tell("job_info", jobid=number, log=[str(self.log)], output=["x"], **job)

    def lines(self):
        """What stands below all that has been printed."""
        console = Console(file=io.StringIO(), width=self.terminal.console.width, height=20)
        console.print(self.terminal._now())
        return console.file.getvalue().splitlines()


def test_a_running_job_has_its_own_progress_carried_on_between_lines_of_its_log(clock, log):
    log.write_text("12:00:00 INFO finetune: 500 of 500 steps in 9.0 s, 55.6 steps/s\n")
    run = Run(120, log)
    run.begin(1)
    clock[0] += 20
    # The log is that of an earlier run.
    assert "20 s so far" in run.lines()[0]

    log.write_text("12:00:00 INFO finetune: 100 of 500 steps, 4.0 steps/s, 100 s left\n")
    assert "1 min 40 s left" in run.lines()[0]
    clock[0] += 10

    (job, whole) = run.lines()
    assert job.startswith("fine-tune mers, split1 ")
    assert "140 of 500 steps" in job
    assert "1 min 30 s left" in job
    assert whole == "0 of 2 jobs done, 30 s so far"


def test_without_a_terminal_a_line_where_a_job_begins_and_one_where_it_ends(
    monkeypatch, clock, log
):
    later = []
    monkeypatch.setattr(
        module, "Timer", lambda _, call, about: Mock(start=lambda: later.append((call, about)))
    )
    run = Run(None, log)
    with run.terminal:
        run.begin(3)
        clock[0] += 1
        run.tell("job_finished", job_id=3)
        run.begin(1)
        run.begin(2)
        clock[0] += 8
        for call, about in later:
            call(*about)
        run.tell("job_finished", job_id=1)
        run.tell("error", exception="RuleException", msg=f"{module.COMMAND_FAILED} 1")
        run.tell("job_error", jobid=2, log=[str(log)])

    begun, _, done, failed = run.out.getvalue().splitlines()
    assert begun.endswith(" begin  fine-tune mers, split1")
    assert done.endswith(" done   fine-tune mers, split1 in 8 s, 2 of 2 jobs done")
    assert "failed fine-tune mers" in failed
    assert failed.endswith(": no video; add one")


def test_warnings_of_a_finished_job_are_shown(log):
    run = Run(None, log)
    run.begin(1)
    lines = [f"12:00:00 WARNING skipped {name}.mp4: not a video\n" for name in "abcde"]
    log.write_text("12:00:00 INFO begun\n" + "".join(lines))
    run.tell("job_finished", job_id=1)

    shown = run.out.getvalue()
    assert "skipped a.mp4: not a video" in shown
    assert "skipped e.mp4" not in shown
    assert f"2 more in {log}" in shown


def test_a_warning_is_shown_once_while_its_job_runs_however_long_the_log(log):
    log.write_text("11:00:00 WARNING of an earlier run\n")
    run = Run(None, log)
    run.begin(1)
    (job,) = run.terminal.running_jobs()
    assert job.news() == []

    log.write_text(
        "12:00:00 INFO step\n" * 1000 + "12:00:01 WARNING collapsed\n12:00:02 WARNING ha"
    )

    assert (job.news(), job.news()) == (["collapsed"], [])
    log.write_text(log.read_text() + "lf a line\n")
    run.tell("job_finished", job_id=1)
    assert "half a line" in run.out.getvalue()
    assert "collapsed" not in run.out.getvalue()


@pytest.mark.parametrize("width", [80, 120])
def test_a_training_shows_its_loss_and_validation_score(clock, log, width):
    run, health = Run(width, log), "loss 6.21 (chance 6.91), validation -0.0123"
    run.begin(1)
    log.write_text(f"12:00:00 INFO finetune: 9 of 500 steps, 0.1 steps/s, 4910 s left; {health}\n")
    (job,) = run.terminal.running_jobs()

    assert run.lines()[1].split() == health.replace(",", "").split()
    reports = []
    for minute in range(10):
        clock[0] = 100 + 60 * minute
        reports += filter(None, [job.due_report()])
    assert [report.endswith(health) for report in reports] == [True, True]


def test_a_score_is_printed_beside_the_published_one(log):
    run = Run(None, log, published_scores={"0" * 12: "published: 78.3"})
    run.begin(1, stage="0" * 12)
    log.write_text("12:00:00 INFO top-1 77.10 % on 3783 test videos\n")

    run.tell("job_finished", job_id=1)

    assert "77.10 % on 3783 test videos (published: 78.3)" in run.out.getvalue()


def test_other_errors_of_snakemake_are_shown(log):
    run = Run(None, log)

    run.tell("error", exception="RuleException", msg="The name 'x' is unknown in this context")

    assert "'x' is unknown" in run.out.getvalue()


# --- time left ------------------------------------------------------------------------------------

PLANNED = {"train": 100.0, "table": 0.0}


def test_a_run_takes_its_planned_work_divided_among_jobs_at_once():
    left = seconds_left(PLANNED, {"train": 4, "table": 1}, [], {}, 2)

    assert left == pytest.approx((4 * (100 + HEAVY_START_SECONDS) + START_SECONDS) / 2)


def test_jobs_that_have_ended_tell_how_long_others_take():
    assert seconds_left(PLANNED, {"train": 2}, [], {"train": [50.0, 70.0]}, 1) == 120

    ended = {"describe": [10 * (20 + HEAVY_START_SECONDS)], "table": [1000.0]}
    slow = seconds_left(PLANNED | {"describe": 20.0}, {"train": 1}, [], ended, 1)
    assert slow == pytest.approx(10 * (100 + HEAVY_START_SECONDS))


def test_a_run_takes_no_less_than_its_longest_job():
    assert seconds_left(PLANNED, {}, [("train", 10.0, 500.0), ("table", 1.0, 0.0)], {}, 2) == 500

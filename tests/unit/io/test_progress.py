import logging
import sys

import pytest

from pipelines.io import progress as module
from pipelines.io.progress import Progress, logged_progress


@pytest.fixture
def clock(monkeypatch):
    """A clock that stands at `clock[0]` seconds."""
    now = [100.0]
    monkeypatch.setattr(module.time, "monotonic", lambda: now[0])
    return now


def test_a_line_gives_rate_and_time_left(clock):
    with Progress("train", 50, "steps", done=10) as progress:
        assert progress.line(clock[0]).endswith(" 0.0 steps/s")
        clock[0] += 15
        progress.advance(10)
        # Most of this time may be that of the first step.
        assert "left" not in progress.line(clock[0])
        clock[0] += 5
        progress.advance(10)

        # 10 steps in 5 s; 20 of 50 are left. What was done before does not count as speed.
        assert progress.line(clock[0]) == "train: 30 of 50 steps, 1.0 steps/s, 10 s left"


def test_logs_get_lines_soon_and_then_one_every_30_seconds(clock, caplog, monkeypatch):
    monkeypatch.setattr(sys.stderr, "isatty", lambda: False, raising=False)
    with caplog.at_level(logging.INFO), Progress("probe", 100, "videos") as progress:
        for _ in range(100):
            clock[0] += 1
            progress.advance()

    done = [int(record.getMessage().split()[1]) for record in caplog.records]
    assert done == [1, 2, 4, 8, 16, 32, 62, 92, 100]


def test_progress_can_be_read_from_a_log(clock, caplog, monkeypatch, tmp_path):
    monkeypatch.setattr(sys.stderr, "isatty", lambda: False, raising=False)
    log = tmp_path / "job.log"
    assert logged_progress(log) is None
    with caplog.at_level(logging.INFO), Progress("probe", 10, "videos", done=2) as progress:
        clock[0] += 2
        progress.advance(2)
        clock[0] += 2
        progress.advance(2)
        log.write_text(f"begun\n12:00:00 INFO {caplog.messages[-1]}\nsomething else\n")
        assert logged_progress(log) == (6, 10, "videos", 4, "")
        progress.advance(4)
    log.write_text("\n".join(caplog.messages))

    assert logged_progress(log) == (10, 10, "videos", 0, "")

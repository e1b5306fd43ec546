"""A run as its terminal shows it: a line for every running job, and the time left.

Snakemake reports on a run by log records with an `event`; its own log file has them in full. Where
there is no terminal, a plain line says when a job begins, and one when it ends. Jobs that end
within seconds are only counted, unless they have something to say.
"""

import logging
import os
import re
import time
from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from itertools import groupby
from operator import itemgetter
from pathlib import Path
from statistics import mean, median
from threading import Timer
from typing import Any

from rich.console import Console, Group, RenderableType
from rich.live import Live
from rich.padding import Padding
from rich.progress_bar import ProgressBar
from rich.table import Table
from rich.text import Text

from pipelines.io.progress import LOG_SECONDS, Logged, logged_progress
from pipelines.plan.training import parse_teacher
from pipelines.settings.methods import METHOD_NAMES

# These phrases replace rule names that say too little; braces hold wildcards.
_PHRASES = {
    "probe_videos": "check the videos",
    "build_manifest": "list the videos",
    "select_split": "choose clips to test on",
    "select_source": "choose clips to learn from",
    "report_overlap": "look for equal clips",
    "fetch_encoder": "get the network that sees looks",
    "describe_motion": "measure motion",
    "describe_looks": "measure looks",
    "compare_motion": "compare how clips move",
    "learn_classifiers": "learn and test",
    "compare_methods": "choose the best method",
    "export_model": "write the model",
    "predict_videos": "name what each video shows",
    "build_page": "make the page",
    "choose_clips": "choose clips to label next",
    "describe_recordings": "see how recordings move",
    "learn_events": "learn what happens when",
    "train_teacher": "train {modality} network",
    "extract_features": "extract {modality} features",
    "fit_clusters": "cluster {modality} features",
    "assign_pseudolabels": "assign {modality} pseudo-labels",
    "self_train": "learn {modality} pseudo-labels",
    "distill_motion": "distil motion",
    "finetune": "fine-tune {method}",
    "test_model": "test {method}",
    "classify_videos": "{try} {feature_method}",
    "link_result": "link the result",
    "retrieve": "retrieve with {method}",
}
_MODALITIES = {"flow": "motion", "rgb": "appearance"}
# These wildcards follow the name of a rule that has no phrase.
_OBJECTS = ("recipe", "method", "row", "weights", "table", "page", "sweep")
_SHARD = re.compile(r"(\d{4})-of-(\d{4})")


def job_name(rule: str, wildcards: Mapping[str, str]) -> str:
    """What a job does and on what.

    >>> job_name("train_teacher", {"labels": "demo.split1", "modality": "flow", "seed": "0"})
    'train motion network, split1 seed 0'
    >>> job_name("decode_frames", {"preset": "demo", "dataset": "demo", "shard": "0001-of-0004"})
    'decode frames, demo part 2 of 4'
    >>> job_name("classify_videos", {"feature_row": "motion_and_looks", "split": "split4"})
    'test motion and looks, split4'
    """
    names = defaultdict(str, wildcards)
    if "teacher" in names:
        names["labels"], names["modality"], seed = parse_teacher(names["teacher"])
        names["seed"] = str(seed)
    if "labels" in names:
        names["split"] = names["labels"].partition(".")[2]
    names["modality"] = _MODALITIES.get(names["modality"], "")
    if "feature_row" in names:
        _name_method(names)
    if rule in _PHRASES:
        what = _PHRASES[rule].format_map(names)
    else:
        what = " ".join([rule.replace("_", " "), *(names[key] for key in _OBJECTS if key in names)])
    details = [names[key] for key in ("dataset", "split") if key in names]
    if not details and "source" in names:
        details = [names["source"]]
    if "video" in names:
        details.append(names["video"])
    if "seed" in names:
        details.append(f"seed {names['seed']}")
    shard = _SHARD.fullmatch(names.get("shard", ""))
    if shard and int(shard[2]) > 1:
        details.append(f"part {int(shard[1]) + 1} of {int(shard[2])}")
    if names.get("role") == "validation":
        details.append("validation")
    return f"{what}, {' '.join(details)}" if details else what


def _name_method(names: dict[str, str]) -> None:
    """Name a small classifier and its run in plain words."""
    name = METHOD_NAMES[names["feature_row"]]
    names["feature_method"] = name[0].lower() + name[1:]
    names["try"] = "try" if names.pop("role", "") == "validation" else "test"
    if names.get("seed") == "0":
        del names["seed"]


# Snakemake's record of an event has these fields beside its message.
Fields = dict[str, Any]
CLOCK = "%H:%M:%S"
# Shorter jobs are only counted.
QUICK_SECONDS = 5.0
# This message adds nothing, since each failed job has been reported.
NO_NEWS = "Exiting because a job execution failed"
# These are the widths of a job's name, and of its time, its amount and its bar.
LONGEST_NAME, BESIDE = 38, (20, 22, 20)
# Python and its libraries take this long to start; jobs with planned work load larger ones.
START_SECONDS, HEAVY_START_SECONDS = 1.5, 5.0

# These match the lines that `pipelines.io.command` logs.
_ERROR = re.compile(r"^\d\d:\d\d:\d\d ERROR (\w+Error: )?")
_PROGRESS = re.compile(r"^\d\d:\d\d:\d\d (DEBUG|INFO|WARNING) ")
_WARNING = re.compile(r"^\d\d:\d\d:\d\d WARNING (.+)", re.MULTILINE)
NUM_WARNINGS = 3
_WORD = re.compile(r"\w")
MAX_REASON = 2000


class RunningJob:
    """A job between its start and its end."""

    def __init__(self, rule: str, wildcards: Mapping[str, str], log: Path) -> None:
        self.rule, self.name, self.log = rule, job_name(rule, wildcards), log
        self._started = time.monotonic()
        # An earlier job may have left its progress in the same log.
        self._logged, self._logged_at = logged_progress(log), 0.0

    @property
    def seconds(self) -> float:
        return time.monotonic() - self._started

    def progress(self) -> Logged | None:
        """What it has last logged, carried on to this moment at the same speed."""
        logged = logged_progress(self.log)
        if logged != self._logged:
            self._logged, self._logged_at = logged, time.monotonic()
        if logged is None or not self._logged_at:
            return None
        passed = min(time.monotonic() - self._logged_at, LOG_SECONDS, logged.seconds_left)
        done = logged.done + int(
            (logged.total - logged.done) * passed / max(logged.seconds_left, 1)
        )
        return logged._replace(done=done, seconds_left=round(logged.seconds_left - passed))

    def outcome(self) -> tuple[str, list[str]]:
        """What a test measured, to be put behind its name, and the first warnings of the log."""
        text = self.log.read_text(errors="replace") if self.log.is_file() else ""
        measured = re.findall(r"top-1 [\d.]+ % on \d+ test videos", text)
        logged = _WARNING.findall(text)
        more = len(logged) - NUM_WARNINGS
        warnings = logged[:NUM_WARNINGS] + ([f"{more} more in {self.log}"] if more > 0 else [])
        return f": {measured[0]}" if len(measured) == 1 else "", warnings


class Terminal(logging.Handler):
    """Shows a run to a person; a handler of Snakemake's logger, for as long as its context.

    `running` gives the ids of the jobs that run now.
    """

    def __init__(self, console: Console, running: Callable[[], Collection[int]]) -> None:
        super().__init__()
        self.console = console
        # While a run is being stopped, its messages are not shown.
        self.is_stopping = False
        # The seconds that one job of each rule takes, as far as they are known.
        self.planned_seconds: Mapping[str, float] = {}
        self._running = running
        self._jobs: dict[int, RunningJob] = {}
        self._waiting: Counter[str] = Counter()
        self._ended: defaultdict[str, list[float]] = defaultdict(list)
        self._failed: set[int] = set()
        self._num_jobs = self._num_gathering = self._most_at_once = 0
        self._started = time.monotonic()
        self._live = Live(
            get_renderable=self._now, console=console, refresh_per_second=1, transient=True
        )
        self._events: dict[str, Callable[[Fields], None]] = {
            "run_info": self._plan,
            "progress": self._count_anew,
            "job_info": self._begin,
            "job_finished": self._end,
            "job_error": self._fail,
            "error": self._explain,
            "shellcmd": lambda fields: self.say(fields["shellcmd"]),
        }

    def __enter__(self) -> "Terminal":
        if self.console.is_terminal and not self.console.is_dumb_terminal:
            self._live.start()
        return self

    def __exit__(self, *error: object) -> None:
        self._live.stop()

    def summary(self) -> str:
        if not self._num_jobs:
            return "Nothing to be done: everything is up to date."
        # Planned jobs are skipped if their inputs turn out to be unchanged.
        jobs = "1 job" if self._num_done == 1 else f"{self._num_done} jobs"
        return f"{jobs} done in {duration(time.monotonic() - self._started)}."

    def running_jobs(self) -> list[RunningJob]:
        """Jobs that have begun and not ended, the oldest first."""
        running = self._running()
        return [job for number, job in list(self._jobs.items()) if number in running]

    def say(self, message: str, style: str = "", is_cut: bool = False) -> None:
        """Print above the lines of the running jobs; without a terminal every line is whole."""
        if not self.console.is_terminal:
            self.console.print(Text(message), soft_wrap=True)
            return
        for line in message.splitlines():
            text = Text(
                line.lstrip(), style, no_wrap=is_cut, overflow="ellipsis" if is_cut else "fold"
            )
            self.console.print(Padding(text, (0, 0, 0, len(line) - len(text))))

    def confirm(self, question: str) -> bool:
        """Ask a question whose default is no. Without a person at a terminal the answer is yes."""
        if not _is_interactive():
            return True
        was_live = self._live.is_started
        self._live.stop()
        try:
            answer = self.console.input(Text(f"{question} [y/N] "))
        except (EOFError, KeyboardInterrupt):
            answer = ""
        is_confirmed = answer.strip().lower() in ("y", "yes")
        if was_live and is_confirmed:
            self._live.start()
        return is_confirmed

    def emit(self, record: logging.LogRecord) -> None:
        """Show a log record if a person would want to see it."""
        if self.is_stopping:
            return
        try:
            event = getattr(record, "event", None)
            if event in self._events:
                self._events[event](vars(record))
            elif self._is_news(record):
                self.say(record.getMessage(), "red" if record.levelno >= logging.ERROR else "")
        except Exception:  # noqa: BLE001 - as the handlers of the standard library do
            self.handleError(record)

    @staticmethod
    def _is_news(record: logging.LogRecord) -> bool:
        """Whether it is from our plan, or a warning or an error that nothing else reports."""
        if record.levelno < logging.WARNING:
            return record.name.startswith("pipelines.")
        return not str(record.msg).startswith(NO_NEWS)

    def _plan(self, fields: Fields) -> None:
        self._waiting = Counter(fields["stats"])
        self._num_gathering = self._waiting.pop("all", 0)
        self._num_jobs = self._waiting.pop("total") - self._num_gathering

    def _count_anew(self, fields: Fields) -> None:
        # A checkpoint may have brought more jobs.
        self._num_jobs = max(self._num_jobs, fields["total"] - self._num_gathering)

    def _begin(self, fields: Fields) -> None:
        if not fields["output"]:
            return
        job = RunningJob(fields["rule_name"], fields["wildcards"], Path(fields["log"][0]))
        self._jobs[fields["jobid"]] = job
        self._most_at_once = max(self._most_at_once, len(self._jobs))
        self._waiting[job.rule] -= 1
        if not self._live.is_started:
            how = "again" if fields["jobid"] in self._failed else "begin"
            line = f"{time.strftime(CLOCK)} {how:<6} {job.name}"
            timer = Timer(QUICK_SECONDS, self._tell_running, (fields["jobid"], line))
            timer.daemon = True
            timer.start()
        self._failed.discard(fields["jobid"])

    def _tell_running(self, number: int, line: str) -> None:
        if number in self._jobs and not self.is_stopping:
            self.say(line)

    def _end(self, fields: Fields) -> None:
        job = self._jobs.pop(fields["job_id"], None)
        if job is None:
            return
        self._ended[job.rule].append(job.seconds)
        result, warnings = job.outcome()
        if result or warnings or job.seconds >= QUICK_SECONDS:
            self.say(f"{self._ending('done', job)}{result}")
        for warning in warnings:
            self.say(f"  {warning}", "yellow")

    def _fail(self, fields: Fields) -> None:
        job = self._jobs.pop(fields["jobid"])
        self._failed.add(fields["jobid"])
        reasons = "; ".join(reason_in(Path(log)) for log in fields["log"])
        # The end of the run repeats the reason in full.
        self.say(f"{self._ending('failed', job)}: {reasons}", "red", is_cut=True)

    def _explain(self, fields: Fields) -> None:
        # The reason of a command that failed is in its log, see `_fail`.
        if fields["exception"] != "RuleException":
            self.say(fields["msg"], "red")

    def _ending(self, how: str, job: RunningJob) -> str:
        if self._live.is_started:
            return f"{how:<6} {duration(job.seconds):>11}  {job.name}"
        line = f"{time.strftime(CLOCK)} {how:<6} {job.name}"
        return f"{line} in {duration(job.seconds)}, {self._count()}"

    @property
    def _num_done(self) -> int:
        return sum(map(len, self._ended.values()))

    def _count(self) -> str:
        done = f"{self._num_done} of {self._num_jobs} jobs done"
        return f"{done}, {len(self._failed)} failed" if self._failed else done

    def _now(self) -> RenderableType:
        """Lines of the running jobs, and one of the whole run."""
        if self.is_stopping:
            return Text("Stopping the running jobs ...", style="bold")
        if not self._num_jobs:
            return Text("Looking for what is to be done ...", style="dim")
        jobs = [(job, job.progress()) for job in self.running_jobs()]
        widths = self._widths()
        lines = Table.grid(padding=(0, 2, 0, 0))
        for width in widths:
            lines.add_column(no_wrap=True, overflow="ellipsis", max_width=width)
        for job, progress in jobs[: max(1, self.console.height - 3)]:
            lines.add_row(*_cells(job, progress)[: len(widths)])
        whole = [self._count(), f"{duration(time.monotonic() - self._started)} so far"]
        if left := self._time_left(jobs):
            whole.append(f"{left} left")
        return Group(lines, Text(", ".join(whole), style="bold"))

    def _time_left(self, jobs: Iterable[tuple[RunningJob, Logged | None]]) -> str:
        """A range, a lower bound if some work is unknown, or "" if nothing can be said."""
        planned = self.planned_seconds
        # Jobs that need a failed one will not run.
        if not planned or not self._most_at_once or self._failed:
            return ""
        waiting = {rule: count for rule, count in self._waiting.items() if count > 0}
        running = [(job.rule, job.seconds, at.seconds_left if at else 0.0) for job, at in jobs]
        left = seconds_left(planned, waiting, running, self._ended, self._most_at_once)
        if waiting.keys() <= planned.keys() | self._ended.keys():
            return time_range(left)
        return f"more than {duration(left)}" if left >= 1 else ""

    def _widths(self) -> list[int]:
        """Columns of a job's line, see `_cells`; narrow windows have fewer."""
        widths = [BESIDE[0]]
        for width in BESIDE[1:]:
            if self.console.width >= LONGEST_NAME + sum(widths) + width:
                widths.append(width)
        return [self.console.width - sum(widths), *(width - 2 for width in widths)]


def _is_interactive() -> bool:
    """Whether input and messages use a terminal, in whose foreground this process runs."""
    try:
        # The live display replaces sys.stderr, so the descriptors are asked.
        if not (os.isatty(0) and os.isatty(2)):
            return False
        return os.name == "nt" or os.tcgetpgrp(0) == os.getpgrp()
    except OSError:
        return False


def _cells(job: RunningJob, progress: Logged | None) -> list[RenderableType]:
    if progress is None:
        return [job.name, f"{duration(job.seconds)} so far"]
    left = f"{duration(progress.seconds_left)} left"
    return [
        job.name,
        left if progress.done < progress.total else "finishing",
        f"{progress.done} of {progress.total} {progress.unit}",
        ProgressBar(progress.total, progress.done, width=18),
    ]


def duration(seconds: float) -> str:
    """Two units at most, and seconds only where they matter.

    >>> duration(8.2), duration(100), duration(1000), duration(7500), duration(1e8)
    ('8 s', '1 min 40 s', '17 min', '2 h 5 min', '1,157 days')
    """
    if seconds >= 3 * 86_400:
        return f"{seconds / 86_400:,.0f} days"
    if seconds < 59.5:
        return f"{seconds:.0f} s"
    if seconds < 595:
        return "{} min {} s".format(*divmod(round(seconds), 60))
    hours, minutes = divmod(round(seconds / 60), 60)
    return f"{hours} h {minutes} min" if hours else f"{minutes} min"


def time_range(seconds: float) -> str:
    """An estimate as a range from two thirds of it to twice as much.

    >>> time_range(30), time_range(400), time_range(40_000), time_range(2)
    ('20 to 60 s', '4 to 13 min', '7 to 22 h', '')
    """
    units = (3 * 86_400, 86_400, "days"), (7200, 3600, "h"), (90, 60, "min")
    unit, name = next(((size, name) for least, size, name in units if seconds > least), (1, "s"))
    return f"{seconds / unit / 1.5:.0f} to {2 * seconds / unit:.0f} {name}" if seconds > 5 else ""


def with_start(seconds: float) -> float:
    """Add a job's start-up to the time of its work."""
    return seconds + (HEAVY_START_SECONDS if seconds else START_SECONDS)


def seconds_left(
    planned: Mapping[str, float],
    waiting: Mapping[str, int],
    running: Collection[tuple[str, float, float]],
    ended: Mapping[str, Sequence[float]],
    num_at_once: int,
) -> float:
    """An estimate; a job that is neither planned nor known from others counts as a quick one.

    How much slower than planned jobs are here is learnt from those that have ended and those that
    are late already.

    Args:
        planned: Rule -> seconds of work of one of its jobs.
        waiting: Rule -> its jobs that have not begun.
        running: Rule, seconds so far and seconds left by its own log of every running job.
        ended: Rule -> seconds that its jobs took.
        num_at_once: Jobs that run side by side.
    """
    work = dict.fromkeys([*waiting, *(rule for rule, _, _ in running)], 0.0) | dict(planned)
    idle = {rule: with_start(seconds) for rule, seconds in work.items()}
    taken = {rule: mean(seconds) for rule, seconds in ended.items()}
    late = {rule: so_far + logged for rule, so_far, logged in running if rule not in taken}
    # A job without planned work may take any time, which says nothing about the machine.
    measured = taken | {rule: seconds for rule, seconds in late.items() if seconds > idle[rule]}
    ratios = [seconds / idle[rule] for rule, seconds in measured.items() if work.get(rule)]
    slowness = median(ratios) if ratios else 1.0
    seconds = {rule: slowness * expected for rule, expected in idle.items()} | taken
    left = [max(seconds[rule] - so_far, logged) for rule, so_far, logged in running]
    coming = sum(seconds[rule] * count for rule, count in waiting.items())
    return max([(coming + sum(left)) / num_at_once, *left])


def last_words(jobs: Collection[tuple[str, Mapping[str, str], Sequence[str]]]) -> str:
    """Every failed job (rule, wildcards, logs), each reason once, and how to go on."""
    failures = sorted(
        (
            "\n".join(f"    {reason_in(Path(log))}" for log in logs),
            job_name(rule, wildcards),
            [*logs],
        )
        for rule, wildcards, logs in jobs
    )
    lines = ["1 job failed:" if len(failures) == 1 else f"{len(failures)} jobs failed:"]
    for reason, same in groupby(failures, key=itemgetter(0)):
        _, names, logs = zip(*same, strict=True)
        lines += [*(f"  {name}" for name in names), reason, *(f"    log: {log}" for log in logs[0])]
    lines.append("Finished work is kept. Fix the cause, then run the same command again.")
    return "\n".join(lines)


def reason_in(log: Path) -> str:
    """The last line of a log that reports an error, or else the last with a word in it.

    A log that is empty, or ends as if its job went on, is one of a job that was killed.
    """
    try:
        lines = log.read_text(errors="replace").splitlines()
    except OSError:
        return "no log was written"
    telling = [line for line in lines if _ERROR.match(line)]
    worded = [line for line in lines if _WORD.search(line)]
    reason = _ERROR.sub("", (telling or worded or [""])[-1].strip())
    if not reason or _PROGRESS.match(reason):
        last = f" after: {reason}" if reason else ", before it has logged anything"
        reason = f"it was probably killed for lack of memory or time{last}"
    return reason if len(reason) <= MAX_REASON else f"{reason[:MAX_REASON]} ..."

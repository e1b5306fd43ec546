"""User-facing errors and helpers for their messages.

Each message states what was expected, what was found and what to do.
"""

import difflib
import errno
import logging
import mmap
import os
import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from contextvars import ContextVar
from functools import lru_cache
from pathlib import Path

from pipelines.io.file_identity import change_times, file_digest, has_same_content


class PipelineError(Exception):
    """An error that the user can act on. Commands print its message and exit with code 1."""

    def __reduce__(self) -> tuple[object, ...]:
        # Make errors picklable for process pools. The default calls `__init__` with the message,
        # but subclasses take other arguments.
        return _restored, (type(self), self.args), vars(self)


def _restored(kind: type[PipelineError], args: tuple[object, ...]) -> PipelineError:
    return kind.__new__(kind, *args)


class ConfigError(PipelineError):
    """A config key or value is unknown, missing or of the wrong type."""


class MissingGpuError(ConfigError):
    """A GPU was requested but PyTorch cannot use one."""

    def __init__(self, reason: str) -> None:
        super().__init__(
            f"expected a usable GPU, but {reason}. To compute on the CPU instead, set "
            "compute.device to cpu, or pass --device cpu where a command has that option"
        )


class MachineError(PipelineError):
    """A disk, memory or permission failure. It ends the job and is never blamed on the data."""


class DatasetError(PipelineError):
    """A dataset's files or annotations are missing or contradict each other."""


class OutdatedEditError(DatasetError):
    """An edit conflicts with changes that another program or browser tab has made meanwhile."""

    def __init__(self, subject: Path | str, problem: str = "") -> None:
        problem = problem or "was changed elsewhere. Reload this page to see it as it is now."
        super().__init__(f"{subject} {problem}")


class ContractError(PipelineError):
    """An artifact is damaged, of another kind or of another schema version."""


class TooManySkippedError(PipelineError):
    """More videos were unusable than `limits.max_skipped_fraction` allows."""


class UnreadableVideoError(PipelineError):
    """One video cannot be used; it is recorded and skipped, never replaced.

    Attributes:
        kind: Short reason such as "truncated", as recorded in skipped tables.
    """

    def __init__(self, kind: str, detail: str) -> None:
        super().__init__(f"{kind}: {detail}")
        self.kind = kind
        self.detail = detail


# Errors in the video or the tracks of one recording. That recording is skipped, and the other
# recordings are still processed.
RECORDING_ERRORS = (UnreadableVideoError, DatasetError)


_IS_COMMAND = ContextVar("is_command", default=False)


@contextmanager
def as_command() -> Iterator[None]:
    """Within this context, messages name command-line options instead of Python arguments."""
    token = _IS_COMMAND.set(True)
    try:
        yield
    finally:
        _IS_COMMAND.reset(token)


def option(argument: str) -> str:
    """Name an argument for a message: as `--option` during a command, else as in Python."""
    return f"--{argument.replace('_', '-')}" if _IS_COMMAND.get() else f"the argument `{argument}`"


def warn_of_unused(reason: str, **arguments: object) -> None:
    """Warn "OPTION has no effect REASON" for each of the `arguments` that is set."""
    for name, value in arguments.items():
        if value:
            logging.getLogger(__name__).warning("%s has no effect %s", option(name), reason)


def warn_of_skipped(reasons: Iterable[object]) -> None:
    for reason in reasons:
        logging.getLogger(__name__).warning("skipped, %s", reason)


def check_one_of(key: str, value: str, choices: Iterable[str]) -> None:
    allowed = list(choices)
    if value not in allowed:
        raise ConfigError(f"{key}: {not_among(value, allowed)}")


def nearest(value: str, choices: Iterable[str], cutoff: float = 0.6) -> str:
    """Return the most similar choice, ignoring case, or "" if none is similar enough."""
    by_folded = {choice.casefold(): choice for choice in choices}
    close = difflib.get_close_matches(str(value).casefold(), by_folded, n=1, cutoff=cutoff)
    return by_folded[close[0]] if close else ""


def likely_typo(name: str, candidates: Iterable[str]) -> str:
    """Return the candidate of which `name` is probably a typo, or "".

    Names that differ only in their digits are not typos.

    >>> likely_typo("grom", ["groom"]), likely_typo("star", ["square"]), likely_typo("a2", ["a1"])
    ('groom', '', '')
    """
    plain = re.sub(r"\d", "", name)
    return nearest(name, [other for other in candidates if re.sub(r"\d", "", other) != plain], 0.75)


def did_you_mean(value: str, choices: Iterable[str]) -> str:
    """Return a "did you mean" suffix for a message, or "" if no choice is similar."""
    suggestion = nearest(value, choices)
    return f" (did you mean {suggestion!r}?)" if suggestion else ""


def typo_warnings(
    counts: Mapping[str, int], are_different: Callable[[str, str], bool] = lambda *names: False
) -> list[str]:
    """Return a warning for each name that occurs once and resembles a more frequent one.

    >>> typo_warnings({"groom": 9, "grom": 1, "rear": 1})
    ["The name grom occurs only once (did you mean 'groom'?)"]
    """
    common = [name for name, count in counts.items() if count > 1]
    single = {name: likely_typo(name, common) for name, count in counts.items() if count == 1}
    return [
        f"The name {name} occurs only once (did you mean {suggestion!r}?)"
        for name, suggestion in single.items()
        if suggestion and not are_different(name, suggestion)
    ]


def not_among(value: object, choices: Iterable[str]) -> str:
    """Format the invalid value and the valid choices."""
    allowed = list(choices)
    return f"found {value!r}; choices: {', '.join(allowed)}{did_you_mean(str(value), allowed)}"


def plural(number: int, noun: str) -> str:
    """Format a count of a regular noun.

    >>> plural(1, "seed"), plural(3, "seed")
    ('1 seed', '3 seeds')
    """
    return f"{number} {noun}{'' if number == 1 else 's'}"


def listed(names: Sequence[str], most: int = 12) -> str:
    """Join at most `most` names with commas, as in "a, b and 3 more"."""
    more = f" and {len(names) - most} more" if len(names) > most else ""
    return ", ".join(names[:most]) + more


# Errors caused by the file rather than the machine: it is missing or a folder, or corrupt data led
# to an invalid seek.
_FILE_ERRORS = frozenset(
    {errno.ENOENT, errno.ENOTDIR, errno.EISDIR, errno.ELOOP, errno.ENAMETOOLONG, errno.EINVAL}
)
_REMEDIES = {
    errno.EACCES: "make it readable",
    errno.EPERM: "make it readable",
    errno.EMFILE: "allow more open files (ulimit -n)",
    errno.ENFILE: "close other programs' files",
    errno.ENOMEM: "give the job more memory",
    errno.EIO: "check the disk or network drive",
    errno.ESTALE: "check the network drive",
}
# Out-of-memory messages of h5py, pyarrow and PyTorch, which do not always raise MemoryError.
_NO_MEMORY = re.compile(
    r"alloc\w+ (memory|failed)|Resource temporarily unavailable|can't start new thread"
)

# Size of the test allocation that detects low memory; enough to decode any supported frame.
_SPARE_BYTES = 2**28


def raise_machine_error(error: BaseException, path: Path) -> None:
    """Raise a `MachineError` if a read error was caused by the machine; otherwise return.

    Call this before reporting a file as invalid.
    """
    lacks_memory = isinstance(error, MemoryError) or _NO_MEMORY.search(str(error))
    number = errno.ENOMEM if lacks_memory else error_number(error)
    if number is None or number in _FILE_ERRORS:
        return
    raise MachineError(
        f"cannot read {path}: {os.strerror(number).lower()}. The file itself may be fine: "
        f"{_REMEDIES.get(number, 'fix this')}, then run the same command again"
    ) from error


def check_still_there(path: Path) -> None:
    """Raise a `MachineError` if an input file has disappeared since the run was planned.

    Otherwise the job would record the file as missing, and later runs would reuse that result.
    """
    if not path.exists():
        raise MachineError(
            f"{path} has disappeared during the run; check its drive, then run the same command "
            "again"
        )


@contextmanager
def reading_planned(path: Path, size_bytes: int | None, checksum: str = "") -> Iterator[None]:
    """Raise a `MachineError` if a video has gone, or is unreadable because it has changed.

    A video that is still being copied must not be recorded as damaged, since it would then stay
    skipped. `size_bytes` and `checksum` are the file's values at planning or in `probe_videos`, if
    known.
    """
    check_still_there(path)
    times = change_times(path)
    try:
        yield
    except UnreadableVideoError as error:
        check_still_there(path)
        has_changed = change_times(path) != times
        if path.is_file() and not has_changed:
            is_resized = size_bytes not in (None, path.stat().st_size)
            has_changed = is_resized or bool(
                checksum and not has_same_content(checksum, _checksum(path, times))
            )
        if has_changed:
            raise MachineError(
                f"{path} has changed during the run. Once it is complete, run the same command "
                "again. If this error stays, delete results/data/DATASET/probed"
            ) from error
        raise


@lru_cache(maxsize=16)
def _checksum(path: Path, times: str) -> str:
    """Hash a file, with a cache so that a recording is not hashed again for each segment.

    `times` (the file's mtime and ctime) serves only as part of the cache key.
    """
    try:
        return file_digest(path)
    except OSError as error:
        raise_machine_error(error, path)
        return ""


# Environment variable with the workflow's process id, set in its jobs.
WORKFLOW_VARIABLE = "PIPELINE_WORKFLOW_PID"


def remedy(rule: str) -> str:
    """Return the advice for an invalid output of `rule`, to end a message with.

    Only inside the workflow is it safe to advise deleting the file. Outside the workflow, the file
    may be one of the user's own.
    """
    if WORKFLOW_VARIABLE in os.environ:
        return f"remove it and run the same command again, rule {rule} remakes it"
    return f"expected a file written by rule {rule}"


@contextmanager
def reading_artifact(path: Path, rule: str, *damage: type[BaseException]) -> Iterator[None]:
    """Convert errors from reading an artifact to a `ContractError` that names its rule.

    `damage` lists the exceptions that the reader raises for a corrupt file. Machine failures raise
    a `MachineError` instead.
    """
    try:
        yield
    except FileNotFoundError as error:
        raise ContractError(f"{path} is missing; rule {rule} makes it") from error
    except damage as error:
        raise_machine_error(error, path)
        raise ContractError(f"{path} cannot be read ({error}); {remedy(rule)}") from error


def check_memory(path: Path) -> None:
    """Raise a `MachineError` if memory is low, which FFmpeg reports as corrupt data.

    Call this before reporting a video as invalid.
    """
    try:
        mmap.mmap(-1, _SPARE_BYTES).close()
    except (OSError, MemoryError) as error:
        raise_machine_error(error, path)


def error_number(error: BaseException) -> int | None:
    """Return an error's errno, parsing it from the message if needed (h5py)."""
    if isinstance(error, OSError) and error.errno:
        return error.errno
    match = re.search(r"errno = (\d+)", str(error))
    return int(match[1]) or None if match else None


def refuse_breakpoint(*args: object, **kwargs: object) -> None:
    """Replace `breakpoint()` in jobs, where it would wait with its prompt in the log."""
    raise ConfigError("breakpoint() needs a terminal, which jobs lack; run this job under pdb")

"""Errors whose message is written for the person who runs the pipeline.

Each message says what was expected, what was found and what to do.
"""

import difflib
import errno
import mmap
import os
import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from pathlib import Path


class PipelineError(Exception):
    """Anything that a user can act on; commands print its message and exit with 1."""


class ConfigError(PipelineError):
    """A config key or value is unknown, missing or of the wrong type."""


class MissingGpuError(ConfigError):
    """A GPU is asked for where PyTorch can't use one."""

    def __init__(self, reason: str) -> None:
        super().__init__(f"compute.device is cuda, but {reason}; choose auto or cpu")


class MachineError(PipelineError):
    """Disk, memory or permissions fail, not the data; ends the job and blames no file."""


class DatasetError(PipelineError):
    """A dataset's files or annotations are missing or contradict each other."""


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


def check_one_of(key: str, value: str, choices: Iterable[str]) -> None:
    """Check that `value`, which stands at `key`, is one of the choices."""
    allowed = list(choices)
    if value not in allowed:
        raise ConfigError(f"{key}: {not_among(value, allowed)}")


def nearest(value: str, choices: Iterable[str], least_alike: float = 0.6) -> str:
    """The choice that was likely meant; "" where none is near."""
    by_folded = {choice.casefold(): choice for choice in choices}
    close = difflib.get_close_matches(str(value).casefold(), by_folded, n=1, cutoff=least_alike)
    return by_folded[close[0]] if close else ""


def likely_slip(name: str, candidates: Iterable[str]) -> str:
    """The class that somebody meant who has typed a new one; "" where the new one may be right.

    >>> likely_slip("grom", ["groom"]), likely_slip("star", ["square"]), likely_slip("a2", ["a1"])
    ('groom', '', '')
    """
    plain = re.sub(r"\d", "", name)
    return nearest(name, [other for other in candidates if re.sub(r"\d", "", other) != plain], 0.75)


def did_you_mean(value: str, choices: Iterable[str]) -> str:
    """The end of a message that names what was likely meant; "" where nothing is near."""
    meant = nearest(value, choices)
    return f" (did you mean {meant!r}?)" if meant else ""


def likely_slips(
    counts: Mapping[str, int], are_different: Callable[[str, str], bool] = lambda *names: False
) -> list[str]:
    """A question for each name that is there once and is spelled nearly like a more common one.

    >>> likely_slips({"groom": 9, "grom": 1, "rear": 1})
    ["Only one is called grom (did you mean 'groom'?)"]
    """
    common = [name for name, count in counts.items() if count > 1]
    single = {name: likely_slip(name, common) for name, count in counts.items() if count == 1}
    return [
        f"Only one is called {name} (did you mean {meant!r}?)"
        for name, meant in single.items()
        if meant and not are_different(name, meant)
    ]


def not_among(value: object, choices: Iterable[str]) -> str:
    """What was found, and what could have been."""
    allowed = list(choices)
    return f"found {value!r}; choices: {', '.join(allowed)}{did_you_mean(str(value), allowed)}"


def listed(names: Sequence[str], most: int = 12) -> str:
    """Names in a row, of many the first: "a, b and 3 more"."""
    more = f" and {len(names) - most} more" if len(names) > most else ""
    return ", ".join(names[:most]) + more


# Tell errors of the machine from invalid files: a failing disk says nothing about the data.

# What else the operating system answers is about the file: it is not there, or a folder, or
# damage sends its reader to an impossible place.
_ABOUT_THE_FILE = frozenset(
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
# Of h5py, pyarrow and PyTorch, where they raise no MemoryError.
_NO_MEMORY = re.compile(
    r"alloc\w+ (memory|failed)|Resource temporarily unavailable|can't start new thread"
)

# More than decoding needs for one more frame of any size.
_SPARE_BYTES = 2**28


def raise_machine_error(error: BaseException, path: Path) -> None:
    """Raise a `MachineError` where reading a file failed through no fault of the file.

    Called before the file is blamed; returns where the file is at fault.
    """
    lacks_memory = isinstance(error, MemoryError) or _NO_MEMORY.search(str(error))
    number = errno.ENOMEM if lacks_memory else error_number(error)
    if number is None or number in _ABOUT_THE_FILE:
        return
    raise MachineError(
        f"cannot read {path}: {os.strerror(number).lower()}. The file itself may be fine: "
        f"{_REMEDIES.get(number, 'mend this')}, then run the same command again"
    ) from error


# Set in the workflow's jobs: the process id of the workflow.
WORKFLOW_VARIABLE = "PIPELINE_WORKFLOW_PID"


def remedy(rule: str) -> str:
    """What to do about a file that is not as `rule` writes it, as the end of a message.

    Jobs read what other jobs have made. Everywhere else somebody has named the file, and it may be
    their own: nobody is told to remove that.
    """
    if WORKFLOW_VARIABLE in os.environ:
        return f"remove it and run the same command again, rule {rule} remakes it"
    return f"expected a file that rule {rule} has written"


@contextmanager
def reading_artifact(path: Path, rule: str, *damage: type[BaseException]) -> Iterator[None]:
    """Turn errors of reading an artifact into a `ContractError` that names what remakes it.

    `damage` is what its reader raises where the file is damaged. Where the machine cannot read the
    file now, a `MachineError` says so.
    """
    try:
        yield
    except FileNotFoundError as error:
        raise ContractError(f"{path} is missing; rule {rule} makes it") from error
    except damage as error:
        raise_machine_error(error, path)
        raise ContractError(f"{path} cannot be read ({error}); {remedy(rule)}") from error


def check_memory(path: Path) -> None:
    """Raise a `MachineError` where memory is short, which FFmpeg reports as damaged data.

    Called before a video is blamed.
    """
    try:
        mmap.mmap(-1, _SPARE_BYTES).close()
    except (OSError, MemoryError) as error:
        raise_machine_error(error, path)


def error_number(error: BaseException) -> int | None:
    """The operating system's error number; h5py gives some only in its text."""
    if isinstance(error, OSError) and error.errno:
        return error.errno
    written = re.search(r"errno = (\d+)", str(error))
    return int(written[1]) or None if written else None

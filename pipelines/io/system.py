"""What differs between Linux, macOS and Windows: locks, processes, paths and the terminal."""

import codecs
import hashlib
import io
import os
import re
import select
import shlex
import signal
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Iterable, Iterator, Mapping, Sequence
from concurrent import futures
from concurrent.futures import Future
from contextlib import contextmanager, suppress
from functools import cache
from pathlib import Path
from typing import IO, Any, NoReturn

if sys.platform == "win32":
    import winreg
else:
    import fcntl
    import resource

IS_WINDOWS = sys.platform == "win32"
_POLL_SECONDS = 0.05

# File locks. A lock is released when its file is closed or its process ends, also after `kill -9`.


def lock(file: IO[Any] | int, wait: bool = False) -> None:
    """Lock an open file. On Windows, other processes then cannot read its first byte.

    Raises:
        BlockingIOError: If another handle has the lock, unless `wait` is set.
        OSError: On network drives without locks.
    """
    from filelock import lock_descriptor  # slow to load

    if not lock_descriptor(file if isinstance(file, int) else file.fileno(), blocking=wait):
        raise BlockingIOError


def lock_shared(file: IO[Any]) -> None:
    """Wait for a shared (reader) lock on an open file; a no-op on Windows."""
    if sys.platform != "win32":
        fcntl.flock(file, fcntl.LOCK_SH)


@contextmanager
def locked_folder(folder: Path) -> Iterator[None]:
    """Wait for a folder's lock and hold it. `FileLock` would leave a lock file in the folder."""
    if IS_WINDOWS:
        # Windows can't lock a folder, so lock a file in the user's temporary folder instead.
        name = hashlib.sha256(os.fsencode(folder.resolve())).hexdigest()[:16]
        descriptor = os.open(Path(tempfile.gettempdir(), f"motion-{name}.lock"), os.O_CREAT)
    else:
        descriptor = os.open(folder, os.O_RDONLY)
    try:
        with suppress(OSError):
            lock(descriptor, wait=True)
        yield
    finally:
        os.close(descriptor)


def is_in_use(error: OSError) -> bool:
    """Return whether Windows refused to rename or delete a file, as happens with open files."""
    # ERROR_ACCESS_DENIED, ERROR_SHARING_VIOLATION, ERROR_LOCK_VIOLATION
    return getattr(error, "winerror", None) in (5, 32, 33)


# Processes


def end_with(process_id: int) -> None:
    """Exit this process as soon as another one exits.

    `kill -9` of Snakemake leaves its jobs running, and after a configuration change such a job
    could overwrite a new artifact with a stale one.
    """
    threading.Thread(target=_exit_after, args=(process_id,), daemon=True).start()


def _exit_after(process_id: int) -> None:
    try:
        poll = select.poll()
        poll.register(os.pidfd_open(process_id), select.POLLIN)
        poll.poll()
    except ProcessLookupError:
        pass
    except AttributeError, OSError:
        # No pidfd: Linux before 5.3, another system, conda's Python, or a strict container.
        import psutil

        with suppress(psutil.NoSuchProcess):
            process = psutil.Process(process_id)
            if IS_WINDOWS:
                process.wait()
            else:  # `wait` would not return before the parent has reaped the process.
                while process.is_running() and process.status() != psutil.STATUS_ZOMBIE:
                    time.sleep(_POLL_SECONDS)
    os._exit(1)


# Environment variable with the id of the process that waits in `replace_process`.
_REPLACED = "PIPELINE_REPLACED_PID"


def replace_process(arguments: Sequence[str], environment: Mapping[str, str]) -> NoReturn:
    """Replace this process by a program, like `exec`. The program must call `end_with_replaced`."""
    sys.stdout.flush()
    if not IS_WINDOWS:
        os.execve(arguments[0], [*arguments], environment)
    # On Windows, `exec` would return to the shell's prompt at once.
    sys.exit(run_in_foreground(arguments, environment))


def run_in_foreground(arguments: Sequence[str], environment: Mapping[str, str]) -> int:
    """Run a program and return its exit code.

    The program must handle Ctrl-C and call `end_with_replaced`.
    """
    # The terminal sends Ctrl-C to the child process as well as to this one.
    handler = signal.signal(signal.SIGINT, lambda *_: None)
    try:
        return subprocess.call(arguments, env={**environment, _REPLACED: str(os.getpid())})
    finally:
        signal.signal(signal.SIGINT, handler)


def end_with_replaced() -> None:
    if process_id := os.environ.pop(_REPLACED, ""):
        end_with(int(process_id))


def stop_at_once_on_interrupt() -> None:
    """Let Ctrl-C end a job on Windows, where Python ignores it while waiting for a thread."""
    if IS_WINDOWS:
        signal.signal(signal.SIGINT, signal.SIG_DFL)


def interruptible[Result](future: Future[Result]) -> Future[Result]:
    """Wait for a future on Windows in short steps, between which Ctrl-C is handled."""
    while IS_WINDOWS and not future.done():
        futures.wait([future], timeout=_POLL_SECONDS)
    return future


def stop_signals() -> list[signal.Signals]:
    """Return the signals that ask a process to stop, without SIGHUP under nohup."""
    if sys.platform == "win32":
        return [signal.SIGINT, signal.SIGBREAK]
    is_detached = signal.getsignal(signal.SIGHUP) is signal.SIG_IGN
    return [signal.SIGINT, signal.SIGTERM, *([] if is_detached else [signal.SIGHUP])]


def kill_command(process_id: int) -> str:
    return f"taskkill /F /PID {process_id}" if IS_WINDOWS else f"kill {process_id}"


@contextmanager
def limited_memory(num_bytes: int) -> Iterator[bool]:
    """Let this process's address space grow by at most `num_bytes` inside the context.

    Yields whether this limit is lower than the existing one, and so takes effect.
    """
    if sys.platform != "linux":
        yield False
        return
    soft, hard = resource.getrlimit(resource.RLIMIT_AS)
    num_pages = int(Path("/proc/self/statm").read_bytes().split()[0])
    limit = num_pages * resource.getpagesize() + num_bytes
    is_lower = soft == resource.RLIM_INFINITY or limit < soft
    resource.setrlimit(resource.RLIMIT_AS, (limit if is_lower else soft, hard))
    try:
        yield is_lower
    finally:
        resource.setrlimit(resource.RLIMIT_AS, (soft, hard))


def count_open_files() -> int:
    """Return the number of this process's file descriptors; 0 if unknown, as on Windows."""
    with suppress(OSError):
        return len([*Path("/dev/fd").iterdir()])
    return 0


def allow_open_files(num_files: int) -> int:
    """Raise the soft limit on open files to `num_files`, or to the hard limit if that is lower.

    Returns the smaller of `num_files` and the hard limit.
    """
    if sys.platform != "win32":  # Its C runtime allows 8,192.
        soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
        if hard != resource.RLIM_INFINITY:
            num_files = min(num_files, hard)
        if soft != resource.RLIM_INFINITY and soft < num_files:
            resource.setrlimit(resource.RLIMIT_NOFILE, (num_files, hard))
    return num_files


# Paths. Stored and hashed paths have `/`, which Windows accepts as well.


def slashed(path: str | os.PathLike[str]) -> str:
    return os.fspath(path).replace(os.sep, "/")


def absolute(path: str | os.PathLike[str]) -> str:
    """Return an absolute path with `/` and without `..`; links are not resolved."""
    return slashed(os.path.abspath(path))  # noqa: PTH100


def relative(path: str | os.PathLike[str], start: str | os.PathLike[str] = ".") -> str:
    """Return a path from `start` with `/`, or the absolute path if it is on another drive."""
    try:
        return slashed(os.path.relpath(path, start))
    except ValueError:
        return absolute(path)


# Windows' MAX_PATH is 260 with the final NUL, and 12 less for a folder.
MAX_WINDOWS_PATH = 259


@cache
def max_path_length() -> int:
    """Return the length of the longest absolute path that works here."""
    if sys.platform == "win32":
        name = r"SYSTEM\CurrentControlSet\Control\FileSystem"
        with suppress(OSError), winreg.OpenKey(winreg.HKEY_LOCAL_MACHINE, name) as key:
            if winreg.QueryValueEx(key, "LongPathsEnabled")[0]:
                return sys.maxsize
        return MAX_WINDOWS_PATH
    return sys.maxsize


def is_reserved(name: str) -> bool:
    """Return whether Windows takes a file name for a device.

    >>> is_reserved("con.html"), is_reserved("control")
    (True, False)
    """
    return bool(re.fullmatch(r"(con|prn|aux|nul|com\d|lpt\d) *(\..*)?", name, re.IGNORECASE))


def escaped_name(text: str) -> str:
    """Percent-encode the characters that Windows and exFAT forbid in a file name.

    >>> escaped_name("day 1, 12:30?")
    'day 1, 12%3A30%3F'
    """
    return re.sub(r'[<>:"/\\|?*\x00-\x1f]', lambda match: f"%{ord(match[0]):02X}", text)


# The terminal


def command_line(words: Iterable[str | Path]) -> str:
    """Format a command for the user to paste; cmd.exe knows only double quotes."""
    if not IS_WINDOWS:
        return shlex.join(map(str, words))
    return " ".join(w if re.fullmatch(r"[\w./\\:=+-]+", w) else f'"{w}"' for w in map(str, words))


def has_display() -> bool:
    return sys.platform in ("darwin", "win32") or bool(
        {"DISPLAY", "WAYLAND_DISPLAY"} & {*os.environ}
    )


def print_any_text() -> None:
    """Make stdout accept undecodable file names, and characters that its code page lacks."""

    def replace(error: Any) -> tuple[str | bytes, int]:  # noqa: ANN401 - a UnicodeEncodeError
        try:
            return codecs.lookup_error("surrogateescape")(error)
        except UnicodeError:
            return codecs.backslashreplace_errors(error)

    codecs.register_error("any_text", replace)
    if isinstance(sys.stdout, io.TextIOWrapper):
        sys.stdout.reconfigure(errors="any_text")

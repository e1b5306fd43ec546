"""One process for consecutive GPU jobs of a command, so that only the first pays for the start-up.

Imports, the start of CUDA and compilation take longer than most shards. So after a shard's job,
its process waits for the next one: the workflow writes the arguments to its stdin, and reads `DONE`
from its stdout. Each shard remains a job of its own, with its own outputs and log. A job that fails
ends the process.
"""

import atexit
import json
import math
import os
import subprocess
import sys
import threading
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from typing import BinaryIO

VARIABLE = "PIPELINE_SHARED_PROCESS"  # Set for a process that is to wait for further jobs.
DONE = b"the job is done\n"
# An idle process ends after this time, since other runs may be waiting for its GPU.
IDLE_SECONDS = 30

# The waiting processes, each with its kind of job and the time at which it became idle.
_idle: dict[subprocess.Popen[bytes], tuple[object, float]] = {}
_lock = threading.Lock()


def run_shared(
    words: Sequence[str], environment: Mapping[str, str], log: BinaryIO, kind: object
) -> int:
    """Run `python -m COMMAND ...` in an idle process of this `kind`, or else in a new one.

    Returns the job's exit code.
    """
    process = _resume(kind, json.dumps([words[3:], log.name]))
    if process is None:
        end_idle()
        variables, pipe = {**environment, VARIABLE: "1"}, subprocess.PIPE
        process = subprocess.Popen(words, stdin=pipe, stdout=pipe, stderr=log, env=variables)
    assert process.stdout
    if not any(line.endswith(DONE) for line in process.stdout):
        process.communicate()
        return process.returncode
    with _lock:
        _idle[process] = kind, (now := time.monotonic())
    timer = threading.Timer(IDLE_SECONDS, end_idle, [now])
    timer.daemon = True
    timer.start()
    return 0


def _resume(kind: object, request: str) -> subprocess.Popen[bytes] | None:
    with _lock:
        for process, (its_kind, _) in _idle.items():
            if its_kind == kind and process.stdin:
                with suppress(OSError):  # The process may have been killed meanwhile.
                    process.stdin.write(f"{request}\n".encode())
                    process.stdin.flush()
                    del _idle[process]
                    return process
    return None


@atexit.register
def end_idle(since: float = math.inf) -> None:
    """End the processes that have been idle since that time, and wait until their GPUs are free."""
    with _lock:
        for process in [process for process in _idle if _idle[process][1] <= since]:
            del _idle[process]
            with suppress(OSError):
                process.communicate()


def command_lines() -> Iterator[list[str]]:
    """Yield this process's arguments and, if it is shared, those of each further job."""
    if not os.environ.pop(VARIABLE, ""):
        yield sys.argv[1:]
        return
    # Take the pipes off the standard streams, which the command and its subprocesses may use.
    with os.fdopen(os.dup(0), "rb") as requests, os.fdopen(os.dup(1), "wb", 0) as replies:
        os.dup2(os.open(os.devnull, os.O_RDONLY), 0)
        os.dup2(2, 1)
        arguments = sys.argv[1:]
        while True:
            yield arguments
            sys.stdout.flush()
            replies.write(DONE)
            if not (request := requests.readline()):
                return
            arguments, log_path = json.loads(request)
            log = os.open(log_path, os.O_WRONLY | os.O_APPEND)
            os.dup2(log, 1)
            os.dup2(log, 2)
            os.close(log)

"""A fork server that saves local jobs the time of their imports.

A job starts as `python -m pipelines...`, so `ps` and `kill` find it by its command. That process,
the client, only passes its arguments and streams to the server and waits for the exit code. The
server imports the job's module and forks a process to run it. Without a server, the client runs
the job itself.
"""

import atexit
import gc
import importlib
import json
import os
import runpy
import select
import signal
import socket
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from functools import partial
from pathlib import Path

# Environment variables: WANTED=0 turns the server off, and ADDRESS is its socket while it runs.
WANTED, ADDRESS = "PIPELINE_SHARE_IMPORTS", "PIPELINE_IMPORT_SERVER"
# Environment variable with the descriptor of a socket that receives a forked job's process id. The
# job is not reaped until that socket is closed, so that its CPU time can still be read.
PID_SOCKET = "PIPELINE_PID_SOCKET"
# Linux limits a socket's path to 107 bytes, so this path is relative.
SOCKET = Path(".snakemake/imports.socket")
STREAMS = (0, 1, 2)


@contextmanager
def serving(environment: Mapping[str, str]) -> Iterator[None]:
    """Run a fork server with the jobs' environment, unless it is turned off or unsupported."""
    # On macOS, system libraries may crash after a fork.
    is_wanted = os.environ.get(WANTED) != "0" and sys.platform == "linux"
    server = _start(environment) if is_wanted else None
    if server is None:
        yield
        return
    os.environ[ADDRESS] = str(SOCKET)
    try:
        with server:
            yield
    finally:
        del os.environ[ADDRESS]
        SOCKET.unlink(missing_ok=True)


def _start(environment: Mapping[str, str]) -> subprocess.Popen[bytes] | None:
    with socket.socket(socket.AF_UNIX) as listener:
        try:
            SOCKET.unlink(missing_ok=True)
            listener.bind(str(SOCKET))
            SOCKET.chmod(0o600)
        except OSError:
            return None  # Some file systems do not support sockets.
        listener.listen()
        return subprocess.Popen(
            [sys.executable, "-m", __name__, str(listener.fileno())],
            env={**os.environ, **environment},
            stdin=subprocess.PIPE,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            pass_fds=[listener.fileno()],
        )


def hand_over_job() -> None:
    """Run this process's command on the fork server, and exit; return if no server starts it."""
    pid_socket = int(os.environ.pop(PID_SOCKET))
    hand_over(os.environ[ADDRESS], sys.orig_argv[2:], pid_socket)
    os.close(pid_socket)


def hand_over(address: str, command: Sequence[str], pid_socket: int) -> None:
    """Run `python -m COMMAND` on the fork server, and exit with the command's exit code.

    This function returns only if the server does not start the command.
    """
    request = [command, str(Path.cwd()), dict(os.environ), os.getpid()]
    with socket.socket(socket.AF_UNIX) as server:
        try:
            server.connect(address)
            socket.send_fds(server, [b"\n"], [*STREAMS, pid_socket])
            server.sendall(json.dumps(request).encode() + b"\n")
            has_started = bool(server.recv(1))
        except OSError:
            return
        if has_started:
            # Ctrl-C also reaches the forked job; wait while that job cleans up.
            signal.signal(signal.SIGINT, signal.SIG_IGN)
            os._exit(int(server.recv(8) or 1))


def serve(listener: socket.socket, prepare: Callable[[str], bool]) -> list[str]:
    """Fork for each job until stdin closes. Returns only in a fork, with the job's command.

    `prepare` is called with a job's module before the fork. If it returns False, the server ends.
    """
    from pipelines.io.system import end_with

    # Ctrl-C ends the server at once, so that no job starts after it.
    signal.signal(signal.SIGINT, signal.SIG_DFL)
    gc.disable()
    is_serving = True
    while is_serving and select.select([listener, sys.stdin], [], [])[0] == [listener]:
        is_job = False
        with listener.accept()[0] as client, client.makefile("rb") as lines:
            descriptors = socket.recv_fds(client, 1, len(STREAMS) + 1)[1]
            request = lines.readline()
            if request.endswith(b"\n"):  # An incomplete request means that the client was killed.
                command, folder, environment, client_id = json.loads(request)
                # Send the warnings of the imports to the job's log, not to the server's stderr.
                with _stderr_to(descriptors[2]):
                    is_serving = prepare(command[0])
                if is_serving:
                    is_job = _fork_job(listener, client, pid_socket=descriptors[-1])
        if is_job:
            for number in STREAMS:
                os.dup2(descriptors[number], number)
        for descriptor in descriptors:
            os.close(descriptor)
        if is_job:
            _reset_process(folder, environment)
            end_with(client_id)
            return list(command)
        _collect_forks(os.WNOHANG)
    listener.close()
    _collect_forks(0)
    os._exit(0)


@contextmanager
def _stderr_to(descriptor: int) -> Iterator[None]:
    original = os.dup(2)
    os.dup2(descriptor, 2)
    yield
    os.dup2(original, 2)
    os.close(original)


def _reset_process(folder: str, environment: Mapping[str, str]) -> None:
    """Give a forked job the state that a newly started process would have."""
    import tempfile

    gc.enable()
    signal.signal(signal.SIGINT, signal.default_int_handler)
    os.chdir(folder)
    os.environ.clear()
    os.environ.update(environment)
    tempfile.tempdir = None
    if numpy_random := sys.modules.get("numpy.random"):
        numpy_random.seed()
    if torch := sys.modules.get("torch"):
        torch.default_generator.seed()


def _fork_job(listener: socket.socket, client: socket.socket, pid_socket: int) -> bool:
    """Fork twice and return True in the job; the intermediate process reports its exit code."""
    # Otherwise the job's garbage collector would visit, and so copy, all of the server's memory.
    gc.freeze()
    if os.fork():
        return False
    listener.close()
    with suppress(OSError):
        client.sendall(b"\n")
    if not (job := os.fork()):
        return True
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    with suppress(OSError):
        os.write(pid_socket, b"%d" % job)
        status = os.waitid(os.P_PID, job, os.WEXITED | os.WNOWAIT)
        assert status
        is_killed = status.si_code != os.CLD_EXITED
        client.sendall(b"%d" % (128 + status.si_status if is_killed else status.si_status))
        os.read(pid_socket, 1)
    _collect_forks(0)
    os._exit(0)


def _collect_forks(options: int) -> None:
    """Reap finished children, so that their CPU time is attributed to the run."""
    with suppress(ChildProcessError):
        while os.waitpid(-1, options)[0]:
            pass


def _import_job(module_name: str, server_start: float) -> bool:
    """Import a job's module. Return False if imported code of this project has been edited."""
    # The job imports the module again, and logs any error.
    with suppress(Exception):
        importlib.import_module(module_name)
        if "torch" in sys.modules:
            importlib.import_module("torch._dynamo")  # Every optimiser imports this slow module.
    for name, module in [*sys.modules.items()]:
        if name.partition(".")[0] == "pipelines" and (file := getattr(module, "__file__", None)):
            path = Path(file)
            if not path.exists() or path.stat().st_ctime > server_start:
                return False
    return True


def run_as_main(command: list[str]) -> None:
    """Run a module with its arguments and exit, as `python -m` does."""
    sys.argv, exit_code = command, 0
    sys.modules.pop(command[0], None)
    try:
        runpy.run_module(command[0], run_name="__main__", alter_sys=True)
    except SystemExit as request:
        if isinstance(request.code, int):
            exit_code = request.code
        elif request.code is not None:
            sys.stderr.write(f"{request.code}\n")
            exit_code = 1
    except BaseException as error:  # noqa: BLE001 - printed, as by Python
        sys.excepthook(type(error), error, error.__traceback__)
        exit_code = 128 + signal.SIGINT if isinstance(error, KeyboardInterrupt) else 1
    _exit_fork(exit_code)


def _exit_fork(exit_code: int) -> None:
    """Exit without unloading the modules, which takes longer than many jobs."""
    threading._shutdown()  # type: ignore[attr-defined]
    atexit._run_exitfuncs()
    for file in (sys.stdout, sys.stderr):
        with suppress(Exception):
            file.flush()
    os._exit(exit_code)


if __name__ == "__main__":
    import_job = partial(_import_job, server_start=time.time())
    run_as_main(serve(socket.socket(fileno=int(sys.argv[1])), import_job))

"""The frame of every command: what it takes, logging, readable failures, exit codes."""

import argparse
import inspect
import json
import logging
import os
import re
import select
import sys
import threading
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Annotated, Any, TypeVar, get_args

import msgspec

from pipelines.io.atomic import explained_full_disk
from pipelines.io.errors import WORKFLOW_VARIABLE, ConfigError, ContractError, PipelineError, listed
from pipelines.io.exiting import exit_quickly
from pipelines.io.provenance import git_revision, library_versions, module_of, results_version

# What commands tell of their work.
log = logging.getLogger("pipelines")

# Each command declares its arguments as a structure, which is filled from the command line:
#
#     python -m pipelines.flow.extract_flow results/motion/flow/1a2b3c4d5e6f/settings.json \
#         --frames shard.h5 --out flow.h5
#
# Options are named like the fields, and replace what the settings file says. That file is a stage's
# (see `pipelines.plan.stage`), or holds nothing but fields as JSON.

# A file or folder that the command writes; other paths are read.
Output = Annotated[Path, msgspec.Meta(description="written")]
# Files to read, in order.
Files = tuple[Path, ...]


class Arguments(msgspec.Struct, forbid_unknown_fields=True):
    """What a command takes: paths to read, `Output` paths to write, and settings."""

    def inputs(self) -> list[Path]:
        """Files to read, without the folders that they are in."""
        return [path for path in self.paths() if not path.is_dir()]

    def paths(self) -> list[Path]:
        """Files to read, and folders."""
        all_paths: list[Path] = []
        for field in msgspec.structs.fields(self):
            value = getattr(self, field.name) if _is_read(field.type) else ()
            all_paths += [value] if isinstance(value, Path) else value or ()
        return all_paths

    def settings(self) -> str:
        """All that is no path, as canonical JSON."""
        chosen = {
            field.name: getattr(self, field.name)
            for field in msgspec.structs.fields(self)
            if field.type != Output and not _is_read(field.type)
        }
        return msgspec.json.encode(chosen, order="sorted").decode()

    def stamp(self) -> dict[str, str]:
        """Describe how the command makes an artifact with these, as texts to embed."""
        seed = getattr(self, "seed", None)
        return self.fixed_stamp() | {
            "inputs": json.dumps([str(path) for path in self.inputs()]),
            "seed": "" if seed is None else str(seed),
            "git": git_revision(),
            "versions": json.dumps(library_versions()),
        }

    def fixed_stamp(self) -> dict[str, str]:
        """The part of `stamp` that only code and settings change, for files that are compared."""
        module = module_of(self)
        return {"module": module, "code": results_version(module), "config": self.settings()}


def _is_read(kind: Any) -> bool:  # noqa: ANN401 - any annotation
    """Whether a field of this type names files to read."""
    return kind != Output and Path in (kind, *get_args(kind))


A = TypeVar("A", bound=Arguments)


def read_arguments(kind: type[A], given: Sequence[str]) -> A:
    """What a command line says: a job file, options, or both."""
    is_asked = not {"-h", "--help"}.isdisjoint(given)
    options = vars(_parser(kind, field_comments(kind) if is_asked else {}).parse_args(given))
    path = options.pop("job")
    values = json.loads(path.read_text()) if path else {}
    types = {field.name: field.type for field in msgspec.structs.fields(kind)}
    if "made_from" in values:
        # Several commands may share a stage, and each takes its part of the settings.
        values = {name: value for name, value in values["settings"].items() if name in types}
    for name, text in options.items():
        if text is not None:
            values[name] = text if types[name] == Output or _is_read(types[name]) else _value(text)
    arguments = filled(kind, values)
    missing = [path for path in arguments.paths() if not path.exists()]
    if missing:
        raise ContractError(
            f"expected {listed([*map(str, missing)], 3)}, found nothing there; if you have moved "
            "or deleted it, put it back"
        )
    return arguments


def filled(kind: type[A], values: Mapping[str, Any]) -> A:
    """A structure with values as JSON has them; texts may stand for numbers and paths."""
    try:
        return msgspec.convert(values, kind, strict=False, dec_hook=_path)
    except msgspec.ValidationError as error:
        raise ConfigError(f"{kind.__name__}: {error}") from error


def _parser(kind: type[Arguments], about: Mapping[str, str]) -> argparse.ArgumentParser:
    about_all = inspect.getdoc(sys.modules[kind.__module__]) or ""
    parser = argparse.ArgumentParser(
        description=about_all.removeprefix("Command: "),
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.add_argument("job", nargs="?", type=Path, help="file with settings, as JSON")
    for field in msgspec.structs.fields(kind):
        option = f"--{field.name.replace('_', '-')}"
        # A rule leaves an option without a value where it has no such input.
        nargs = {Files: "*", Path | None: "?"}.get(field.type) if _is_read(field.type) else None
        text = about.get(field.name, "").replace("%", "%%")
        parser.add_argument(option, dest=field.name, nargs=nargs, help=text)
    return parser


def field_comments(kind: type) -> dict[str, str]:
    """What the comments above and beside each field of a class, or of its bases, say."""
    comments: dict[str, str] = {}
    for base in filter(inspect.get_annotations, reversed(kind.__mro__)):
        above: list[str] = []
        for line in inspect.getsource(base).splitlines():
            if line.startswith("    # "):
                above.append(line[6:])
            elif field := re.match(r"    (\w+): .*?(?:  # (.*))?$", line):
                if words := " ".join(filter(None, [*above, field[2]])):
                    comments[field[1]] = words
                above = []
    return comments


def _value(text: str | list[str]) -> Any:  # noqa: ANN401 - any JSON value
    """A section or a list is given as JSON."""
    return json.loads(text) if isinstance(text, str) and text[:1] in ("{", "[") else text


def _path(kind: type, value: str | Path) -> Path:
    if kind is not Path:
        raise NotImplementedError(f"arguments of type {kind}")
    return Path(value)


def run(
    main: Callable[[Any], None],
    takes: type[Arguments] | argparse.ArgumentParser,
    is_motion: bool = False,
) -> None:
    """Read what a command takes from the command line, run `main` with it and exit.

    A `PipelineError` becomes one readable line and exit code 1. Anything else is a bug and
    keeps its traceback. A command that `is_motion` writes to a person's terminal, not to a log.
    """
    exit_quickly()
    if opencv := sys.modules.get("cv2"):
        # The pipeline runs several processes instead.
        opencv.setNumThreads(1)
    if WORKFLOW_VARIABLE in os.environ:
        end_with(int(os.environ[WORKFLOW_VARIABLE]))
    num_processes = int(os.environ.get("WORLD_SIZE", "1"))
    rank = int(os.environ.get("RANK", "0")) if num_processes > 1 else 0
    place = f"process {rank} of {num_processes}: " if num_processes > 1 else ""
    logging.basicConfig(
        # All processes that torchrun starts do the same: one tells of it, all tell of trouble.
        level=logging.WARNING if rank else logging.INFO,
        stream=sys.stderr,
        format="%(message)s" if is_motion else f"%(asctime)s %(levelname)s {place}%(message)s",
        datefmt="%H:%M:%S",
    )
    try:
        with explained_full_disk():
            if isinstance(takes, argparse.ArgumentParser):
                main(takes.parse_args())
            else:
                main(read_arguments(takes, sys.argv[1:]))
    except PipelineError as error:
        log.error("%s: %s", "motion" if is_motion else type(error).__name__, error)
        logging.shutdown()
        # Not sys.exit: after a write that failed on a full disk HDF5 crashes while Python frees
        # its objects. Partial files are already gone.
        os._exit(1)


def end_with(process_id: int) -> None:
    """End this process at once when another one ends.

    `kill -9` of snakemake leaves its jobs running. Were the config edited then, such a job could
    publish an old artifact over a new one. Where the system has no process handles, the job
    runs on.
    """
    if not hasattr(os, "pidfd_open"):
        return
    try:
        handle = os.pidfd_open(process_id)
    except ProcessLookupError:
        os._exit(1)
    except OSError:
        return  # Linux before 5.3, or a container that forbids it.
    threading.Thread(target=_exit_after, args=(handle,), daemon=True).start()


def _exit_after(handle: int) -> None:
    poll = select.poll()
    poll.register(handle, select.POLLIN)
    poll.poll()
    os._exit(1)

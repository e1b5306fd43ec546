"""Shared entry point of commands: argument parsing, logging, error reporting and exit codes."""

import argparse
import inspect
import json
import logging
import os
import re
import sys
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Annotated, Any, get_args

import msgspec

from pipelines.io import code_loading
from pipelines.io.atomic import explained_full_disk
from pipelines.io.code_files import Code
from pipelines.io.dead_workers import explained_dead_worker, stop_workers
from pipelines.io.errors import WORKFLOW_VARIABLE, ConfigError, ContractError, PipelineError, listed
from pipelines.io.exiting import exit_quickly
from pipelines.io.memory_budget import explained_full_gpu
from pipelines.io.provenance import git_revision, library_versions, module_of, results_version
from pipelines.io.shared_process import command_lines
from pipelines.io.system import end_with, stop_at_once_on_interrupt

log = logging.getLogger("pipelines")

# Each command declares its arguments as a structure that is parsed from the command line:
#
#     python -m pipelines.features.flow.extract_flow results/motion/flow/HASH/settings.json \
#         --frames shard.h5 --out flow.h5
#
# Options are named after the fields and override the settings file, which is either a stage's
# settings.json (see `pipelines.runner.plan.stage`) or a JSON object of fields. `@FILE` stands for
# the arguments in a file, one per line.

# Type of a command argument that names an output file or folder. Plain `Path` arguments are inputs.
Output = Annotated[Path, msgspec.Meta(description="written")]
# Type of a command argument that lists several input files, in order.
Files = tuple[Path, ...]


class Arguments(msgspec.Struct, forbid_unknown_fields=True):
    """Base class of a command's arguments: input paths, `Output` paths and settings."""

    def inputs(self) -> list[Path]:
        return [path for path in self.paths() if not path.is_dir()]

    def paths(self) -> list[Path]:
        return [path for paths in self.paths_by_name().values() for path in paths]

    def paths_by_name(self) -> dict[str, Files]:
        """Return the input paths of each argument that has any."""
        paths = {}
        for field in msgspec.structs.fields(self):
            if _is_input(field.type) and (value := getattr(self, field.name)):
                paths[field.name] = (value,) if isinstance(value, Path) else value
        return paths

    def settings(self) -> str:
        """Return all arguments other than paths as canonical JSON."""
        settings = {
            field.name: getattr(self, field.name)
            for field in msgspec.structs.fields(self)
            if field.type != Output and not _is_input(field.type)
        }
        return msgspec.json.encode(settings, order="sorted").decode()

    def stamp(self) -> dict[str, str]:
        """Return the provenance to embed in an artifact; see `provenance.Stamp`."""
        seed = getattr(self, "seed", None)
        return self.fixed_stamp() | {
            "inputs": json.dumps([path.as_posix() for path in self.inputs()]),
            "seed": "" if seed is None else str(seed),
            "git": git_revision(),
            "versions": json.dumps(library_versions()),
        }

    def fixed_stamp(self) -> dict[str, str]:
        """Return the provenance that depends only on code and settings, for reproducible files."""
        module = module_of(self)
        return {"module": module, "code": results_version(module), "config": self.settings()}


def _is_input(kind: Any) -> bool:  # noqa: ANN401 - any annotation
    return kind != Output and Path in (kind, *get_args(kind))


def read_arguments[A: Arguments](kind: type[A], given: Sequence[str]) -> A:
    """Parse a command line consisting of a settings file, options, or both."""
    wants_help = not {"-h", "--help"}.isdisjoint(given)
    options = vars(_parser(kind, field_comments(kind) if wants_help else {}).parse_args(given))
    path = options.pop("job")
    values = json.loads(path.read_bytes()) if path else {}
    types = {field.name: field.type for field in msgspec.structs.fields(kind)}
    if "made_from" in values:
        code_loading.allowed.update(msgspec.convert(values.get("code", {}), dict[str, Code]))
        # Several commands may share a stage; each command takes only the stage's settings that it
        # declares.
        values = {name: value for name, value in values["settings"].items() if name in types}
    for name, text in options.items():
        if text is not None:
            values[name] = text if types[name] == Output or _is_input(types[name]) else _value(text)
    arguments = filled(kind, values)
    missing = [path for path in arguments.paths() if not path.exists()]
    if missing:
        raise ContractError(
            f"missing input: {listed([*map(str, missing)], 3)}; if you moved or deleted it, put "
            "it back"
        )
    return arguments


def filled[A: Arguments](kind: type[A], values: Mapping[str, Any]) -> A:
    """Convert JSON values to a structure, parsing numbers and paths from strings."""
    try:
        return msgspec.convert(values, kind, strict=False, dec_hook=_path)
    except msgspec.ValidationError as error:
        raise ConfigError(f"{kind.__name__}: {error}") from error


def _parser(kind: type[Arguments], help_texts: Mapping[str, str]) -> argparse.ArgumentParser:
    description = inspect.getdoc(sys.modules[kind.__module__]) or ""
    parser = argparse.ArgumentParser(
        description=description.removeprefix("Command: "),
        formatter_class=argparse.RawDescriptionHelpFormatter,
        fromfile_prefix_chars="@",
    )
    parser.add_argument("job", nargs="?", type=Path, help="JSON file with settings")
    for field in msgspec.structs.fields(kind):
        option = f"--{field.name.replace('_', '-')}"
        # If an optional input file is absent, Snakemake rules pass its option without a value.
        nargs = {Files: "*", Path | None: "?"}.get(field.type) if _is_input(field.type) else None
        text = help_texts.get(field.name, "").replace("%", "%%")
        parser.add_argument(option, dest=field.name, nargs=nargs, help=text)
    return parser


def field_comments(kind: type) -> dict[str, str]:
    """Return the comments above and after each field of a class and its bases."""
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
    """Parse a mapping or list from JSON; return other values unchanged."""
    return json.loads(text) if isinstance(text, str) and text[:1] in ("{", "[") else text


def _path(kind: type, value: str | Path) -> Path:
    if kind is not Path:
        raise NotImplementedError(f"arguments of type {kind}")
    return Path(value)


def run(
    main: Callable[[Any], None],
    takes: type[Arguments] | argparse.ArgumentParser,
) -> None:
    """Parse the command line and call `main` with the arguments.

    A `PipelineError` is logged as one line and exits with code 1. Any other exception is a bug and
    keeps its traceback. In a shared process, `main` is called once for each job.
    """
    exit_quickly()
    if opencv := sys.modules.get("cv2"):
        # Disable OpenCV's threads, because the pipeline runs several processes in parallel.
        opencv.setNumThreads(1)
    if workflow_id := os.environ.get(WORKFLOW_VARIABLE):
        end_with(int(workflow_id))
        stop_at_once_on_interrupt()
    num_processes = int(os.environ.get("WORLD_SIZE", "1"))
    rank = int(os.environ.get("RANK", "0")) if num_processes > 1 else 0
    prefix = f"process {rank} of {num_processes}: " if num_processes > 1 else ""
    logging.basicConfig(
        # Under torchrun, only rank 0 logs progress; all ranks log warnings.
        level=logging.WARNING if rank else logging.INFO,
        stream=sys.stderr,
        format=f"%(asctime)s %(levelname)s {prefix}%(message)s",
        datefmt="%H:%M:%S",
    )
    try:
        with explained_full_disk(), explained_full_gpu(), explained_dead_worker():
            if isinstance(takes, argparse.ArgumentParser):
                main(takes.parse_args())
            else:
                for arguments in command_lines():
                    main(read_arguments(takes, arguments))
    except KeyboardInterrupt:
        if workflow_id and stop_workers():
            os._exit(130)  # Exit at once: a thread may be stuck reading from a killed worker.
        raise
    except PipelineError as error:
        if sys.orig_argv[1:3] == ["-m", "pdb"]:
            raise  # Start post-mortem debugging.
        log.error("%s: %s", type(error).__name__, error)
        logging.shutdown()
        # Not sys.exit: after a failed write to a full disk, HDF5 crashes during interpreter
        # shutdown. Temporary files are already removed.
        os._exit(1)

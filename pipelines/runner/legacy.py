"""Migrate the results of versions 0.1 and 0.2, so that an upgrade repeats nothing expensive.

These versions named folders after presets and targets, and stored a record of each output in
`.provenance/`, with a digest of the job's arguments. If the current settings give the same digest,
a stage's files move to their hashed folder and leave symlinks behind; a job with a fixed output
path gets a backdated settings file.
"""

import itertools
import json
import logging
import math
import os
import re
import shutil
from collections.abc import Iterable
from contextlib import suppress
from functools import cache
from pathlib import Path

import yaml
from snakemake.exceptions import IncompleteCheckpointException

from pipelines.io.atomic import write_text
from pipelines.io.errors import PipelineError
from pipelines.io.file_identity import digest_of, file_digest
from pipelines.io.link_result import link
from pipelines.io.parquet import read_stamp
from pipelines.labs.classifiers.run_list import write_run_list
from pipelines.plan.job import Job
from pipelines.plan.links import documented
from pipelines.plan.plan import Plan
from pipelines.plan.rules import Rules
from pipelines.plan.stage import ADDRESS, FORMER_NAMES, comparable, hashed_settings
from pipelines.settings.config_file import is_own_config
from pipelines.settings.sections import Section, canonical
from pipelines.settings.values import LEGACY_MOTION_HEIGHT

log = logging.getLogger(__name__)

# Where every project that is not migrated yet has records: its tables and models, or the lists of
# videos that all other results start from.
FIRST_FOLDERS = (".", "*", "data/*", "data/*/probed")
# Arguments added since 0.2, by rule.
ADDED = {"learn_events": ["encoder"], "assign_pseudolabels": ["kmeans", "seed"]}


def missing_pins(config: Section) -> Section:
    """Return the settings that a 0.1 project needs to keep its method, unless they are given."""
    if "legacy_motion" in config:
        return {}
    for path in Path("results/descriptors").glob("*/*/skipped/[!.]*.parquet"):
        with suppress(PipelineError):  # The job that reads a damaged file reports it.
            height = json.loads(read_stamp(path)["config"]).get("motion_height")
            return {"legacy_motion": True} if height in (None, LEGACY_MOTION_HEIGHT) else {}
    return {}


def save_pins(pins: Section, is_dry: bool) -> None:
    """Append `missing_pins` to config.yaml, so that the configuration alone defines the method."""
    if not pins:
        return
    path, line, action = Path("config.yaml"), yaml.safe_dump(pins).strip(), "Add"
    with suppress(OSError, ValueError, PipelineError, yaml.YAMLError):
        old = path.read_bytes().decode() if path.exists() else ""
        new = f"{old}\n{line} # the default method of version 0.1; false switches\n".lstrip("\n")
        # Appending is not valid for JSON or indented YAML.
        is_valid = yaml.safe_load(new) == (yaml.safe_load(old) or {}) | pins
        if is_valid and (not old or is_own_config(path)):
            if not is_dry:
                write_text(path, new)
            action = "A real run adds" if is_dry else "Added"
    log.warning(
        f"This project has motion features of version 0.1 and keeps that method. {action} `{line}` "
        f"to {path}; set it to false to train the current method instead."
    )


def record_path(output: str) -> Path:
    return Path(output).parent / ".provenance" / f"{Path(output).name}.json"


def has_records() -> bool:
    """Search all of results/ only in a project that version 0.1 or 0.2 has started."""
    folders = ("**",) if FORMER_NAMES.exists() else FIRST_FOLDERS
    return any(any(Path("results").glob(f"{folder}/.provenance/[!.]*.json")) for folder in folders)


def adopt(plan: Plan, rules: Rules, files: Iterable[str]) -> None:
    """Migrate some files and their upstream results, if an earlier version wrote any."""
    if not has_records():
        return
    if not FORMER_NAMES.exists():
        # With its old metadata, Snakemake would see changed rules and rerun everything.
        shutil.rmtree(".snakemake/metadata", ignore_errors=True)
        write_text(FORMER_NAMES, "{}")
    adoption = Adoption(plan, rules)
    was_dry, rules.is_dry, rules.waits_for_comparisons = rules.is_dry, True, False
    for path in files:
        adoption.is_current(rules.resolved(path) or path)
    rules.is_dry, rules.waits_for_comparisons = was_dry, True
    rules.forget_jobs()
    if adoption.left_behind:
        log.warning(
            f"An earlier version has trained {len(adoption.left_behind)} of the networks with "
            f"other settings, so they are trained again. First: {adoption.left_behind[0]}. To keep "
            "them, stop now (Ctrl-C) and restore those settings"
        )


class Adoption:
    def __init__(self, plan: Plan, rules: Rules) -> None:
        self._plan, self._rules = plan, rules
        self._names: dict[str, str] = json.loads(FORMER_NAMES.read_bytes())
        self._times: dict[str, int] = {}  # Original mtimes of touched files.
        self.left_behind: list[str] = []

    def is_current(self, path: str) -> bool:
        """Migrate a file and its inputs; return False if it must be recomputed."""
        job = self._rules.job_of(path)
        if job and job.name == "link_result":
            return True  # The former path of an input that is now in a hashed folder.
        try:
            return job is None or self._adopt(job)
        except IncompleteCheckpointException as error:
            # The earlier version's run stopped before the checkpoint `compare_methods`.
            self.is_current(str(error.targetfile))
            return False

    @cache
    def _adopt(self, job: Job) -> bool:
        address = job.wildcards.get("stage")
        if not address and job.function and job.stage.is_stored():
            return True
        are_current = self._are_current(map(str, job.inputs))
        if job.name == "learn_classifiers":
            return self._adopt_classifiers(job) and are_current
        is_made = any(map(os.path.exists, map(str, job.outputs)))
        if address:
            return self._adopt_hashed(job, is_made, are_current)
        return self._adopt_at_fixed_path(job, is_made, are_current)

    def _are_current(self, paths: Iterable[str]) -> bool:
        """Migrate all of these files, even after one that must be recomputed."""
        return all([self.is_current(path) for path in paths])  # noqa: C419

    def _adopt_hashed(self, job: Job, is_made: bool, are_current: bool) -> bool:
        """Move a stage's files to their hashed folder, unless it has them."""
        if is_made or not (record := self._matching_record(job)):
            return are_current and is_made
        self._move(job)
        return self._adopt_record(job, record, are_current)

    def _adopt_at_fixed_path(self, job: Job, is_made: bool, are_current: bool) -> bool:
        """Give a job with a fixed output path its settings file."""
        settings = job.stage.path if job.function else None
        if settings and settings.exists():
            return False
        record = self._matching_record(job)
        if settings and (record or not is_made):
            # Backdate the settings file, so that it does not trigger a rerun.
            write_text(settings, job.stage.text())
            os.utime(settings, ns=(1, 1))
        if not record:
            return are_current and not is_made
        return self._adopt_record(job, record, are_current)

    def _adopt_record(self, job: Job, record: Section, are_current: bool) -> bool:
        """Check the outputs against the inputs that a record lists, and delete their records."""
        outputs = [*map(str, job.outputs)]
        are_current &= self._are_current(record["input"])
        are_current = are_current and self._is_newer_than_inputs(outputs, record)
        if are_current:
            self._keep_newer(outputs, job.inputs)
        for output in outputs:
            record_path(self._former(output)).unlink(missing_ok=True)
            with suppress(OSError):
                record_path(self._former(output)).parent.rmdir()
        return are_current

    def _former(self, text: str) -> str:
        return _renamed(text, self._names)

    def _matching_record(self, job: Job) -> Section | None:
        """Find the provenance record of an earlier version's job with the same arguments."""
        address, last = job.wildcards.get("stage", ""), str(job.outputs[-1])
        candidates = [record_path(last)]
        if address:
            candidates = sorted(Path().glob(str(record_path(last.replace(address, "*")))))
        for path in candidates:
            with suppress(OSError, ValueError):
                record = json.loads(path.read_bytes())
                output = path.parent.parent / path.stem
                # Inputs may have been deleted with their records, to save space.
                lost = [name for name in record["input"] if not Path(name).parent.exists()]
                names = _names_in([last], [output.as_posix()]) | _names_in(job.inputs, lost)
                if not output.is_symlink() and self._has_same_arguments(job, record, names):
                    self._names |= names
                    return record
        if address and "history" in job.outputs.keys():  # noqa: SIM118 - it is a list
            paths = documented(self._plan.stages, address, Path(job.outputs.out))
            self.left_behind += [str(p) for p in paths if p.exists() and not p.is_symlink()]
        return None

    def _has_same_arguments(self, job: Job, record: Section, names: dict[str, str]) -> bool:
        given = set(re.findall(r"{input\.(\w+)", job.rule.shellcmd)) - {"settings"}
        given |= set(re.findall(r"watched_\w+", job.rule.shellcmd))
        arguments = {name: files for name, files in job.inputs.items() if files and name in given}
        arguments |= job.stage.settings | dict(job.outputs.items())
        if "{params.root" in job.rule.shellcmd and "stored_tracks" not in arguments:
            arguments["root"] = ""
        _as_before(self._plan, job, arguments)
        hashed = comparable(hashed_settings(arguments))
        text = canonical([hashed, job.stage.made_from.get("content")])
        digest = digest_of(_renamed(text, self._names | names).encode())[:16]
        params = [value.strip("'") for value in record["params"]]
        # Version 0.1 recorded a digest of the code, and all its commands had version 1.
        version = next((value.split()[1] for value in params if " " in value), "1")
        command = job.rule.params.get("version") or job.stage.version
        return f"scratch/jobs/{digest}.json" in params and command.split()[1] == version

    def _move(self, job: Job) -> None:
        write_text(FORMER_NAMES, json.dumps(self._names))
        self._plan.stages.save(job.wildcards["stage"])
        for output in map(str, job.outputs):
            former = Path(self._former(output))
            if former.exists():
                Path(output).parent.mkdir(parents=True, exist_ok=True)
                former.rename(output)
                with suppress(OSError):
                    link(former, Path(output), may_copy=False)

    def _adopt_classifiers(self, job: Job) -> bool:
        """Migrate classifier runs, which were separate jobs, into one `learn_classifiers` job."""
        if Path(job.outputs.out).exists():
            return True
        runs = [run["out"] for run in job.stage.settings["runs"]]
        (target, *_) = self._plan.stages.names[job.wildcards["stage"]]
        overlap = f"results/data/overlap/{target}.parquet"
        # Only the best method was retrained on all labels.
        are_current = {path: self.is_current(path) for path in [*runs, overlap]}
        tested = [run["out"] for run in job.stage.settings["runs"] if not _is_final(run)]
        if not all(are_current[path] and Path(path).exists() for path in [*tested, overlap]):
            return False
        self._plan.stages.save(job.wildcards["stage"])
        shutil.copy2(overlap, job.outputs.overlap)
        write_run_list(Path(job.outputs.out), runs)
        for output in job.outputs:
            os.utime(output, ns=(1, 1))
        self._keep_newer([*map(str, job.outputs)], [*job.inputs, *tested])
        return True

    def _is_newer_than_inputs(self, outputs: list[str], record: Section) -> bool:
        """Compare mtimes as Snakemake does: ignore a newer input if its checksum is unchanged."""
        times = [Path(path).stat().st_mtime_ns for path in outputs if Path(path).exists()]
        oldest = min(times, default=math.inf)  # Outputs may have been deleted to save space.
        for name in record["input"]:
            path = Path(name)
            if (
                path.exists()
                and self._times.get(str(path.resolve()), path.stat().st_mtime_ns) > oldest
            ):
                checksum = (record.get("input_checksums") or {}).get(name)
                if not checksum or checksum != f"sha256:{file_digest(path)}":
                    return False
        return True

    def _keep_newer(self, outputs: list[str], inputs: Iterable[str]) -> None:
        """Touch outputs that are older than an input: without metadata only mtimes count."""
        paths = [Path(path) for path in inputs if path.startswith("results/")]
        newest = max((path.stat().st_mtime_ns for path in paths if path.exists()), default=0)
        for path in map(Path, outputs):
            if path.exists() and path.stat().st_mtime_ns < newest:
                self._times[str(path.resolve())] = path.stat().st_mtime_ns
                os.utime(path, ns=(newest, newest))


def _is_final(run: Section) -> bool:
    return bool(run["settings"]["labels"]["test_clips"])


def _renamed(text: str, names: dict[str, str]) -> str:
    return ADDRESS.sub(lambda match: names.get(match[0], match[0]), text)


def _names_in(paths: Iterable[str], former_paths: list[str]) -> dict[str, str]:
    """Map the content hashes in current paths to the folder names in former paths."""
    names = {}
    for path, former in itertools.product(paths, former_paths):
        before, address, _ = path.partition("".join(ADDRESS.findall(path)[:1]) or "\0")
        name = former.removeprefix(before).partition("/")[0]
        if address and path.replace(address, name) == former:
            names[address] = name
    return names


def _as_before(plan: Plan, job: Job, arguments: Section) -> None:
    """Convert a job's arguments, in place, to the form that version 0.2 hashed."""
    target = job.wildcards.get("target", "")
    for name in ("index", "watched_index"):
        if isinstance(arguments.get(name), str):
            arguments[name] = [arguments[name]]
    for name in ADDED.get(job.name, ()):
        arguments.pop(name, None)
    if job.name == "compare_methods":
        folder = f"results/data/{plan.dataset(target)}/splits"
        arguments["videos"] = [f"{folder}/{split}.parquet" for split in plan.splits(target)]
    elif job.name == "predict_videos":
        arguments.setdefault("features", [])
    elif job.name == "learn_events":
        folder = f"results/recordings/{arguments['dataset']}"
        shards = arguments["videos"] = job.inputs.videos
        arguments["features"] = [f"{folder}/{Path(path).stem}.h5" for path in shards]
    elif job.name in ("extract_flow", "extract_edges") and "frames" in arguments:
        del arguments["root"]

"""Stages and their content hashes.

A stage is a command with its settings. Its content hash (`address` in the code) covers the
settings, the command's version and the hashes of the upstream stages, and names the output folder:
``results/motion/flow/1a2b3c4d5e6f/``. ``settings.json`` in that folder holds the hashed values.
"""

import json
import re
from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from functools import cache, wraps
from pathlib import Path
from typing import Any, Protocol

import msgspec

from pipelines.io.atomic import write_text
from pipelines.io.code_files import is_reference
from pipelines.io.errors import ConfigError
from pipelines.io.file_identity import digest_of
from pipelines.io.imported_modules import read_code_with_edits
from pipelines.io.provenance import results_version
from pipelines.labs.features import step_source
from pipelines.settings.former import former_values
from pipelines.settings.sections import Section, canonical, merged, nested
from pipelines.settings.training import LabelsConfig
from pipelines.settings.values import UNHASHED_MOTION_HEIGHT

ADDRESS = re.compile(r"(?<![0-9a-f])[0-9a-f]{12}(?![0-9a-f])")
SETTINGS, CODE_FOLDER = "settings.json", "code"
# Settings of results with a fixed path, such as tables.
SETTINGS_FOLDER = Path("results/settings")
LAST_ADDRESSES = SETTINGS_FOLDER / "addresses.json"
# The hashes of runs that have started, but failed or were interrupted.
STARTED_ADDRESSES = SETTINGS_FOLDER / "started_addresses.json"
# Folders such as results/frames that hold one subfolder per content hash; `addressed` adds them.
FOLDERS: set[str] = set()

# Job arguments that are left out of the hash while they have these values, which keeps existing
# hashes valid. `former_values` does the same for settings of the configuration.
_FORMER_ARGUMENTS = {
    "looks_precision": "float32",
    "motion_height": UNHASHED_MOTION_HEIGHT,
    "moving_part": False,
}
_FORMER = _FORMER_ARGUMENTS | {path: former.value for path, former in former_values().items()}
# Maps a setting's dotted path, without list indices, to the value at which the setting is left out
# of the hash. Paths in `runs.settings` are for `learn_classifiers`, which batches jobs.
NEW_SETTINGS = _FORMER | {f"runs.settings.{path}": value for path, value in _FORMER.items()}
# Settings that are not hashed while they are null, which means the same as their absence.
UNHASHED_IF_NULL = {"entry.frame_rate"}
# Settings that are never hashed, each with the reason.
UNHASHED = {"entry.prefer"}  # The files that `prefer` selects are hashed instead.
UNHASHED |= {"clip_folders", "runs.settings.clip_folders"}  # These only locate files.
UNHASHED |= {"overlap_settings.without_tests"}  # This only hides a remark in the report.
UNHASHED |= {"own_backbone"}  # This only names a row of a comparison.
UNHASHED |= {"forecast"}  # It varies with the measured speed of the CPU.
# Dataset roots are not hashed either, so that moving a dataset repeats nothing.
_ROOT = re.compile(r'"root":"(?:[^"\\]|\\.)*"')


def label_version(labels: LabelsConfig, is_affected: object) -> Section:
    """Return a version tag for `made_from` if `labels` are limited and the job `is_affected`.

    All other jobs get no tag, and so keep their hashes.
    """
    return {"label_version": 2} if labels.is_limited and is_affected else {}


class Stage:
    """A command's settings and upstream dependencies.

    `made_from` fills the placeholders of the rule's input patterns with hashes, names or paths.
    Its entry `content` is a digest of inputs that no pattern covers, such as user-supplied weights.
    `command` is needed only if it differs from the name of the stage function.
    """

    version = folder = ""

    def __init__(self, settings: Section, command: str = "", **made_from: Any) -> None:  # noqa: ANN401
        self.settings, self.command, self.made_from = settings, command, made_from
        # The user's code that this stage's jobs may run; see `Stages.add_code`.
        self.code: Section = {}
        # Defaults to hash in place of settings that the job never reads, by dotted path.
        self.unread: Section = {}

    @classmethod
    def read(cls, path: Path) -> Stage:
        stored = json.loads(path.read_bytes())
        stage = cls(stored["settings"], stored["version"].split()[0], **stored["made_from"])
        stage.version, stage.folder = stored["version"], path.parent.as_posix()
        stage.code = stored.get("code", {})
        return stage

    @property
    def path(self) -> Path:
        return Path(self.folder, SETTINGS)

    def name_command(self, rule: str) -> None:
        """Fill in the command and the version of its results."""
        self.command = self.command or rule
        self.version = results_version(self.command)

    def _described(self) -> Section:
        values = {"version": self.version, "made_from": self.made_from, "settings": self.settings}
        return values | ({"code": self.code} if self.code else {})

    def text(self) -> str:
        """Return the content of the settings file."""
        return json.dumps(self._described(), indent=1, sort_keys=True)

    def copy_code(self) -> None:
        """Write the user's code beside the settings, for people to read and compare."""
        for code in self.code.values() if "backbone" in self.settings else ():
            for file, text in code["files"].items():
                # `../net.py` and `/lab/net.py` must stay inside the folder too.
                parts = [
                    "_" if part in ("..", Path(file).anchor) else part for part in Path(file).parts
                ]
                write_if_changed(Path(self.folder, CODE_FOLDER, *parts), text)

    def digest(self) -> str:
        hashed = self._described() | {"settings": hashed_settings(self.settings)}
        return digest_of(comparable(hashed).encode())

    def address(self) -> str:
        """Return the content hash that names the folder. The stage must have its `command`."""
        self.name_command(self.command)
        return self.digest()[:12]

    def is_stored(self) -> bool:
        """Return whether the settings file on disk has the same hash."""
        with suppress(OSError, ValueError, KeyError):
            return Stage.read(self.path).digest() == self.digest()
        return False


def hashed_settings(value: object, prefix: str = "") -> object:
    """Remove `UNHASHED` keys, and `NEW_SETTINGS` that have their backward-compatible value."""
    if isinstance(value, list | tuple):
        return [hashed_settings(item, prefix) for item in value]
    if not isinstance(value, Mapping):
        return value
    return {
        key: hashed_settings(item, f"{path}.")
        for key, item in value.items()
        if (path := f"{prefix}{key}") not in UNHASHED and NEW_SETTINGS.get(path, ...) != item
        if item is not None or path not in UNHASHED_IF_NULL
    }


def comparable(value: object) -> str:
    """Serialise to canonical JSON without dataset roots."""
    return _ROOT.sub("", canonical(value))


class Stages(dict[str, Stage]):
    """Stages by content hash. Stages that are not in this plan are read from disk."""

    def __init__(self) -> None:
        super().__init__()
        # Content hashes of this run and of earlier runs, keyed by a call of a stage function, such
        # as "extract_flow demo".
        self.planned: dict[str, str] = {}
        self.last = _read_addresses(LAST_ADDRESSES)
        self._started = _read_addresses(STARTED_ADDRESSES)
        for call, address in self._started.items():
            former = self.last.get(call, address)
            # Adopt the hash of an interrupted run, unless it has no results and the hash of the
            # last complete run has some.
            if former == address or _has_results(address) or not _has_results(former):
                self.last[call] = address
        # Maps a planned hash to the finished one that it replaces.
        self.replaced: dict[str, str] = {}
        # The names of the presets or targets that use each hash.
        self.names: defaultdict[str, set[str]] = defaultdict(set)
        self.is_frozen = False  # A frozen run reuses the last hashes and ignores edits.
        self._saved: set[str] = set()
        # Read the user's code once, so all stages get one version.
        self._read_code = cache(read_code_with_edits)

    def __missing__(self, address: str) -> Stage:
        for folder in (*FOLDERS, f"results/{step_source.FOLDER}"):
            if (path := Path(folder, address, SETTINGS)).is_file():
                return self.setdefault(address, Stage.read(path))
        raise ConfigError(
            f"{address}: found no {SETTINGS} for this hash; replace it with the name of a "
            "preset or target"
        )

    def register(self, call: str, stage: Stage, folder: str) -> str:
        """Add the stage of a call, such as "extract_flow demo", and return its content hash."""
        self.add_code(stage)
        if stage.unread:
            stage.settings = merged(stage.settings, nested(stage.unread))
        address = stage.address()
        stage.folder = f"{folder}/{address}"
        last_address = self.last.get(call)
        if self.is_frozen and last_address and Path(folder, last_address).is_dir():
            address, stage = last_address, self[last_address]
        self[address] = stage
        self.planned[call] = address
        return address

    def add_code(self, stage: Stage) -> None:
        """Attach to a stage the custom objective and backbones that its jobs may run."""
        settings, recipe = stage.settings, stage.settings.get("recipe", {})
        if self._read_code.cache_info().currsize:
            for address in sorted(self.keys() & ADDRESS.findall(canonical(stage.made_from))):
                upstream = self[address].code.items()
                stage.code |= {name: code for name, code in upstream if "clip_shape" in code}
        if objective := recipe.get("code"):
            stage.code[objective] = msgspec.to_builtins(self._read_code(objective))
        if is_reference(backbone := settings.get("backbone", "")):
            clips = settings.get("clips") or recipe["clips"]
            shape = {"clip_shape": [clips["num_frames"], clips["crop_px"]]}
            stage.code[backbone] = msgspec.to_builtins(self._read_code(backbone)) | shape

    def with_earlier(self, addresses: Iterable[str]) -> set[str]:
        """Return `addresses` and the hashes of all their upstream stages in this plan."""
        reached, waiting = set(), [*addresses]
        while waiting:
            if (address := waiting.pop()) not in reached and address in self:
                reached.add(address)
                waiting += ADDRESS.findall(canonical(self[address].made_from))
        return reached

    def save(self, address: str) -> None:
        """Write the settings files of a stage and its upstream stages."""
        for unsaved in self.with_earlier({address} - self._saved) - self._saved:
            write_if_changed(self[unsaved].path, self[unsaved].text())
            self[unsaved].copy_code()
            self._saved.add(unsaved)

    def remember_start(self) -> None:
        """Store this plan's content hashes before its first job, since the run may be killed."""
        self._write_addresses(self.last, self._started | self.planned)

    def remember(self) -> None:
        """Store the content hashes of a complete run, which the profile `frozen` reuses."""
        started = {call: value for call, value in self._started.items() if call not in self.planned}
        self._write_addresses(self.last | self.planned, started)

    def _write_addresses(self, last: Mapping[str, str], started: Mapping[str, str]) -> None:
        if not self.planned:
            return
        write_if_changed(LAST_ADDRESSES, json.dumps(last, indent=1))
        if started:
            write_if_changed(STARTED_ADDRESSES, json.dumps(started, indent=1))
        else:
            STARTED_ADDRESSES.unlink(missing_ok=True)


def _read_addresses(path: Path) -> dict[str, str]:
    return json.loads(path.read_bytes()) if path.exists() else {}


def _has_results(address: str) -> bool:
    """Return whether a stage has a finished output; curves and checkpoints don't count."""
    files = (file for folder in FOLDERS for file in Path(folder, address).rglob("[!.]*"))
    return any(file.suffix in (".parquet", ".h5", ".safetensors") for file in files)


class HasStages(Protocol):
    stages: Stages


def addressed[PlanT: HasStages, *Names](
    folder: str,
) -> Callable[[Callable[[PlanT, *Names], Stage]], Callable[[PlanT, *Names], str]]:
    """Make a stage function register its stage below `folder` and return the content hash.

    The function must be named like its command, and take a preset or target after the plan.
    """
    FOLDERS.add(folder)

    def decorate(describe: Callable[[PlanT, *Names], Stage]) -> Callable[[PlanT, *Names], str]:
        @wraps(describe)
        def address(plan: PlanT, *names: *Names) -> str:
            call = " ".join(map(str, [describe.__name__, *names]))
            if call not in plan.stages.planned:
                stage = describe(plan, *names)
                stage.name_command(describe.__name__)
                content_hash = plan.stages.register(call, stage, folder)
                preset_or_target = call.split()[1]
                plan.stages.names[content_hash].add(preset_or_target)
            return plan.stages.planned[call]

        return address

    return decorate


def write_if_changed(path: Path, text: str) -> None:
    if not path.exists() or path.read_bytes() != text.encode():
        write_text(path, text)


def scratch_file(text: str) -> str:
    """Write text to a scratch file named by its digest, and return the path."""
    path = Path(f"scratch/jobs/{digest_of(text.encode())[:16]}.json")
    write_if_changed(path, text)
    return path.as_posix()


def new_input(text: str) -> str:
    """Return a freshly touched scratch file, which makes a dry run list its job as outdated."""
    path = Path(f"scratch/dry_runs/{digest_of(text.encode())[:16]}/{SETTINGS}")
    write_if_changed(path, text)
    path.touch()
    return path.as_posix()

"""Stages and their addresses.

A stage is what a command makes with given settings. Its address is a digest of these settings, the
command's version and the addresses of the stages before it, and names its folder:
``results/motion/flow/1a2b3c4d5e6f/``. Changed settings therefore make a new folder, and equal
settings share one. ``settings.json`` in the folder holds everything that went into the digest.
"""

import json
import re
from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from functools import wraps
from pathlib import Path
from typing import TYPE_CHECKING, Any, TypeVarTuple

from pipelines.io.atomic import digest_of, write_text
from pipelines.io.errors import ConfigError
from pipelines.io.provenance import results_version
from pipelines.settings.sections import Section, canonical
from pipelines.settings.values import LEGACY_MOTION_HEIGHT

if TYPE_CHECKING:
    from pipelines.plan.plan import Plan

Names = TypeVarTuple("Names")

ADDRESS = re.compile(r"(?<![0-9a-f])[0-9a-f]{12}(?![0-9a-f])")
SETTINGS = "settings.json"
# Results with a fixed path, such as tables, keep their settings here.
SETTINGS_FOLDER = Path("results/settings")
LAST_ADDRESSES = SETTINGS_FOLDER / "addresses.json"
# `addressed` collects the folders in which addresses lie.
FOLDERS: set[str] = set()

# A setting that was added later is left out of digests while it has the value that means "as
# before", so that finished work keeps its address.
NEW_SETTINGS: Mapping[str, object] = {
    "class_folder": None,
    "classes": None,
    "colour_jitter": None,
    "detected_boxes": None,
    "exclude_classes": None,
    "encoder_frames": None,
    "encoder_px": None,
    "frame_rate": 24.0,
    "fully_marked": False,
    "motion_height": LEGACY_MOTION_HEIGHT,
    "moving_part": False,
    "sampling": "stride",
    "standardise_flow": False,
    "typical_looks": 0.0,
    "unused_videos": None,
    "without_looks": "",
    "zero_init_residual": False,
}
# Clips on another disk are the same clips, so a dataset's root is left out of digests, too.
_ROOT = re.compile(r'"root":"(?:[^"\\]|\\.)*"')


class Stage:
    """The settings that a command is given, and what its inputs are.

    `made_from` fills the placeholders of the rule's input patterns with addresses, names or paths.
    Its entry `content` is a digest of what no pattern shows, such as a user's own weights.
    `command` is given where it is not named like the function that describes the stage.
    """

    version = folder = ""

    def __init__(self, settings: Section, command: str = "", **made_from: Any) -> None:  # noqa: ANN401
        self.settings, self.command, self.made_from = settings, command, made_from

    @classmethod
    def read(cls, path: Path) -> "Stage":
        stored = json.loads(path.read_bytes())
        stage = cls(stored["settings"], stored["version"].split()[0], **stored["made_from"])
        stage.version, stage.folder = stored["version"], str(path.parent)
        return stage

    @property
    def path(self) -> Path:
        return Path(self.folder, SETTINGS)

    def name_command(self, rule: str) -> None:
        """Fill in the command and the version of its results."""
        self.command = self.command or rule
        self.version = results_version(self.command)

    def _described(self) -> Section:
        return {"version": self.version, "made_from": self.made_from, "settings": self.settings}

    def text(self) -> str:
        """The content of its settings file."""
        return json.dumps(self._described(), indent=1, sort_keys=True)

    def digest(self) -> str:
        return digest_of(comparable(self._described()).encode())

    def is_stored(self) -> bool:
        """Whether its settings file describes the same results."""
        with suppress(OSError, ValueError, KeyError):
            return Stage.read(self.path).digest() == self.digest()
        return False


def comparable(value: object) -> str:
    """Canonical JSON without the settings that have no effect on results."""

    def effective(item: object) -> object:
        if isinstance(item, list | tuple):
            return [*map(effective, item)]
        if not isinstance(item, Mapping):
            return item
        # A table's `scope` counts through its `content`, see `pipelines.plan.scope.rebuilt_by`.
        kept = {k: v for k, v in item.items() if k != "scope" and NEW_SETTINGS.get(k, ...) != v}
        return {key: effective(value) for key, value in kept.items()}

    return _ROOT.sub("", canonical(effective(value)))


class Stages(dict[str, Stage]):
    """Stages by address: those of this plan, and otherwise those on disk."""

    def __init__(self) -> None:
        super().__init__()
        # Keys are calls of stage functions, such as "extract_flow demo".
        self.planned: dict[str, str] = {}
        self.last: dict[str, str] = {}
        if LAST_ADDRESSES.exists():
            self.last = json.loads(LAST_ADDRESSES.read_bytes())
        # These are the presets or targets that lead to an address.
        self.names: defaultdict[str, set[str]] = defaultdict(set)
        self.is_frozen = False  # A frozen run keeps the last addresses, whatever the settings say.
        self._saved: set[str] = set()

    def __missing__(self, address: str) -> Stage:
        for folder in FOLDERS:
            if (path := Path(folder, address, SETTINGS)).is_file():
                return self.setdefault(address, Stage.read(path))
        raise ConfigError(
            f"{address}: found no {SETTINGS} for this address; put the name of a preset or target "
            "in its place"
        )

    def with_earlier(self, addresses: Iterable[str]) -> set[str]:
        """These addresses, and those of this plan's stages that they are made from."""
        reached, waiting = set(), [*addresses]
        while waiting:
            if (address := waiting.pop()) not in reached and address in self:
                reached.add(address)
                waiting += ADDRESS.findall(canonical(self[address].made_from))
        return reached

    def save(self, address: str) -> None:
        """Write the settings files of a stage and of those before it."""
        for unsaved in self.with_earlier({address} - self._saved) - self._saved:
            write_if_changed(self[unsaved].path, self[unsaved].text())
            self._saved.add(unsaved)

    def remember(self) -> None:
        """Keep this plan's addresses for frozen runs."""
        if self.planned:
            write_if_changed(LAST_ADDRESSES, json.dumps(self.last | self.planned, indent=1))


def addressed(
    folder: str,
) -> Callable[[Callable[["Plan", *Names], Stage]], Callable[["Plan", *Names], str]]:
    """Let a function that describes a stage return the stage's address below `folder`.

    The function is named like its command. Its argument after the plan is a preset or a target.
    """
    FOLDERS.add(folder)

    def decorate(describe: Callable[["Plan", *Names], Stage]) -> Callable[["Plan", *Names], str]:
        @wraps(describe)
        def address(plan: "Plan", *names: *Names) -> str:
            stages, call = plan.stages, " ".join(map(str, [describe.__name__, *names]))
            if call not in stages.planned:
                stage = describe(plan, *names)
                stage.name_command(describe.__name__)
                digest = stage.digest()[:12]
                stage.folder = f"{folder}/{digest}"
                if stages.is_frozen and Path(folder, stages.last.get(call, "?")).is_dir():
                    digest = stages.last[call]
                    stage = stages[digest]
                stages[digest], stages.planned[call] = stage, digest
                stages.names[digest].add(call.split()[1])
            return stages.planned[call]

        return address

    return decorate


def write_if_changed(path: Path, text: str) -> None:
    if not path.exists() or path.read_bytes() != text.encode():
        write_text(path, text)


def scratch_file(text: str) -> str:
    """The path of a file with this text, named after it."""
    path = Path(f"scratch/jobs/{digest_of(text.encode())[:16]}.json")
    write_if_changed(path, text)
    return str(path)


def new_input(text: str) -> str:
    """A file that is newer than all results, by which a dry run shows that a job would run."""
    path = Path(f"scratch/dry_runs/{digest_of(text.encode())[:16]}/{SETTINGS}")
    write_if_changed(path, text)
    path.touch()
    return str(path)

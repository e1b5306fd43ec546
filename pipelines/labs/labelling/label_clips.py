"""`motion label`: the labelling interface for clips."""

import logging
import threading
import warnings
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from functools import lru_cache
from pathlib import Path
from typing import Annotated, Any, NoReturn

import msgspec
import numpy as np
from werkzeug.exceptions import BadRequest, NotFound
from werkzeug.wrappers import Response

from pipelines.features.reports.clips import rendered
from pipelines.io.csv_rows import clean_cell
from pipelines.io.curated_table import is_curated
from pipelines.io.errors import OutdatedEditError, UnreadableVideoError, likely_typo
from pipelines.io.file_identity import digest_if_present
from pipelines.io.system import command_line, relative
from pipelines.labs.annotations.annotation_table import class_key, is_class
from pipelines.labs.datasets.class_shortcuts import ClassKeys, follow_table
from pipelines.labs.labelling.active_learning import Answer, Described, Learned, change, learn
from pipelines.labs.labelling.journal import journal_handlers
from pipelines.labs.labelling.labelled_clips import ClipFolder, labelled_elsewhere
from pipelines.labs.labelling.local_server import OPENING, Handler, as_json, decoded, serve
from pipelines.labs.labelling.sprite_sheets import LAYOUTS, SpriteSheets
from pipelines.labs.studies.annotation_files import USUAL_TABLE
from pipelines.labs.tracks.recording_times import recording_length
from pipelines.video.container import read_index
from pipelines.video.film_strip import film_strip
from pipelines.video.frame_times import FrameTimes

PREVIEW_SIZE = (324, 432)  # Height and width of a preview in px.
MAX_FPS = 30.0
# Previews cached in memory, about 100 kB each.
MAX_PREVIEWS = 500
MAX_OPEN_CLIPS = 4  # Each open clip holds a decoder and its sprite sheets.
# During feature extraction, retrain the classifier each time this many more clips are ready.
CLIPS_AT_ONCE = 20


Name = Annotated[str, msgspec.Meta(max_length=1000)]


class GivenLabel(msgspec.Struct, forbid_unknown_fields=True, rename="camel"):
    clip: int
    label: Name  # "" removes the clip's label.
    before: Name | None = None  # The label that the browser showed; None skips the conflict check.
    was_typo: bool = False  # Whether to remove the class `before`.


class Labelling:
    """A labelling session: saves labels, and retrains the classifier after each one."""

    def __init__(self, clips: ClipFolder) -> None:
        self._source, self.clips = clips, clips.clips
        self._digest = digest_if_present(clips.table)
        self._labels = clips.read_labels()
        self._revision = 0  # counts the changes of `_labels`
        follow_table(clips.table, {*self._labels.values()}, is_own_edit=False)
        self._keys = ClassKeys(clips.table, labels=self._labels.values())
        # The classes that existed before another program edited the label table.
        self._former_classes: set[str] = set()
        self._described: dict[int, Described] = {}
        self._labels_at_start = {**self._labels}
        # Each clip's earliest prediction: the baseline for showing how new labels change accuracy.
        self._first: Mapping[int, Answer] = {}
        self._last = Learned({}, [])
        self._has_new = threading.Event()
        self._lock = threading.Lock()
        journal = self._journal = clips.open_journal(self._refresh)
        self.journal_handlers = journal_handlers(lambda: [journal], self._lock)
        self.film = lru_cache(MAX_PREVIEWS)(self._film)
        self.open_clip = lru_cache(MAX_OPEN_CLIPS)(self._open_clip)

    def _film(self, number: int) -> bytes:
        return film_strip(self.clips[number].path, PREVIEW_SIZE)

    def _open_clip(self, number: int) -> tuple[dict[str, object], SpriteSheets]:
        """Return a clip's metadata for the player, and its sprite sheets."""
        path, layout = self.clips[number].path, LAYOUTS[0]
        seconds, fps = recording_length(path)
        fps = min(fps, MAX_FPS)
        sheets = SpriteSheets(path, FrameTimes(np.zeros(1), fps), layout)
        return {"seconds": seconds, "fps": fps, **layout._asdict()}, sheets

    def read_labels(self) -> list[str]:
        """Return each clip's label, as the table has it now."""
        with self._lock:
            labels = self._refresh()
        return [labels.get(number, "") for number in range(len(self.clips))]

    def _refresh(self) -> dict[int, str]:
        """Return the labels; read the table again if another program has changed it."""
        if (digest := digest_if_present(self._source.table)) != self._digest:
            labels = self._source.read_labels()
            self._former_classes.update(self._keys.by_class())
            self._keep_classes(labels)
            for name in {*self._labels.values()} - {*labels.values()}:
                clips = [clip for clip, label in self._labels.items() if label == name]
                successor, *others = {labels.get(clip, "") for clip in clips}
                # Another label for a class's only clip is a correction, and no new name.
                is_renamed = len(clips) > 1 or class_key(successor) == class_key(name)
                if is_renamed and successor and not others:
                    self._keys.pass_on(name, successor)
            self._use(labels)
            self._digest = digest
        return self._labels

    def _keep_classes(self, labels: Mapping[int, str]) -> None:
        """Let a class keep its button and its key even if no clip has it any more."""
        for name in self._keys.by_class().keys() - {*labels.values(), *self._keys.declared}:
            self._keys.declare(name, False)

    def give(self, *given: GivenLabel) -> set[int]:
        """Save labels; return the clips that were skipped since the table has changed meanwhile."""
        with self._lock, self._journal.recording():
            labels = {one.clip: one.label and self._spelling(one.label) for one in given}
            renamed = self._former_classes - self._keys.by_class().keys()
            valid = {clip: label for clip, label in labels.items() if label not in renamed}
            if labels and not valid:
                raise OutdatedEditError(f"The class '{given[-1].label}' in {self._source.table}")
            shown = {one.clip: one.before for one in reversed(given) if one.clip in valid}
            before = {clip: label for clip, label in shown.items() if label is not None}
            stored = self._source.write_labels(valid, before)
            self._digest = digest_if_present(self._source.table)
            outdated = {clip for clip, label in labels.items() if stored.get(clip, "") != label}
            self._keep_classes(stored)
            for one in given:
                if one.was_typo and one.before:
                    self._keys.declare(one.before, None)
            self._use(stored)
        return outdated

    def add_class(self, name: str) -> None:
        with self._lock:
            if (existing := self._spelling(name)) != clean_cell(name):
                raise BadRequest(f"'{name}' exists already, as '{existing}'.")
            self._keys.declare(existing, False)
            self._use(self._labels)

    def remove_class(self, name: str) -> None:
        with self._lock:
            if name in self._labels.values():
                raise BadRequest(f"'{name}' has clips. Change their labels first.")
            self._keys.declare(name, None)
            self._use(self._labels)

    def _spelling(self, name: str) -> str:
        """Return the existing spelling of a class name; refuse names that mean a missing value."""
        name, classes = clean_cell(name), self._keys.by_class()
        if not is_class(name):
            raise BadRequest(f"In a table, '{name}' means a missing value. Choose another name.")
        return {class_key(one): one for one in classes}.get(class_key(name), name)

    def _use(self, labels: dict[int, str]) -> None:
        """Adopt the table's labels. Their spelling overrides that of classes added on the page."""
        spellings = {class_key(name): name for name in {*labels.values()}}
        for name in [*self._keys.declared]:
            if spellings.get(class_key(name), name) != name:
                self._keys.declare(name, None)
        follow_table(self._source.table, {*labels.values()}, is_own_edit=True)
        self._keys.use(labels.values())
        if labels != self._labels:
            self._labels = labels
            self._revision += 1
            self._has_new.set()

    def tell_apart(self, label: str, other: str) -> None:
        """Record that two similar class names are distinct classes, not a typo."""
        with self._lock:
            self._keys.tell_apart(label, other)

    def start(self) -> None:
        """Start feature extraction and training in background threads."""
        for work in (self._describe, self._learn_always):
            threading.Thread(target=work, daemon=True).start()

    def _describe(self) -> None:
        for number, described in self._source.describe():
            self._described[number] = described
            if len(self._described) % CLIPS_AT_ONCE == 0:
                self._has_new.set()
        self._has_new.set()

    def _learn_always(self) -> None:
        while True:
            self._has_new.wait()
            self._has_new.clear()
            labels = self._labels
            if learned := learn({**self._described}, labels):
                earlier = {} if labels == self._labels_at_start else self._first
                self._first = {**learned.answers, **earlier}
                self._last = learned

    def state(self) -> dict[str, Any]:
        """Return the session's state, which the browser polls. For speed, it omits the labels."""
        with self._lock:
            labels, revision, keys = self._refresh(), self._revision, self._keys.by_class()
        last = self._last
        first = {} if labels == self._labels_at_start else self._first
        return {
            "revision": revision,
            "classes": [*keys],
            "keys": [*keys.values()],
            "excluded": self._source.excluded,
            "doubt": self._doubt(labels),
            "guesses": last.answers,
            "next": last.next,
            "described": len(self._described),
            "change": change(first, last.answers, labels),
        }

    def snapshot(self) -> dict[str, object]:
        """Return the session's state and the labels, which are at least as recent as the state."""
        return {"server": self.state(), "labels": self.read_labels()}

    def _doubt(self, labels: Mapping[int, str]) -> tuple[int, str, str] | None:
        """Find a class with one clip whose name may be a typo; return (clip, name, suggestion)."""
        counts = Counter(labels.values())
        # Treat the later of two similar class names with one clip each as the typo.
        common = [name for name, count in counts.items() if count > 1]
        for clip, label in labels.items():
            if counts[label] == 1:
                candidates = [name for name in common if not self._keys.are_different(label, name)]
                if meant := likely_typo(label, candidates):
                    return clip, label, meant
                common.append(label)
        return None


def describe_damage(clip: Path) -> str:
    """Return the damage that a clip's packet index shows, or "". Decoding would stall the page."""
    if not clip.exists():
        return f"{clip} was renamed, moved or deleted. Skip it, or restart the command."
    try:
        index = read_index(clip)
    except UnreadableVideoError as error:
        return f"This clip is damaged. {error}"
    if index.num_expected:
        return f"{clip} is truncated: it has {index.num_frames} of {index.num_expected} frames."
    return ""


class GivenLabels(GivenLabel):
    later: Sequence[GivenLabel] = ()  # Further labels, batched into the same request.


class ChangedClass(msgspec.Struct, forbid_unknown_fields=True):
    name: Name


class DifferentClasses(msgspec.Struct, forbid_unknown_fields=True):
    """Request that rejects a typo suggestion: the two classes are different."""

    label: str
    other: str


def label_handlers(labelling: Labelling, title: str) -> dict[str, Handler]:
    def page() -> Response:
        height, width = PREVIEW_SIZE
        content = {"title": title, "shape": f"{width} / {height}"}
        return Response(
            rendered(Path(__file__).with_name("label_clips.html"), content), mimetype="text/html"
        )

    def clips() -> Response:
        described = [{"name": clip.name} for clip in labelling.clips]
        # Shuffle: sorted by name, all clips of one class might come first.
        order = np.random.default_rng(0).permutation(len(described)).tolist()
        return as_json({"clips": described, "order": order, **labelling.snapshot()})

    def listed(number: int) -> int:
        if not 0 <= number < len(labelling.clips):
            raise NotFound
        return number

    def sheet(number: int, index: int) -> Response:
        sheets = labelling.open_clip(listed(number))[1]
        return Response(sheets.sheet(0, index), mimetype="image/jpeg")

    def give(given: GivenLabels) -> set[int]:
        for one in (given, *given.later):
            listed(one.clip)
        return labelling.give(given, *given.later)

    def saving[Sent: msgspec.Struct](
        kind: type[Sent], save: Callable[[Sent], set[int] | None]
    ) -> Handler:
        def handle(sent: bytes) -> Response:
            outdated = save(decoded(sent, kind))
            return as_json({"outdated": outdated or [], **labelling.snapshot()})

        return handle

    return {
        **labelling.journal_handlers,
        "GET ": page,
        "GET state": clips,
        "GET labels": lambda: as_json(labelling.snapshot()),
        "GET progress": lambda: as_json(labelling.state()),
        "GET media/<int:number>": lambda number: as_json(labelling.open_clip(listed(number))[0]),
        "GET sheet/<int:number>/<int:index>": sheet,
        "GET film/<int:number>": lambda number: Response(
            labelling.film(listed(number)), mimetype="image/webp"
        ),
        "GET notice/<int:number>": lambda number: as_json(
            describe_damage(labelling.clips[listed(number)].path)
        ),
        "POST label": saving(GivenLabels, give),
        "POST add_class": saving(ChangedClass, lambda sent: labelling.add_class(sent.name)),
        "POST remove_class": saving(ChangedClass, lambda sent: labelling.remove_class(sent.name)),
        "POST different": saving(
            DifferentClasses, lambda sent: labelling.tell_apart(sent.label, sent.other)
        ),
    }


def label_in_browser(path: Path, unlabelled: Path | None, table: str | None) -> NoReturn:
    """Serve the labelling interface for a folder of clips, until Ctrl-C.

    Labels are saved in the annotation table of `path`, also for the clips in `unlabelled`.
    `table` overrides that table's location, like `CsvOptions.annotations`.
    """
    # Silence the log of each refit, and scikit-learn's warning about classes with one clip.
    logging.getLogger("pipelines.labs.classifiers").setLevel(logging.WARNING)
    warnings.filterwarnings("ignore", message="The least populated class")
    title = path.resolve().name
    lines = [OPENING]
    clips = ClipFolder(path, unlabelled, table or USUAL_TABLE)
    dataset = relative(clips.table) if is_curated(clips.table) else path
    arguments = [dataset, "--unlabelled", unlabelled] if unlabelled else [dataset]
    closing = f"To train a model on these labels: motion train {command_line(map(str, arguments))}"
    if unlabelled:
        lines.append(f"It shows the clips of {path} and {unlabelled}; labels go to {clips.table}.")
        if other_table := labelled_elsewhere(unlabelled):
            merge = command_line(["motion", "label", str(other_table), "--into", str(path)])
            lines.append(f"{other_table} has other labels. To add them: {merge}")
    elif not clips.read_labels():
        lines.append("To annotate events within these videos instead, add --as recordings.")
    labelling = Labelling(clips)
    serve(label_handlers(labelling, title), "\n".join(lines), closing, labelling.start)

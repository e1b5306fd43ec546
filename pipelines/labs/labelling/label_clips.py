"""`motion label`: the labelling interface for clips."""

import logging
import threading
import warnings
from collections import Counter
from collections.abc import Mapping
from functools import lru_cache
from pathlib import Path
from typing import Annotated, Any, NoReturn

import msgspec
import numpy as np
from werkzeug.exceptions import NotFound
from werkzeug.wrappers import Response

from pipelines.io.errors import likely_typo
from pipelines.io.system import command_line
from pipelines.labs.datasets.class_shortcuts import ClassKeys
from pipelines.labs.labelling.active_learning import Answer, Described, Learned, change, learn
from pipelines.labs.labelling.labelled_clips import ClipFolder, labelled_elsewhere
from pipelines.labs.labelling.local_server import OPENING, Handler, as_json, decoded, serve
from pipelines.labs.labelling.sprite_sheets import LAYOUTS, MAX_FPS, SpriteSheets
from pipelines.labs.studies.annotation_files import USUAL_TABLE
from pipelines.labs.tracks.recording_times import recording_length
from pipelines.reports.clips import rendered
from pipelines.video.film_strip import film_strip

PREVIEW_SIZE = (324, 432)  # height and width of a preview in px
# Previews cached in memory, about 100 kB each.
MAX_PREVIEWS = 500
MAX_OPEN_CLIPS = 4  # Each holds a decoder and its sprite sheets.
# During feature extraction, retrain the classifier each time this many more clips are ready.
CLIPS_AT_ONCE = 20


class Labelling:
    """A labelling session: saves labels, and retrains the classifier after each one."""

    def __init__(self, clips: ClipFolder) -> None:
        self._source, self.clips = clips, clips.clips
        self._labels = clips.read_labels()
        self._keys = ClassKeys(clips.table, clips.usual, self._labels.values())
        self._described: dict[int, Described] = {}
        self._labels_at_start = {**self._labels}
        # Each clip's earliest prediction: the baseline for showing how new labels change accuracy.
        self._first: Mapping[int, Answer] = {}
        # Shuffle: sorted by name, all clips of one class might come first.
        shuffled = np.random.default_rng(0).permutation(len(self.clips))
        self._last = Learned({}, shuffled.tolist())
        self._has_new = threading.Event()
        self._lock = threading.Lock()
        self.film = lru_cache(MAX_PREVIEWS)(self._film)
        self.open_clip = lru_cache(MAX_OPEN_CLIPS)(self._open_clip)

    def _film(self, number: int) -> bytes:
        return film_strip(self.clips[number].path, PREVIEW_SIZE)

    def _open_clip(self, number: int) -> tuple[dict[str, object], SpriteSheets]:
        """Return what the player must know of a clip, and its sheets."""
        path, layout = self.clips[number].path, LAYOUTS[0]
        seconds, fps = recording_length(path)
        fps = min(fps, MAX_FPS)
        return {"seconds": seconds, "fps": fps, **layout._asdict()}, SpriteSheets(path, fps, layout)

    def give(self, number: int, label: str) -> None:
        """Save a label ("" removes it) and schedule retraining."""
        with self._lock:
            self._source.write_label(number, label)
            self._labels = self._source.read_labels()
            self._keys.use(self._labels.values())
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
        labels, last = self._labels, self._last
        keys = self._keys.by_class()
        first = {} if labels == self._labels_at_start else self._first
        return {
            "classes": [*keys],
            "keys": [*keys.values()],
            "doubt": self._doubt(labels),
            "clips": [
                {
                    "name": clip.name,
                    "label": labels.get(number, ""),
                    "guess": last.answers.get(number),
                }
                for number, clip in enumerate(self.clips)
            ],
            "next": last.next,
            "described": len(self._described),
            "change": change(first, last.answers, labels),
        }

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


class GivenLabel(msgspec.Struct, forbid_unknown_fields=True):
    clip: int
    label: Annotated[str, msgspec.Meta(max_length=1000)]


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

    def media(number: int) -> Response:
        check_clip(number)
        return as_json(labelling.open_clip(number)[0])

    def sheet(number: int, index: int) -> Response:
        check_clip(number)
        return Response(labelling.open_clip(number)[1].sheet(0, index), mimetype="image/jpeg")

    def film(number: int) -> Response:
        check_clip(number)
        return Response(labelling.film(number), mimetype="image/webp")

    def state() -> Response:
        return as_json(labelling.state())

    def label(sent: bytes) -> Response:
        given = decoded(sent, GivenLabel)
        check_clip(given.clip)
        labelling.give(given.clip, given.label.strip())
        return state()

    def different(sent: bytes) -> Response:
        answered = decoded(sent, DifferentClasses)
        labelling.tell_apart(answered.label, answered.other)
        return state()

    def check_clip(number: int) -> None:
        if not 0 <= number < len(labelling.clips):
            raise NotFound

    return {
        "GET ": page,
        "GET film/<int:number>": film,
        "GET media/<int:number>": media,
        "GET sheet/<int:number>/<int:index>": sheet,
        "GET state": state,
        "POST label": label,
        "POST different": different,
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
    arguments = [path, "--unlabelled", unlabelled] if unlabelled else [path]
    closing = f"To train a model on these labels: motion train {command_line(map(str, arguments))}"
    clips = ClipFolder(path, unlabelled, table or USUAL_TABLE)
    if unlabelled:
        lines.append(f"It shows the clips of {path} and {unlabelled}; labels go to {clips.table}.")
        if other_table := labelled_elsewhere(unlabelled):
            merge = command_line(["motion", "label", str(other_table), "--into", str(path)])
            lines.append(f"{other_table} has other labels. To add them: {merge}")
    elif not clips.read_labels():
        lines.append("To annotate events within these videos instead, add --as recordings.")
    labelling = Labelling(clips)
    serve(label_handlers(labelling, title), "\n".join(lines), closing, labelling.start)

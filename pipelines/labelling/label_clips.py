"""Command: label clips on a page in the browser."""

import logging
import os
import secrets
import shlex
import sys
import threading
import warnings
import webbrowser
from collections import Counter
from collections.abc import Mapping
from contextlib import suppress
from functools import lru_cache
from pathlib import Path
from typing import Any

import msgspec
import numpy as np
from werkzeug.exceptions import NotFound
from werkzeug.wrappers import Response

from pipelines.data.own.annotation_files import USUAL_TABLE
from pipelines.data.own.class_shortcuts import ClassKeys
from pipelines.io.command import Arguments, run
from pipelines.io.errors import likely_slip
from pipelines.labelling.active_learning import Answer, Described, Learned, change, learn
from pipelines.labelling.annotate_recording import mark_answers
from pipelines.labelling.labelled_clips import (
    ClipFolder,
    RecordingParts,
    labelled_elsewhere,
)
from pipelines.labelling.local_server import HOST, Handler, as_json, decoded, local_server
from pipelines.video.film_strip import film_strip
from pipelines.web_pages.clips import rendered

FILM_SIZE = (324, 432)  # height, width in px of a moving picture
# Films that are kept in memory, of some 100 kB.
MAX_FILMS = 500
# After so many more clips were looked at, there is something new to learn.
CLIPS_AT_ONCE = 20


class Labelling:
    """Gives clips their labels, and learns from all of them again after each one."""

    def __init__(self, clips: ClipFolder) -> None:
        self._source, self.clips = clips, clips.clips
        self._labels = clips.read_labels()
        self._keys = ClassKeys(clips.table, clips.usual, self._labels.values())
        self._described: dict[int, Described] = {}
        self._labels_at_start = {**self._labels}
        # What each clip was taken for before any label was given, or when it was first judged.
        self._first: Mapping[int, Answer] = {}
        # By name, all clips of one class might come first.
        mixed = np.random.default_rng(0).permutation(len(self.clips))
        self._last = Learned({}, mixed.tolist())
        self._has_new = threading.Event()
        self._lock = threading.Lock()
        self.film = lru_cache(MAX_FILMS)(self._film)

    def _film(self, number: int) -> bytes:
        return film_strip(self.clips[number].path, FILM_SIZE)

    def give(self, number: int, label: str) -> None:
        """Write a label down, "" for none, and learn from it soon."""
        with self._lock:
            self._source.write_label(number, label)
            self._labels = self._source.read_labels()
            self._keys.use(self._labels.values())
        self._has_new.set()

    def tell_apart(self, label: str, other: str) -> None:
        """Remember that a class is no slip for another one."""
        with self._lock:
            self._keys.tell_apart(label, other)

    def start(self) -> None:
        """Look at all clips and learn from those that have a label, beside the caller."""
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
        """The only clip of a class whose name may be a slip, with that class and the one meant."""
        counts = Counter(labels.values())
        # Of two classes with one clip each the second is asked about.
        common = [name for name, count in counts.items() if count > 1]
        for clip, label in labels.items():
            if counts[label] == 1:
                candidates = [name for name in common if not self._keys.are_different(label, name)]
                if meant := likely_slip(label, candidates):
                    return clip, label, meant
                common.append(label)
        return None


class GivenLabel(msgspec.Struct, forbid_unknown_fields=True):
    """What the page sends."""

    clip: int
    label: str


class DifferentClasses(msgspec.Struct, forbid_unknown_fields=True):
    """The answer "No" to the question whether one was meant for the other."""

    label: str
    other: str


def label_answers(labelling: Labelling, title: str) -> dict[str, Handler]:
    """Answers to the page on which clips are labelled, see `local_server`."""

    def page() -> Response:
        height, width = FILM_SIZE
        content = {"title": title, "shape": f"{width} / {height}"}
        return Response(
            rendered(Path(__file__).with_name("label_clips.html"), content), mimetype="text/html"
        )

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
        "GET state": state,
        "POST label": label,
        "POST different": different,
    }


class LabelClips(Arguments):
    clips: Path  # a folder of them, or a recording
    unlabelled: Path | None = None  # a folder of more clips, whose labels go into the same table
    annotations: str = USUAL_TABLE  # their table, see `CsvOptions`


def main(args: LabelClips) -> None:
    """Answer the browser until Ctrl-C."""
    # What a training tells of itself is too much after each click, and new classes have one clip.
    logging.getLogger("pipelines.classifiers").setLevel(logging.WARNING)
    warnings.filterwarnings("ignore", message="The least populated class")
    is_folder, title = args.clips.is_dir(), args.clips.resolve().name
    clips = (
        ClipFolder(args.clips, args.unlabelled, args.annotations)
        if is_folder
        else RecordingParts(args.clips)
    )
    if isinstance(clips, ClipFolder):
        labelling = Labelling(clips)
        labelling.start()
        answers = label_answers(labelling, title)
    else:
        answers = mark_answers(clips, title)
    word = secrets.token_urlsafe(16)
    server = local_server(answers, word)
    address = f"http://{HOST}:{server.port}/{word}/"
    sys.stdout.write(f"{address}\nOpen this page. Labels are saved at once; Ctrl-C ends.\n")
    if args.unlabelled:
        sys.stdout.write(
            f"It has the clips of {args.clips} and {args.unlabelled}; all labels go into "
            f"{clips.table}.\n"
        )
        if table := labelled_elsewhere(args.unlabelled):
            bring = shlex.join(["motion", "label", str(table), "--into", str(args.clips)])
            sys.stdout.write(f"{table} has other labels. To add them: {bring}\n")
    if not is_folder:
        sys.stdout.write("To learn from recordings, label two of this folder or more.\n")
    sys.stdout.flush()
    # Without a screen a browser would open in the terminal.
    if sys.platform == "darwin" or {"DISPLAY", "WAYLAND_DISPLAY"} & os.environ.keys():
        webbrowser.open(address)
    with suppress(KeyboardInterrupt):
        server.serve_forever()
    train = ["motion", "train", str(args.clips if is_folder else args.clips.parent)]
    train += ["--unlabelled", str(args.unlabelled)] if args.unlabelled else []
    sys.stdout.write(f"\nTo make a model from these labels: {shlex.join(train)}\n")
    sys.stdout.flush()
    # Not the end of main: Python can't stop a thread that computes. All labels are written.
    os._exit(0)


if __name__ == "__main__":
    run(main, LabelClips, is_motion=True)

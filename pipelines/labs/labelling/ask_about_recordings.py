"""`motion ask`: confirm or reject the most likely candidates for a rare class."""

import json
import os
import threading
from collections import Counter
from collections.abc import Iterator, Sequence
from concurrent.futures import CancelledError
from contextlib import ExitStack, contextmanager, suppress
from functools import lru_cache
from itertools import chain
from pathlib import Path
from typing import Annotated, Any, Literal, NoReturn

import msgspec
import numpy as np
from werkzeug.exceptions import NotFound
from werkzeug.wrappers import Response

from pipelines.features.reports.clips import rendered
from pipelines.io.atomic import explained_full_disk
from pipelines.io.command import log
from pipelines.io.errors import (
    RECORDING_ERRORS,
    ConfigError,
    DatasetError,
    OutdatedEditError,
    PipelineError,
    did_you_mean,
    listed,
)
from pipelines.io.system import command_line
from pipelines.io.threads import num_processors
from pipelines.labs.annotations.annotation_table import class_key
from pipelines.labs.annotations.answers import ANSWERS, find_answers, read_answers, write_answer
from pipelines.labs.annotations.assumptions import warn_of_assumptions
from pipelines.labs.annotations.intervals import without
from pipelines.labs.annotations.skipped import skipped_notes, warn_of_skipped
from pipelines.labs.annotations.timed_events import Event
from pipelines.labs.datasets.csv_adapter import annotated
from pipelines.labs.datasets.recordings import Recording, in_seconds
from pipelines.labs.events.detections import none_usable
from pipelines.labs.events.questions import Question, Questions, question_seconds
from pipelines.labs.features.extract_steps import crops_of
from pipelines.labs.features.step_source import StepSource, video_digest
from pipelines.labs.features.step_store import StoredSteps
from pipelines.labs.features.step_supply import StepSupply, results_of
from pipelines.labs.inference.event_member import Events
from pipelines.labs.inference.model_folder import read_model
from pipelines.labs.labelling.journal import Journal, Loss, journal_handlers
from pipelines.labs.labelling.local_server import Handler, as_json, decoded, serve
from pipelines.labs.studies.study_time import review_times
from pipelines.labs.tracks.crops import by_subject, required_tracks
from pipelines.labs.tracks.recording_times import read_timeline
from pipelines.labs.web_pages.recording_timelines import MIN_PREVIEW_SECONDS, when
from pipelines.settings.datasets import CsvOptions
from pipelines.video.container import video_seconds
from pipelines.video.decoding import VideoReader
from pipelines.video.film_strip import encode_strip, spread

PREVIEW_SIZE = (360, 480)  # height, width in px
PREVIEW_FPS = 12.5
MAX_PREVIEWS = 50  # previews cached in memory
MEANINGS = {"yes": True, "no": False}


def _question_in(key: str) -> Question:
    video, *event = json.loads(key)
    return Question(video, Event(*event))


def _name_question(key: str) -> str:
    video, event = _question_in(key)
    return ", ".join(filter(None, [video, event.subject, when(event), event.label]))


class Asking:
    """A `motion ask` session: scans a folder's recordings while it serves questions."""

    def __init__(
        self,
        model: Events,
        root: Path,
        recordings: Sequence[Recording],
        label: str,
        results: Path | None = None,
    ) -> None:
        self._model, self._root, self._results = model, root, results
        self.table = root / ANSWERS
        if self.table.exists():
            read_answers(self.table)
        # Scan unannotated recordings first: they are the most likely to contain new examples.
        ordered = sorted(recordings, key=lambda one: bool(one.events or one.marked))
        self.skipped: dict[str, str] = {}
        self._tracks, problems = required_tracks(
            [root / one.path for one in ordered],
            model.cutting,
            model.detector.search_settings.keypoints,
        )
        self._recordings = []
        for recording in ordered:
            with self._skipping(recording):
                if problem := problems.get(root / recording.path):
                    raise DatasetError(problem)
                self._recordings.append(self._in_seconds(recording))
        if not self._recordings:
            raise none_usable(self.skipped)
        events = [event for one in self._recordings for event in one.events]
        self.label = _asked_class(label, model.detector.classes, events)
        self.seconds = question_seconds(event for event in events if event.label == self.label)
        self._questions = Questions(model.detector, self.label, self.seconds)
        self._sources: dict[str, StepSource] = {}
        self._crops = lru_cache(MAX_PREVIEWS)(
            lambda video: by_subject(crops_of(self._sources[video]))
        )
        self._scanning, self.is_closed = ExitStack(), False
        self._numbers: dict[Question, int] = {}  # ids of the questions sent to the browser
        self._num_read, self._lock = 0, threading.Lock()
        journal = self._journal = Journal(
            self.table,
            "",
            self._read_by_key,
            self._restore,
            lambda key: video_digest(root / _question_in(key)[0]),
            _name_question,
        )
        self.journal_handlers = journal_handlers(lambda: [journal], self._lock)
        self.film = lru_cache(MAX_PREVIEWS)(self._film)

    def _read_by_key(self) -> dict[str, str]:
        return {
            json.dumps([video, *event]): "yes" if is_yes else "no"
            for video, (event, is_yes) in read_answers(self.table)
        }

    def _restore(self, losses: Sequence[Loss]) -> None:
        for loss in losses:
            write_answer(self.table, *_question_in(loss.key), MEANINGS.get(loss.saved))

    def _in_seconds(self, recording: Recording) -> Recording:
        if not recording.counts_frames:
            return recording
        video = self._root / recording.path
        return in_seconds(recording, video_seconds(video), video)

    def scan(self) -> None:
        model, steps = self._model, self._model.detector.step_settings
        for recording in self._recordings:
            video = self._root / recording.path
            with self._skipping(recording):
                source = StepSource.of(video, self._tracks.get(video), model.cutting, steps)
                self._sources[recording.path] = source
        extracted = [*chain(*map(model.detector.sources_of, self._sources.values()))]
        supply = StepSupply(extracted, model.encoder, self._results, num_processors(), False)
        with self._scanning, suppress(CancelledError):
            self._scanning.enter_context(supply)
            for recording in self._recordings:
                if recording.path in self._sources:
                    sources = model.detector.sources_of(self._sources[recording.path])
                    with self._skipping(recording), supply.features(sources) as stored:
                        self._add(recording, stored)
                self._num_read += 1

    def close(self) -> None:
        """Stop extracting features."""
        self.is_closed = True
        self._scanning.close()

    @contextmanager
    def _skipping(self, recording: Recording) -> Iterator[None]:
        try:
            yield
        except RECORDING_ERRORS as error:
            # Replace the dict instead of changing it in place, since other threads read it.
            self.skipped = self.skipped | {recording.path: str(error)}
            warn_of_skipped({recording.path: str(error)})

    def _add(self, recording: Recording, stored: Sequence[StoredSteps]) -> None:
        events = [*recording.events, *(answer.event for answer in recording.answers)]
        timeline = read_timeline(self._root / recording.path)
        gaps = [Event(start, end, self.label) for start, end in timeline.gaps]
        for subject in stored[0].subjects:
            features = np.concatenate([*self._model.detector.blocks_of(stored, subject)])
            settled = [e for e in events if e.label == self.label and subject in ("", e.subject)]
            unobserved = recording.unobserved_spans(subject, timeline.seconds).get(self.label, ())
            marked = without(recording.marked_spans(subject, timeline.seconds), unobserved)
            settled += [Event(start, end, self.label) for start, end in marked if start < end]
            with self._lock:
                self._questions.add(
                    recording.path, subject, features, settled + gaps, timeline.seconds
                )

    def question(self, number: int) -> Question:
        if number >= len(self._numbers):
            raise NotFound
        return [*self._numbers][number]

    def answer(self, number: int, answer: str, before: bool | None = None) -> None:
        """Save "yes", "no" or "skip", or "undo" an answer.

        `before` is the answer that the browser showed. Raise an OutdatedEditError if the table's
        answer is neither `before` nor the new answer.
        """
        with self._lock, self._journal.recording():
            question, is_yes = self.question(number), MEANINGS.get(answer)
            (stored,) = find_answers(self.table, [question])
            if stored not in (before, is_yes):
                raise OutdatedEditError(self.table)
            if stored != is_yes:
                write_answer(self.table, *question, is_yes)
            self._questions.answers.pop(question, None)  # Keep the latest answer last, for undo.
            if answer != "undo":
                self._questions.answers[question] = is_yes

    def state(self) -> dict[str, Any]:
        with self._lock:
            self._follow_table()
            coming = [*map(self._describe, self._questions.likeliest(3))]
            last = next(reversed(self._questions.answers), None)
            undone = last and self._describe(last)
            answers = read_answers(self.table)
        counts = Counter(
            is_yes
            for _, (event, is_yes) in answers
            if class_key(event.label) == class_key(self.label)
        )
        return {
            "questions": coming,
            "last": undone,
            "yes": counts[True],
            "no": counts[False],
            "read": self._num_read,
            "recordings": len(self._recordings),
            "skipped": skipped_notes(self.skipped),
        }

    def _follow_table(self) -> None:
        """Reload this session's answers from the table, which another program may have edited."""
        asked, answers = [*self._numbers], self._questions.answers
        for question, stored in zip(asked, find_answers(self.table, asked), strict=True):
            if stored is not None:
                answers[question] = stored
            elif answers.get(question) is not None:
                del answers[question]

    def _describe(self, question: Question) -> dict[str, object]:
        video, event = question
        return {
            "number": self._numbers.setdefault(question, len(self._numbers)),
            "where": ", ".join(filter(None, [video, event.subject, when(event)])),
            "answer": self._questions.answers.get(question),
        }

    def _film(self, number: int) -> bytes:
        """Return the preview of a question's interval, cropped to the animal if it is tracked."""
        video, (start, end, _, subject) = self.question(number)
        margin = max(0.0, MIN_PREVIEW_SECONDS - (end - start)) / 2
        crop, frames = self._crops(video)[subject], []
        with VideoReader(
            self._root / video, min(PREVIEW_SIZE), PREVIEW_FPS, min_frames=1
        ) as reader:
            if start > margin:
                reader.skip_to(start - margin)
            for seconds, pixels in reader.timed():
                if seconds >= start - margin:
                    box = crop.box(int(crop.times.shown_at(seconds))) if crop else None
                    frames.append(box.of(reader.colour(reader.stored_size())) if box else pixels)
                if seconds >= end + margin:
                    break
        return (
            encode_strip([frames[index] for index in spread(len(frames))], PREVIEW_SIZE)
            if frames
            else b""
        )


def _asked_class(label: str, classes: Sequence[str], events: Sequence[Event]) -> str:
    """Return the model's class for `label`, or the class with the fewest events if it is empty."""
    if not label:
        counts = Counter(event.label for event in events)
        return min(classes, key=counts.__getitem__)
    for name in classes:
        if class_key(name) == class_key(label):
            return name
    raise ConfigError(
        f"expected a class of the model ({listed(classes)}), found {label}"
        f"{did_you_mean(label, classes)}"
    )


class GivenAnswer(msgspec.Struct, forbid_unknown_fields=True):
    number: Annotated[int, msgspec.Meta(ge=0)]
    answer: Literal["yes", "no", "skip", "undo"]
    before: bool | None = None


def ask_handlers(asking: Asking) -> dict[str, Handler]:
    def page() -> Response:
        content = {
            "label": asking.label,
            "seconds": max(asking.seconds, MIN_PREVIEW_SECONDS),
            "shape": f"{PREVIEW_SIZE[1]} / {PREVIEW_SIZE[0]}",
        }
        return Response(
            rendered(Path(__file__).with_name("ask_about_recordings.html"), content),
            mimetype="text/html",
        )

    def answer(sent: bytes) -> Response:
        given = decoded(sent, GivenAnswer)
        asking.answer(given.number, given.answer, given.before)
        return as_json(asking.state())

    return {
        **asking.journal_handlers,
        "GET ": page,
        "GET film/<int:number>": lambda number: Response(
            asking.film(number), mimetype="image/webp"
        ),
        "GET state": lambda: as_json(asking.state()),
        "POST answer": answer,
    }


def prepare(model_path: Path, options: CsvOptions, label: str = "") -> Asking:
    """Load the model and list a dataset's recordings; an empty `label` means the rarest class."""
    root = Path(options.root)
    ensemble = read_model(model_path, "cpu")
    ensemble.check_can_detect()
    model = next((member for member in ensemble.members if isinstance(member, Events)), None)
    if model is None:
        raise ConfigError(
            f"{model_path}: expected a model trained on recordings, found one trained on clips. "
            "For clips, `motion label` suggests the most useful ones"
        )
    if not model.detector.step_settings.uses_video:
        raise ConfigError(
            f"{model_path}: expected a model trained with videos, since `motion ask` plays them; "
            f"found one of keypoints alone. Put the videos in {root}, and train again"
        )
    if not model.detector.scorers:
        raise ConfigError(
            f"{model_path}: expected a model that can rank similar segments, found a fast model. "
            "Use the one whose name ends in _model"
        )
    dataset = annotated(options)
    if not dataset.recordings:
        raise ConfigError(
            f"{root}: expected the folder that the model was trained on, found no annotated "
            "recording there. Move new recordings into that folder, so that their answers count"
        )
    warn_of_assumptions(
        [*dataset.assumptions, *review_times(dataset.sources.values(), Path(options.root))]
    )
    return Asking(model, root, dataset.recordings, label, results_of(model_path))


def ask_in_browser(model_path: Path, options: CsvOptions, label: str) -> NoReturn:
    """Serve the questions until Ctrl-C."""
    asking = prepare(model_path, options, label)

    def scan() -> None:
        """End the command if the scan fails: its questions would lack recordings."""
        try:
            with explained_full_disk():
                asking.scan()
        except Exception as error:  # noqa: BLE001 - it would end only this thread
            if not asking.is_closed:
                is_bug = not isinstance(error, PipelineError)
                log.error("motion: %s. Your answers are saved.", error, exc_info=is_bug)
                os._exit(1)

    serve(
        ask_handlers(asking),
        f"Open this URL. It asks about {asking.label}; answers are saved in {asking.table} "
        "immediately. Ctrl-C quits.",
        f"To train on the answers: {command_line(['motion', 'train', options.root])}",
        scan,
        on_exit=asking.close,
    )

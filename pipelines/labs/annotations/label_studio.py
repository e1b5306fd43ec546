"""Read Label Studio's video exports: JSON, JSON-MIN, and CSV with JSON cells.

TimelineLabels ranges are 1-based frame numbers with an inclusive end. The older video template
annotates the audio track, in seconds.
"""

import json
import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from itertools import chain, combinations
from typing import Any, NamedTuple, cast

from pipelines.io.csv_rows import TABLE_ENDINGS, CsvRow
from pipelines.io.errors import ConfigError, DatasetError
from pipelines.labs.annotations.assumptions import Assumption
from pipelines.labs.annotations.observation import Annotations, Observation
from pipelines.labs.annotations.sheets import DEFAULT_RATE, EventFile, Format
from pipelines.labs.annotations.study_steps import Observations, StudySteps
from pipelines.labs.annotations.timed_events import Event, checked
from pipelines.video.video_files import VIDEOS

Json = Mapping[str, Any]

CSV_COLUMNS = ("annotation_id", "annotator")
# The prefix that Label Studio adds to uploaded files.
_UPLOADED = re.compile(r".*/data/upload/(?:\d+/)?[0-9a-f]+-(?=[^/]+$)")
# Annotation metadata, which JSON-MIN and CSV exports store among the task's data fields.
_ABOUT_ANNOTATION = frozenset({*CSV_COLUMNS, "created_at", "updated_at", "lead_time", "history"})
_VIDEO_NAME = re.compile(
    rf"({'|'.join(map(re.escape, sorted(VIDEOS.extensions)))})($|[?#&])", re.IGNORECASE
)
# Common names of the data field that `frameRate="$fps"` in a <Video> tag refers to.
_FRAME_RATE = re.compile(r"(video)?(fps|framerate|framespersecond)")
_JSON_KEYS = r'(?s)\s*\[.*?"(annotations|annotator|annotation_id|timelinelabels|framesCount)"'


class _Version(NamedTuple):
    """Metadata for choosing between several annotations of one video."""

    is_ground_truth: bool
    changed: str  # an ISO date
    annotator: str

    @classmethod
    def of(cls, annotation: Json) -> _Version:
        return cls(
            bool(annotation.get("ground_truth")),
            str(annotation.get("updated_at") or annotation.get("created_at") or ""),
            str(annotation.get("completed_by") or annotation.get("annotator") or ""),
        )


def _has_events(file: EventFile) -> bool:
    if file.has_columns(CSV_COLUMNS):
        # Timeline labels are JSON lists; the class of a whole video is plain text.
        rows = file.table(CSV_COLUMNS).rows
        return any(text[:1] == "[" for row in rows for text in row.values.values())
    if file.ending != ".json" or not re.match(_JSON_KEYS, file.beginning):
        return False
    content = file.path.read_bytes()
    if b'"timelinelabels"' in content:
        return True
    if b'"labels"' in content and b'"annotation' in content:
        with suppress(DatasetError):
            return any(observation.events for observation in _read(file).observations)
    return False


def _read(file: EventFile) -> Annotations:
    path, observations, without_rate = file.path, [], []
    try:
        if file.ending == ".json":
            tasks = json.loads(path.read_bytes())
        else:
            tasks = [*map(_parsed, file.table(CSV_COLUMNS).rows)]
        for task in tasks:
            data: Json = task.get("data", task)
            if not (video := _video(data)):
                continue
            rate, location = (
                _frame_rate(data) or file.frame_rate or DEFAULT_RATE,
                f"{path}, {video}",
            )
            for name, annotation, regions in _list_annotations(task):
                if not _frame_rate(data) and any(region.get("ranges") for region in regions):
                    without_rate.append(video)
                events = [checked(e, location) for region in regions for e in _events(region, rate)]
                version = _Version.of(annotation)
                observations.append(Observation(video, events, name=name, details=version))
    except (ValueError, KeyError, TypeError, AttributeError) as error:
        raise DatasetError(
            f"{path}: expected events that Label Studio has exported, found {error!r}"
        ) from error
    return Annotations(observations, without_rate=without_rate)


class _Steps(StudySteps):
    def reconcile(
        self, sides: Sequence[Observations], assumptions: list[Assumption]
    ) -> Sequence[Observations]:
        return [*map(_keep_final_versions, sides)]


def _keep_final_versions(observations: Observations) -> Observations:
    """Keep a video's ground-truth annotation if any, or else each annotator's newest annotation."""
    parts = [part for part in observations if isinstance(part.details, _Version)]
    final, with_truth = {}, set()
    for part in sorted(parts, key=lambda part: cast(_Version, part.details)[:2]):
        is_ground_truth, _, annotator = cast(_Version, part.details)
        final[part.file, is_ground_truth, annotator] = part
        if is_ground_truth:
            with_truth.add(part.file)
    kept = [
        part for (file, is_truth, _), part in final.items() if is_truth or file not in with_truth
    ]
    for first, second in combinations(kept, 2):
        if first.file == second.file and sorted(first.events) != sorted(second.events):
            raise ConfigError(
                f"{first.video}: expected one coding, found two that differ: {first.name} and "
                f"{second.title}. Make one the ground truth, and export again"
            )
    return [part for part in observations if part not in parts or part in kept]


EXPORT = Format({".json", *TABLE_ENDINGS}, _read, _has_events, steps=_Steps())


def _parsed(row: CsvRow) -> dict[str, Any]:
    return {
        name: json.loads(text) if text[:1] == "[" else text for name, text in row.values.items()
    }


def _list_annotations(task: Json) -> Iterator[tuple[str, Json, list[Json]]]:
    """Yield the name, metadata and regions of each of a task's annotations."""
    for number, annotation in enumerate(task.get("annotations", ()), 1):
        if not annotation.get("was_cancelled"):
            regions = [one["value"] for one in annotation["result"]]
            yield f"annotation {annotation.get('id', number)}", annotation, regions
    # JSON-MIN and CSV have a row for each annotation, and no fixed key for its regions.
    if "annotations" not in task and task.get("annotation_id"):
        values = chain(*(value for value in task.values() if isinstance(value, list)))
        regions = [value for value in values if isinstance(value, dict)]
        yield f"annotation {task['annotation_id']}", task, regions


def _events(region: Json, frame_rate: float) -> Iterator[Event]:
    """Yield a region's events. Bounding boxes also have timeline labels, but no ranges."""
    for label in region.get("timelinelabels", ()):
        for part in region.get("ranges", ()):
            start, end = (part["start"] - 1) / frame_rate, part["end"] / frame_rate
            yield Event(round(start, 6), round(end, 6), label)
    # In text regions, start and end are character offsets.
    if "text" not in region and {"start", "end"} <= region.keys():
        for label in region.get("labels", ()):
            yield Event(round(float(region["start"]), 6), round(float(region["end"]), 6), label)


def _frame_rate(data: Json) -> float:
    for name, value in data.items():
        if _FRAME_RATE.fullmatch(re.sub(r"[\W_]", "", name.lower())):
            with suppress(ValueError, TypeError):
                return float(value)
    return 0.0


def _video(data: Json) -> str:
    """Return the video's path or URL from any field of a task's data; "" if there is none."""
    texts = {
        name: value
        for name, value in data.items()
        if isinstance(value, str) and name not in _ABOUT_ANNOTATION
    }
    video_names = [text for text in texts.values() if _VIDEO_NAME.search(text)]
    # A URL need not contain the file extension.
    urls = [text for text in texts.values() if "/" in text]
    candidates = [*filter(None, [texts.get("video")]), *video_names, *urls]
    return _UPLOADED.sub("", candidates[0]) if candidates else ""

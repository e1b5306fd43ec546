"""Write detections as CSV, BORIS, ELAN or FERAL files, without overwriting corrections."""

import os
import re
from collections import Counter
from collections.abc import Mapping, Sequence
from datetime import datetime
from pathlib import Path
from typing import Any

from pipelines.io.atomic import check_writable, sibling, write_bytes
from pipelines.io.csv_rows import csv_bytes
from pipelines.io.errors import PipelineError, option
from pipelines.io.file_identity import digest_of
from pipelines.io.system import command_line, escaped_name, slashed
from pipelines.io.written_files import origin_of
from pipelines.labs.annotations import boris, elan, feral
from pipelines.labs.annotations.observed_file import describe_observed, observed_path
from pipelines.labs.annotations.timed_events import seconds_text
from pipelines.labs.classifiers.calibration import stated_percent
from pipelines.labs.events.detections import Detections, rounded
from pipelines.labs.tracks.recording_times import recording_times

ENDINGS = (".csv", ".boris", ".eaf", ".json")
COLUMNS = ("video", "start", "end", "label", "probability", "subject")


def event_paths(out: Path, videos: Sequence[str]) -> dict[str, Path]:
    """Return each recording's output file: `out`, except that ELAN needs one file per recording."""
    if out.suffix != ".eaf" or len(videos) == 1:
        return dict.fromkeys(videos, out)
    stems = Counter(Path(video).stem for video in videos)
    # Keep the file names unique: recordings may share a stem, as a/x.mp4, b/x.mp4 and b/x.avi do.
    names = {
        video: Path(video).stem if stems[Path(video).stem] == 1 else _joined_parts(Path(video))
        for video in videos
    }
    counts = Counter(names.values())
    names |= {video: name + Path(video).suffix for video, name in names.items() if counts[name] > 1}
    return {
        video: sibling(out, f"{out.stem}_{escaped_name(name)}{out.suffix}")
        for video, name in names.items()
    }


def _joined_parts(video: Path) -> str:
    return re.sub(r"[/:]", "", "_".join(map(slashed, video.with_suffix("").parts)))


def origins_of(paths: Mapping[str, Path], search: str) -> dict[Path, dict[str, Sequence[str]]]:
    """Return each event file's provenance: its videos, and the model and settings (`search`)."""
    videos: dict[Path, list[str]] = {}
    for video, path in paths.items():
        videos.setdefault(path, []).append(os.path.realpath(video))
    return {path: {"search": search, "videos": videos[path]} for path in videos}


def is_same_search(old: Mapping[str, Any], new: Mapping[str, Any]) -> bool:
    """Return whether a file's new origin has the model, settings and videos of the old one."""
    return bool(old.get("search") == new["search"] and {*old["videos"]} <= {*new["videos"]})


def check_free(paths: Mapping[str, Path], search: str) -> None:
    """Refuse to overwrite an event file, except unedited output of this model and settings."""
    for path, new in origins_of(paths, search).items():
        check_writable(path)
        if not path.exists():
            continue
        old = origin_of(path)
        if old and is_same_search(old, new):
            continue
        content = "has the events of another search" if old else "may contain corrections"
        raise PipelineError(
            f"{path} exists and {content}. Give another file name in {option('out')}. For a time "
            f"budget of the events in it, run: {command_line(['motion', 'budget', path])}"
        )


def event_files(
    out: Path, detections: Detections, paths: Mapping[str, Path] | None = None
) -> dict[Path, bytes]:
    """Return the content of each output file, in the format that the extension of `out` names.

    Write the files in the returned order, in which a sidecar file precedes its event file. The
    output declares all classes, detected or not, and lists the skipped recordings. `paths` are the
    `event_paths` of all requested recordings.
    """
    searched, observations = detections.recordings, detections.observations()
    skipped = detections.all_skipped()
    if out.suffix == ".csv":
        rows = [
            (recording.video, *map(seconds_text, event[:2]), label, f"{probability:.3f}", subject)
            for recording in searched
            for *event, label, probability, subject in recording.events
        ]
        columns = COLUMNS if detections.has_subjects else COLUMNS[:-1]
        table = csv_bytes(columns, (dict(zip(COLUMNS, row, strict=True)) for row in rows))
        misses = {recording.video: recording.misses for recording in searched}
        return {
            observed_path(out): describe_observed(observations, skipped, misses=misses),
            out: table,
        }
    if out.suffix == ".json":
        recordings = {
            Path(video): (recording_times(Path(video)), [event.event for event in events])
            for video, _, _, events, *_ in searched
        }
        labels = feral.labels_text(recordings, detections.classes).encode()
        sidecar = describe_observed(observations, skipped, digest_of(labels))
        return {observed_path(out): sidecar, out: labels}
    # BORIS and ELAN files name videos by absolute paths.
    skipped = {Path(video).absolute().as_posix(): reason for video, reason in skipped.items()}
    date = datetime.now().astimezone().replace(microsecond=0)
    comments = {
        recording.video: {
            rounded(e): f"{stated_percent(e.probability)} % sure" for e in recording.events
        }
        for recording in searched
    }
    if out.suffix == ".boris":
        naive = date.replace(tzinfo=None).isoformat()
        return {out: boris.project_text(out.stem, observations, naive, comments, skipped).encode()}
    paths = paths or event_paths(out, [recording.video for recording in searched])
    return {
        paths[observation.video]: elan.annotation_text(
            observation, date.isoformat(), comments[observation.video], skipped
        )
        for observation in observations
    }


def write_events(out: Path, detections: Detections) -> list[Path]:
    """Write or overwrite the files of `event_files`; return their paths, except the sidecar's."""
    files = event_files(out, detections)
    for path, content in files.items():
        write_bytes(path, content)
    return [path for path in files if path != observed_path(out)]

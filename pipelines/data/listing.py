"""What a kind of dataset has to tell, and how annotated entries become a listing."""

from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, NamedTuple

from pipelines.data.manifest import Video, video_id_of
from pipelines.io.parquet import read_rows, write_rows
from pipelines.video.probed_files import Problem
from pipelines.video.video_files import VIDEOS, Medium, find_video_files

# This is the action of a person who does nothing that has a name.
NO_ACTION = ""


class ActionBox(NamedTuple):
    """Boxes of people with their actions, for datasets that have them (`ava`, `ava_demo`).

    A person who does several things at once has a row for each. Rows are sorted by video and time.
    Excluded timestamps are left out.
    """

    video_id: str
    timestamp: int  # Second of the annotated frame in the film, as officially counted.
    at_seconds: float  # The same moment in seconds from the first frame of the video file.
    x1: float  # Left side, as a share of the width.
    y1: float  # Top side, as a share of the height.
    x2: float  # Right side, as a share of the width.
    y2: float  # Bottom side, as a share of the height.
    action: str  # What the person does; "action" and its number if the label map has no name.
    is_evaluated: bool  # Whether the official evaluation covers the action.
    person_id: int  # Number of the person in the video, or -1 if it is not known.


def write_action_boxes(path: Path, boxes: Iterable[ActionBox], stamp: Mapping[str, str]) -> None:
    write_rows(path, sorted(boxes), ActionBox, stamp)


def read_action_boxes(path: Path) -> list[ActionBox]:
    return read_rows(path, ActionBox, "list_action_boxes")


STAGE = "list_videos"


@dataclass(frozen=True)
class Listing:
    """The videos of a dataset, sorted by id, and what is wrong with the others."""

    videos: Sequence[Video]
    problems: Sequence[Problem]
    # Annotated videos that are not used: missing, mislabelled, or of a class that is not selected.
    omitted: Sequence[Video] = ()


@dataclass(frozen=True)
class Adapter:
    """One kind of dataset. Its functions take the dataset's root and its options."""

    list_videos: Callable[[Path, Any], Listing]
    layout: str  # expected files as a small tree with `{root}`
    origin: str  # where the dataset is officially had
    # Whether every training or unlabelled video has a class, as row `supervised` needs it. Tables
    # may hold videos without one.
    has_labels: bool
    splits: tuple[str, ...] = ("split1",)
    # Names of the splits, where they are not always the same.
    read_splits: Callable[[Any], tuple[str, ...]] | None = None
    # Annotation files or folders that must be there.
    required_paths: Callable[[Path, Any], list[Path]] = lambda root, options: []
    # Whether a rule makes the videos, which are listed before they are there.
    is_generated: bool = False
    medium: Medium = VIDEOS
    # Boxes of people with their actions.
    list_boxes: Callable[[Path, Any], list[ActionBox]] | None = None
    lies_below_root: bool = True  # a table may name videos elsewhere


class Entry(NamedTuple):
    """One mention of a video in the annotations."""

    video_id: str
    path: str | None  # its file, relative to the root or absolute; None if there is none
    label: str | None  # class that this mention names
    group: str | None  # recording group, if known
    roles: Mapping[str, str]  # split -> role, as far as this mention says
    expected: str  # the file that was looked for
    fault: str | None = None  # what contradicts the label


def first_present(*candidates: Path) -> Path:
    """Where an official file is, or where it is looked for first."""
    return next((path for path in candidates if path.is_file()), candidates[0])


def read_lines(path: Path) -> Iterator[tuple[str, list[str]]]:
    """The words of each line that has any, after its place for messages."""
    for number, line in enumerate(path.read_text().splitlines(), start=1):
        if words := line.split():
            yield f"{path} line {number}", words


def nameable_files(
    root: Path, medium: Medium = VIDEOS, are_list: bool = False
) -> tuple[list[str], list[Problem]]:
    """Paths of the video files below a folder, and those whose names are no valid text.

    Where the files alone say which videos there are (`are_list`), links that lead to nothing are
    missing videos.
    """
    files, problems = [], []
    for file in find_video_files(root, medium):
        shown = file.path.encode("utf-8", "surrogateescape").decode("utf-8", "backslashreplace")
        if shown != file.path:
            detail = f"the name of file {shown} is not UTF-8; rename the file"
            problems.append(Problem(video_id_of(shown), STAGE, "unreadable", detail))
        elif file.is_there:
            files.append(file.path)
        elif are_list:
            detail = f"link {shown} leads to no file; mend it"
            problems.append(Problem(video_id_of(shown), STAGE, "missing", detail))
    return files, problems


def one_per_id(files: Iterable[str]) -> tuple[dict[str, str], list[Problem]]:
    """Path by video id, and the files whose id another one has: the first in order keeps it."""
    owners: dict[str, str] = {}
    problems = []
    for path in sorted(files):
        video_id = video_id_of(path)
        owner = owners.setdefault(video_id, path)
        if owner != path:
            detail = f"{path} differs from {owner} in its extension only and is left out; rename it"
            problems.append(Problem(video_id, STAGE, "duplicate", detail))
    return owners, problems


def merge_entries(
    entries: Collection[Entry],
    problems: Iterable[Problem] = (),
    files: Iterable[str] = (),
    needs_labels: bool = True,
) -> Listing:
    """Merge all mentions of each video and set the contradictory ones aside.

    A video is *mislabelled* and skipped if its mentions disagree on label or role, if it has a
    role that needs a label but has none, if an entry carries a fault, or if another entry of
    another label or role claims the same file. It is *missing* if it has no file. Of all `files`,
    those that no entry names are *unlisted*. `needs_labels` is off where parts of a video are
    labelled, not the whole.
    """
    mentions: dict[str, list[Entry]] = defaultdict(list)
    for entry in entries:
        mentions[entry.video_id].append(entry)
    merged = [_merge(key, mentions[key], needs_labels) for key in sorted(mentions)]
    all_problems = [*problems, *(item for item in merged if isinstance(item, Problem))]
    videos, contested = _uncontested([item for item in merged if isinstance(item, Video)])
    named = {entry.path for entry in entries}
    unlisted = [
        Problem(video_id_of(path), STAGE, "unlisted", f"{path} is in no annotation")
        for path in files
        if path not in named
    ]
    omitted = [
        Video(key, "", mentions[key][0].label, None, _roles(mentions[key]))
        for key in sorted(mentions.keys() - {video.video_id for video in videos})
    ]
    return Listing(videos, [*all_problems, *contested, *unlisted], omitted)


def repeated(entries: Sequence[Entry]) -> list[Problem]:
    """A problem for every video that entries mention in the same words more than once.

    For tables that have one row per video.
    """
    mentions = Counter(entry.video_id for entry in entries)
    counts = Counter(
        (entry.video_id, str((entry.path, entry.label, entry.group, sorted(entry.roles.items()))))
        for entry in entries
        if mentions[entry.video_id] > 1
    )
    detail = "listed {} times with the same label, group and roles; it counts once, leave one row"
    return [
        Problem(video_id, STAGE, "duplicate", detail.format(count))
        for (video_id, _), count in sorted(counts.items())
        if count > 1
    ]


def _roles(mentions: Iterable[Entry]) -> dict[str, str]:
    return {split: role for entry in mentions for split, role in entry.roles.items()}


def _merge(video_id: str, mentions: Sequence[Entry], needs_labels: bool) -> Video | Problem | None:
    first, *repeats = mentions
    roles, fault = first.roles, first.fault
    if repeats:
        roles = _roles(mentions)
        fault = next((entry.fault for entry in mentions if entry.fault), _disagreement(mentions))
    if needs_labels and not first.label:
        needing = sorted(split for split, role in roles.items() if role != "unlabelled")
        if needing:
            fault = fault or f"no label, but trained or tested on in {', '.join(needing)}"
    if fault is not None:
        return Problem(video_id, STAGE, "mislabelled", fault)
    if not roles:
        # Without a file there is no video that goes unused.
        detail = "annotated, but no split uses it"
        return None if first.path is None else Problem(video_id, STAGE, "unlisted", detail)
    if first.path is None:
        return Problem(video_id, STAGE, "missing", f"no file {first.expected}")
    return Video(video_id, first.path, first.label, first.group, roles)


def _disagreement(mentions: Sequence[Entry]) -> str | None:
    for field in ("label", "group", "path"):
        values = {getattr(entry, field) or "none" for entry in mentions}
        if len(values) > 1:
            return f"listed with different values of {field}: {', '.join(sorted(values))}"
    claims = {claim for entry in mentions for claim in entry.roles.items()}
    for split, count in sorted(Counter(split for split, _ in claims).items()):
        if count > 1:
            roles = sorted(role for name, role in claims if name == split)
            return f"listed with different roles in {split}: {', '.join(roles)}"
    return None


def _uncontested(videos: Iterable[Video]) -> tuple[list[Video], list[Problem]]:
    """The videos whose file no other one claims with another label or role, and the others."""
    claimants: dict[str, list[Video]] = defaultdict(list)
    for video in videos:
        claimants[video.path].append(video)
    kept, problems = [], []
    for path, rivals in claimants.items():
        first, *rest = rivals
        if all((video.label, video.roles) == (first.label, first.roles) for video in rest):
            kept.append(first)
            continue
        ids = ", ".join(video.video_id for video in rivals)
        detail = f"file {path} is listed with different labels or roles as {ids}"
        problems += [Problem(video.video_id, STAGE, "mislabelled", detail) for video in rivals]
    return sorted(kept, key=lambda video: video.video_id), problems

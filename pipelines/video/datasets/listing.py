"""The dataset adapter interface, and the merging of annotation entries into a listing."""

from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, NamedTuple

from pipelines.io.atomic import decoded
from pipelines.io.errors import DatasetError
from pipelines.io.parquet import read_rows, write_rows
from pipelines.video.datasets.manifest import Video, video_id_of
from pipelines.video.probed_files import Problem
from pipelines.video.video_files import VIDEOS, Medium, VideoFile, find_video_files

# Placeholder action name for a person box without an action label.
NO_ACTION = ""


class ActionBox(NamedTuple):
    """Person boxes with their actions, for datasets that have them (`ava`, `ava_demo`).

    A person with several simultaneous actions has a row for each. Rows are sorted by video and
    time. Excluded timestamps are omitted.
    """

    video_id: str
    timestamp: int  # Official timestamp: the annotated frame's second in the full movie.
    at_seconds: float  # Time of the annotated frame in seconds since the start of the video file.
    x1: float  # Left edge, as a fraction of the width.
    y1: float  # Top edge, as a fraction of the height.
    x2: float  # Right edge, as a fraction of the width.
    y2: float  # Bottom edge, as a fraction of the height.
    action: str  # Action name; "action" and its number if it is not in the label map.
    is_evaluated: bool  # Whether the official evaluation covers the action.
    person_id: int  # Id of the person within the video, or -1 if unknown.


def write_action_boxes(path: Path, boxes: Iterable[ActionBox], stamp: Mapping[str, str]) -> None:
    write_rows(path, sorted(boxes), ActionBox, stamp)


def read_action_boxes(path: Path) -> list[ActionBox]:
    return read_rows(path, ActionBox, "list_action_boxes")


# Rewording this module's problem messages reruns jobs, since `catalog.listing_digest` hashes them.
STAGE = "list_videos"


@dataclass(frozen=True)
class Listing:
    """A dataset's videos, sorted by id, and the problems of the skipped ones."""

    videos: Sequence[Video]
    problems: Sequence[Problem]
    # Annotated videos that are not used: missing, mislabelled, or of a class that is not selected.
    omitted: Sequence[Video] = ()
    remark: str = ""  # A note for the user, which is not hashed.
    # A digest of the dataset's options and file times, for caches; "" if it is not computed.
    state: str = field(default="", compare=False)
    # For a public dataset stored as folders of frames: one example video per parent folder.
    frame_folders: Sequence[str] = field(default=(), compare=False)
    # Classes that have no video file and appear only in unofficial video lists. The setting
    # `classes: N` doesn't count them.
    uncounted_classes: Sequence[str] = field(default=(), compare=False)
    on_leaks: Sequence[str] = field(default_factory=list)  # The messages of `withhold_leaks`.
    # For each split that can't be used for training, the reason.
    refusals: Mapping[str, str] = field(default_factory=dict)
    # By split, the ids of unlabelled videos that share a group with a test video. Pretraining omits
    # them, but they stay "unlabelled" for the final feature classifier, which is not tested.
    final_only: Mapping[str, Sequence[str]] = field(default_factory=dict)


@dataclass(frozen=True)
class Adapter:
    """Reader of one dataset format. Its functions take the dataset's root and its options."""

    list_videos: Callable[[Path, Any], Listing]
    layout: str  # Expected directory tree, for error messages; `{root}` is a placeholder.
    origin: str  # Where to obtain the dataset.
    # Whether every training and unlabelled video has a class, as the method `supervised` requires.
    # User tables do not guarantee that.
    has_labels: bool
    splits: tuple[str, ...] = ("split1",)
    # Function that reads the split names, for datasets without official splits.
    read_splits: Callable[[Any], tuple[str, ...]] | None = None
    # Annotation files or folders that must exist.
    required_paths: Callable[[Path, Any], list[Path]] = lambda root, options: []
    # Whether a Snakemake rule generates the videos after they are listed.
    is_generated: bool = False
    medium: Medium = VIDEOS
    # Lists person boxes with their actions.
    list_boxes: Callable[[Path, Any], list[ActionBox]] | None = None
    has_videos_below_root: bool = True  # False if annotations may name videos outside the root.
    # Whether group names are unique only within a class, like UCF101's g01.
    has_groups_by_class: bool = False
    # The usual frame rates of the dataset's folders of frames, each with a note on when it applies.
    # Empty if `ASSUMED_FPS` is right, or if users supply the videos.
    frame_rates: Mapping[float, str] = field(default_factory=dict, hash=False)
    clip_seconds: float | None = None  # The length to which the dataset's videos are trimmed.


class Entry(NamedTuple):
    """One occurrence of a video in the annotations; a video may have several."""

    video_id: str
    path: str | None  # relative to the root, or absolute; None if the file is missing
    label: str | None
    group: str | None  # Recording group, if known.
    roles: Mapping[str, str]  # Split -> role.
    expected: str  # Expected file name, for messages.
    fault: str | None = None  # Why the label is invalid, such as a wrong class folder.


def first_present(*candidates: Path) -> Path:
    return next((path for path in candidates if path.is_file()), candidates[0])


def read_lines(path: Path) -> Iterator[tuple[str, list[str]]]:
    """Yield (location for messages, words) for each non-empty line."""
    text, _ = decoded(path, path.read_bytes(), DatasetError)
    for number, line in enumerate(text.splitlines(), start=1):
        if words := line.split():
            yield f"{path} line {number}", words


def nameable_files(
    root: Path, medium: Medium = VIDEOS, report_broken_links: bool = False
) -> tuple[list[str], list[Problem]]:
    """Return the video paths below a folder, and problems for names that are not UTF-8.

    Set `report_broken_links` if the files themselves define the dataset, without annotations.
    """
    files, problems = nameable(find_video_files(root, medium))
    reported = [row for row in problems if report_broken_links or row.kind != "missing"]
    return [file.path for file in files], reported


def nameable(files: Iterable[VideoFile]) -> tuple[list[VideoFile], list[Problem]]:
    """Return the usable files, and problems for broken links and names that are not UTF-8."""
    usable, problems = [], []
    for file in files:
        printable = file.printable_path
        if printable != file.path:
            detail = f"the name of file {printable} is not UTF-8; rename the file"
            problems.append(Problem(video_id_of(printable), STAGE, "unreadable", detail))
        elif file.is_there:
            usable.append(file)
        else:
            detail = f"link {printable} leads to no file; mend it"
            problems.append(Problem(video_id_of(printable), STAGE, "missing", detail))
    return usable, problems


def one_per_id(files: Iterable[str]) -> tuple[dict[str, str], list[Problem]]:
    """Return the first path for each video id, and problems for other files with that id."""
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
    """Merge the entries of each video, and report inconsistent ones as problems.

    A video is *mislabelled* and skipped if its entries disagree on label or role, if its role needs
    a label that it lacks, if an entry has a fault, or if its file is also listed with another label
    or role. It is *missing* if it has no file. `files` that no entry refers to are *unlisted*.
    Disable `needs_labels` if labels apply to parts of a video rather than the whole.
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
    """Report identical repeated entries, for tables that should have one row per video."""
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
        # An unused entry without a file is not worth reporting.
        detail = "annotated, but no split uses it"
        return None if first.path is None else Problem(video_id, STAGE, "unlisted", detail)
    if first.path is None:
        return Problem(video_id, STAGE, "missing", f"no file {first.expected}")
    return Video(video_id, first.path, first.label, first.group, roles)


def _disagreement(mentions: Sequence[Entry]) -> str | None:
    for name in ("label", "group", "path"):
        values = {getattr(entry, name) or "none" for entry in mentions}
        if len(values) > 1:
            return f"listed with different values of {name}: {', '.join(sorted(values))}"
    claims = {claim for entry in mentions for claim in entry.roles.items()}
    for split, count in sorted(Counter(split for split, _ in claims).items()):
        if count > 1:
            roles = sorted(role for name, role in claims if name == split)
            return f"listed with different roles in {split}: {', '.join(roles)}"
    return None


def _uncontested(videos: Iterable[Video]) -> tuple[list[Video], list[Problem]]:
    """Return the consistent videos, and problems for files with conflicting labels or roles."""
    claimants: dict[str, list[Video]] = defaultdict(list)
    for video in videos:
        claimants[video.path].append(video)
    kept, problems = [], []
    for path, same_file in claimants.items():
        first, *rest = same_file
        if all((video.label, video.roles) == (first.label, first.roles) for video in rest):
            kept.append(first)
            continue
        ids = ", ".join(video.video_id for video in same_file)
        detail = f"file {path} is listed with different labels or roles as {ids}"
        problems += [Problem(video.video_id, STAGE, "mislabelled", detail) for video in same_file]
    return sorted(kept, key=lambda video: video.video_id), problems


@contextmanager
def explain_permission_error(name: str) -> Iterator[None]:
    try:
        yield
    except PermissionError as error:
        raise DatasetError(
            f"dataset {name}: cannot read {error.filename}: permission denied; make it readable"
        ) from error

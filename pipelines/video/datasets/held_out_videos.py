"""Find the pretraining videos that would leak test clips."""

import posixpath
import re
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from pathlib import Path, PurePosixPath
from typing import TYPE_CHECKING

import msgspec

from pipelines.video.datasets.manifest import EXCLUDED, WITHHELD, ProbedVideo
from pipelines.video.probed_files import ProbedFile
from pipelines.video.segments import MARKER, frames_of, recording_id

if TYPE_CHECKING:
    from pipelines.video.thumbnails import Thumbnails

COUNTER = re.compile(r"0*\d{1,3}")  # A file's serial number. Longer numbers may be dates or ids.

# Return a video's thumbnails, or None if it can't be decoded.
ReadThumbnails = Callable[[ProbedFile], "Thumbnails | None"]


class TestClips(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The labelled dataset and split whose test clips must not be used for pretraining."""

    __test__ = False  # for pytest

    root: str
    split: str
    recording: str = ""  # the dataset's regular expression for a clip's group


def held_out_clips(clips: Sequence[ProbedVideo], split: str) -> list[ProbedVideo]:
    """Return the clips that must stay out of pretraining for a split.

    These are the test clips, all clips of their groups, and the clips whose role is withheld or
    excluded.
    """
    groups = {clip.group for clip in clips if clip.roles.get(split) == "test"} - {None, ""}
    roles = "test", WITHHELD, EXCLUDED
    return [clip for clip in clips if clip.roles.get(split) in roles or clip.group in groups]


def leaking_videos(
    videos: Sequence[ProbedFile], root: str, clips: Sequence[ProbedVideo], tested: TestClips
) -> set[str]:
    """Return the ids of the `videos` that copy one of the `clips` or are named after its group.

    If one segment of a recording is returned, all its segments are.
    """
    checksums = {clip.checksum for clip in clips}
    groups = {clip.group for clip in clips if clip.group}
    leaking = {
        video.path
        for video in videos
        if video.checksum in checksums or not groups.isdisjoint(_names_of(video, tested.recording))
    }
    whole = (video for video in videos if recording_id(video.video_id) == video.video_id)
    remaining = [video for video in whole if video.path not in leaking]
    leaking |= _with_same_frames(remaining, root, clips, tested.root)
    return {video.video_id for video in videos if video.path in leaking}


def seen_clips(
    videos: Sequence[ProbedFile],
    read_video: ReadThumbnails,
    clips: Sequence[ProbedVideo],
    read_clip: ReadThumbnails,
    recording: str,
) -> set[str]:
    """Return the ids of the clips whose footage is in a video, or whose group is in its path."""
    checksums = {video.checksum for video in videos}
    names = {name for video in videos for name in _names_of(video, recording)}
    seen = {clip.video_id for clip in clips if clip.checksum in checksums or clip.group in names}
    unseen = [clip for clip in clips if clip.video_id not in seen]
    return seen.union(*shown_clips(videos, read_video, unseen, read_clip).values())


def _names_of(video: ProbedFile, recording: str) -> set[str]:
    """Return the group names that a video's path could denote; for a segment, also its stem."""
    is_segment = recording_id(video.video_id) != video.video_id
    return _possible_groups(video.path, recording) | {*[Path(video.path).stem] * is_segment}


def training_examples(clips: Sequence[ProbedVideo], split: str) -> list[ProbedVideo]:
    """Return the shortest clip of each training group, for `with_test_footage`."""
    trained = (clip for clip in clips if clip.roles.get(split) == "train" and clip.group)
    by_length = sorted(trained, key=lambda clip: -clip.duration_seconds)
    return [*{clip.group: clip for clip in by_length}.values()]


def with_test_footage(
    videos: Sequence[ProbedFile],
    read_video: ReadThumbnails,
    labelled: Sequence[ProbedVideo],
    read_clip: ReadThumbnails,
    split: str,
) -> set[str]:
    """Return the ids of the videos and segments that show a held-out clip.

    A whole recording is returned if it is evidently the origin of test clips: it shows every clip
    of a test group with several clips, or every moving event of a test recording. The exception is
    a recording that also shows a training clip, of which only the matching segments are returned.
    """
    from pipelines.video.shared_footage import is_still  # slow to load

    clips, moving = held_out_clips(labelled, split), set[str]()

    def read_held_out(clip: ProbedFile) -> Thumbnails | None:
        if (thumbnails := read_clip(clip)) and not is_still(thumbnails):
            moving.add(clip.video_id)
        return thumbnails

    shown = shown_clips(videos, read_video, clips, read_held_out)
    by_path = defaultdict[str, set[str]](set)
    for video in videos:
        if video.video_id in shown:
            by_path[video.path] |= shown[video.video_id]
    clip_sets = _clips_by_recording(clips, moving)
    paths = {
        path for path, ids in by_path.items() if any(clip_ids <= ids for clip_ids in clip_sets)
    }
    recordings = [video for video in videos if video.path in paths]
    shared = shown_clips(recordings, read_video, training_examples(labelled, split), read_clip)
    paths -= {video.path for video in recordings if video.video_id in shared}
    return {*shown, *(video.video_id for video in recordings if video.path in paths)}


def _clips_by_recording(clips: Sequence[ProbedVideo], moving: set[str]) -> list[set[str]]:
    """Return sets of clip ids that identify a recording: a group's clips, or a file's events."""
    from pipelines.video.shared_footage import MIN_CLIP_SECONDS  # slow to load

    groups, events = defaultdict(set), defaultdict(set)
    for clip in clips:
        groups[clip.group or clip.video_id].add(clip.video_id)
        if MARKER in clip.video_id and clip.duration_seconds >= MIN_CLIP_SECONDS:
            events[clip.path].add(clip.video_id)
    # Require only the events with motion, if any: the footage search rarely finds still ones.
    searchable = (ids & moving or ids for ids in events.values())
    return [*(group for group in groups.values() if len(group) > 1), *searchable]


def shown_clips(
    videos: Sequence[ProbedFile],
    read_video: ReadThumbnails,
    clips: Iterable[ProbedFile],
    read_clip: ReadThumbnails,
) -> dict[str, set[str]]:
    """Map the id of each video or segment to the ids of the `clips` whose footage it contains."""
    from pipelines.video.shared_footage import ClipIndex  # slow to load

    if not videos:
        return {}
    readable = {clip.video_id: thumbnails for clip in clips if (thumbnails := read_clip(clip))}
    if not readable:
        return {}
    clip_ids, index = [*readable], ClipIndex([*readable.values()])
    return {
        video_id: {clip_ids[number] for number in shown}
        for run in _consecutive(videos, read_video)
        for video_id, shown in zip(run, index.shown_by([*run.values()]), strict=True)
        if shown
    }


def _consecutive(
    videos: Iterable[ProbedFile], read: ReadThumbnails
) -> Iterator[dict[str, Thumbnails]]:
    """Yield thumbnails by video id, grouping consecutive segments, since a clip may span them."""
    run: dict[str, Thumbnails] = {}
    position = "", 0
    for video in sorted(videos, key=lambda video: (video.shard, video.video_id)):
        frames = frames_of(video.video_id)
        if run and position != (video.path, frames.start):
            yield run
            run = {}
        if thumbnails := read(video):
            run[video.video_id], position = thumbnails, (video.path, frames.stop)
    if run:
        yield run


def _possible_groups(path: str, recording: str) -> set[str]:
    """Return the names that a video's recording may have: any consecutive parts of its path.

    The number that FFmpeg's segment muxer appends, as in `day3_0001.mp4`, is optional. A file
    name that is a bare counter, such as `1.mp4`, identifies no recording.

    >>> sorted(_possible_groups("lab/day3_cam1.mp4", "day[0-9]+"))
    ['day3', 'day3_cam1', 'lab', 'lab/day3_cam1']
    """
    plain = PurePosixPath(posixpath.splitext(path)[0])  # `with_suffix` refuses the path ".".
    parts = plain.parts
    names = {"/".join(parts[start:end]) for end in range(len(parts) + 1) for start in range(end)}
    names |= {re.sub(r"_\d{4}$", "", name) for name in names}
    names -= {*filter(COUNTER.fullmatch, names)} - {*parts[:-1]}
    if recording and (match := re.search(recording, str(plain))):
        names.add((" ".join(filter(None, match.groups())) or match[0]).strip())
    return names


def _with_same_frames(
    videos: Sequence[ProbedFile], root: str, clips: Sequence[ProbedFile], clips_root: str
) -> set[str]:
    """Return the paths of the `videos` that have exactly the frames of a clip, even a still one."""
    from pipelines.video.identical_clips import identical_clips  # slow to load

    shapes = {(clip.num_frames, clip.height, clip.width) for clip in clips}
    paths_by_file = {
        str(Path(root, video.path)): video.path
        for video in videos
        if (video.num_frames, video.height, video.width) in shapes
    }
    clip_files = {str(Path(clips_root, clip.path)) for clip in clips}
    copies = identical_clips(Path(), [*paths_by_file, *clip_files]) if paths_by_file else []
    files = {file for same in copies if not clip_files.isdisjoint(same) for file in same}
    return {path for file, path in paths_by_file.items() if file in files}

"""Find the videos of a source that would leak another dataset's test clips."""

import re
from collections.abc import Sequence
from pathlib import Path, PurePosixPath

import msgspec

from pipelines.data.manifest import ProbedVideo


class TestClips(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The labelled dataset whose test clips stay out of a source."""

    __test__ = False  # for pytest

    root: str
    splits: tuple[str, ...]
    recording: str = ""  # the dataset's regular expression for a clip's group


def leaking_videos(
    videos: Sequence[ProbedVideo], root: str, clips: Sequence[ProbedVideo], tested: TestClips
) -> set[str]:
    """Return the ids of the `videos` that are copies of test clips, or of their recordings.

    A copy has a clip's bytes or frames, or else its name and length, as after transcoding.
    """
    tests = [clip for clip in clips if "test" in map(clip.roles.get, tested.splits)]
    groups = {clip.group for clip in tests if clip.group}
    held = [*tests, *(clip for clip in clips if clip.group in groups)]
    checksums = {clip.checksum for clip in held}
    names = {(PurePosixPath(clip.path).stem, clip.num_frames) for clip in held}
    leaking = {
        video.video_id
        for video in videos
        if video.checksum in checksums
        or (PurePosixPath(video.path).stem, video.num_frames) in names
        or not groups.isdisjoint(_possible_groups(video.path, tested.recording))
    }
    remaining = [video for video in videos if video.video_id not in leaking]
    return leaking | _with_same_frames(remaining, root, held, tested.root)


def _possible_groups(path: str, recording: str) -> set[str]:
    """Return the names that a video's recording may have: any consecutive parts of its path.

    >>> sorted(_possible_groups("lab/day3_cam1.mp4", "day[0-9]+"))
    ['day3', 'day3_cam1', 'lab', 'lab/day3_cam1']
    """
    plain = PurePosixPath(path).with_suffix("")
    parts = plain.parts
    names = {"/".join(parts[start:end]) for end in range(len(parts) + 1) for start in range(end)}
    if recording and (match := re.search(recording, str(plain))):
        names.add((" ".join(filter(None, match.groups())) or match[0]).strip())
    return names


def _with_same_frames(
    videos: Sequence[ProbedVideo], root: str, clips: Sequence[ProbedVideo], clips_root: str
) -> set[str]:
    from pipelines.video.identical_clips import identical_clips  # slow to load

    shapes = {(clip.num_frames, clip.height, clip.width) for clip in clips}
    ids_by_file = {
        str(Path(root, video.path)): video.video_id
        for video in videos
        if (video.num_frames, video.height, video.width) in shapes
    }
    clip_files = {str(Path(clips_root, clip.path)) for clip in clips}
    copies = identical_clips(Path(), [*ids_by_file, *clip_files]) if ids_by_file else []
    files = {file for same in copies if not clip_files.isdisjoint(same) for file in same}
    return {video_id for file, video_id in ids_by_file.items() if file in files}

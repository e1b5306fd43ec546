"""Find the videos of a source that would leak another dataset's test clips."""

import posixpath
import re
from collections import Counter, defaultdict
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path, PurePosixPath

import msgspec

from pipelines.data.manifest import ProbedVideo

# Any folder may have a `1.mp4` or `0037.mp4`. Larger numbers are ids, as in Something-Something.
MAX_COUNTER = 1000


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

    A copy has a clip's bytes or frames, or else its name and length, as after transcoding. With a
    name such as `1.mp4`, it must also look alike. The segments of a recording leak together.
    """
    tests = [clip for clip in clips if "test" in map(clip.roles.get, tested.splits)]
    groups = {clip.group for clip in tests if clip.group}
    held = [*tests, *(clip for clip in clips if clip.group in groups)]
    checksums = {clip.checksum for clip in held}
    stem_counts = Counter(PurePosixPath(path).stem for path in {clip.path for clip in clips})
    names = {(_identifying_name(clip.path, stem_counts), clip.num_frames) for clip in held}
    files = _whole_files(videos)
    leaking = {
        file.path
        for file in files
        if file.checksum in checksums
        or any((name, file.num_frames) in names for name in _path_endings(file.path))
        or not groups.isdisjoint(_possible_groups(file.path, tested.recording))
    }
    remaining = [file for file in files if file.path not in leaking]
    leaking |= _with_same_frames(remaining, root, held, tested.root)
    leaking |= _similar_namesakes(remaining, root, held, tested.root)
    return {video.video_id for video in videos if video.path in leaking}


def _whole_files(videos: Sequence[ProbedVideo]) -> list[ProbedVideo]:
    """Return one row for each file, with the frames of all its segments."""
    num_frames = Counter[str]()
    for video in videos:
        num_frames[video.path] += video.num_frames
    by_path = {video.path: video for video in videos}
    return [replace(video, num_frames=num_frames[path]) for path, video in by_path.items()]


def _identifying_name(path: str, stem_counts: Counter[str]) -> str:
    """Return a clip's name, with its folders if the name is a small number or is shared.

    >>> [_identifying_name(f"wave/{stem}.mp4", Counter()) for stem in ("0001", "day3_1")]
    ['wave/0001', 'day3_1']
    """
    plain = _without_extension(path)
    is_counter = plain.name.isdecimal() and int(plain.name) < MAX_COUNTER
    if not is_counter and stem_counts[plain.name] <= 1:
        return plain.name
    return str(plain) if len(plain.parts) > 1 else ""


def _without_extension(path: str) -> PurePosixPath:
    return PurePosixPath(posixpath.splitext(path)[0])  # `with_suffix` refuses the path ".".


def _path_endings(path: str) -> list[str]:
    """Return a path without its extension, and without more and more of its first folders."""
    parts = _without_extension(path).parts
    return ["/".join(parts[start:]) for start in range(len(parts))]


def _possible_groups(path: str, recording: str) -> set[str]:
    """Return the names that a video's recording may have: any consecutive parts of its path.

    The number that FFmpeg's segment muxer appends, as in `day3_0001.mp4`, is optional.

    >>> sorted(_possible_groups("lab/day3_cam1.mp4", "day[0-9]+"))
    ['day3', 'day3_cam1', 'lab', 'lab/day3_cam1']
    """
    plain = _without_extension(path)
    parts = plain.parts
    names = {"/".join(parts[start:end]) for end in range(len(parts) + 1) for start in range(end)}
    names |= {re.sub(r"_\d{4}$", "", name) for name in names}
    if recording and (match := re.search(recording, str(plain))):
        names.add((" ".join(filter(None, match.groups())) or match[0]).strip())
    return names


def _with_same_frames(
    videos: Sequence[ProbedVideo], root: str, clips: Sequence[ProbedVideo], clips_root: str
) -> set[str]:
    """Return the paths of the `videos` that have the frames of a clip."""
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


def _similar_namesakes(
    videos: Sequence[ProbedVideo], root: str, clips: Sequence[ProbedVideo], clips_root: str
) -> set[str]:
    """Return the paths of the `videos` that look like a clip of the same name and length."""
    from pipelines.video.similar_clips import similar_to_any  # slow to load

    originals = _by_name_and_length(clips)
    copies = set()
    for key, paths in _by_name_and_length(videos).items():
        if key in originals:
            paths_by_file = {Path(root, path): path for path in paths}
            clip_files = [Path(clips_root, path) for path in originals[key]]
            copies |= {paths_by_file[file] for file in similar_to_any([*paths_by_file], clip_files)}
    return copies


def _by_name_and_length(videos: Sequence[ProbedVideo]) -> dict[tuple[str, int], set[str]]:
    paths = defaultdict(set)
    for video in videos:
        paths[PurePosixPath(video.path).stem, video.num_frames].add(video.path)
    return paths

"""Find the videos that would leak test clips, by their names and their footage."""

import posixpath
import re
from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from pathlib import PurePosixPath
from typing import TYPE_CHECKING

import msgspec

from pipelines.io.csv_rows import composed
from pipelines.settings.datasets import UNLABELLED
from pipelines.video.datasets.manifest import EXCLUDED, WITHHELD, ProbedVideo
from pipelines.video.datasets.ucf101 import official_group
from pipelines.video.probed_files import ProbedFile
from pipelines.video.segments import MARKER

if TYPE_CHECKING:
    from pipelines.video.footage_search import Videos

COUNTER = re.compile(r"0*\d{1,3}")  # A file's serial number. Longer numbers may be dates or ids.
# A file name that other videos have too, such as 7, clip_07 or IMG_0007.
GENERIC_NAME = re.compile(
    r"(clip|video|vid|movie|mov|mvi|img|dsc[fn]?|gopr|file|out|output|sample|segment|part|take|run|"
    rf"trial|test|rec|recording)?[ _(-]*({COUNTER.pattern})?\)?",
    re.IGNORECASE,
)
NUMBERED = re.compile(rf"(?<!\d){COUNTER.pattern}$")
TRIAL_NAME = re.compile(r"[^\W\d_]+[ _-]?\d{1,2}")  # such as fly1 or fly_01
LENGTH_TOLERANCE_SECONDS = 0.1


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


def shown_clips(
    videos: Videos, clips: Videos, labelled: Sequence[ProbedVideo], recording: str
) -> dict[str, set[str]]:
    """Map the id of each video or segment to the ids of the `clips` that it shows or is named for.

    `labelled` is the clips' whole dataset, and `recording` its regular expression for groups.
    """
    from pipelines.video.footage_search import find_footage  # slow to load

    shown = find_footage(videos, clips)
    clip_ids = {clip.video_id for clip in clips.files}
    by_group = defaultdict[str, set[str]](set)
    for clip in labelled:
        if clip.video_id in clip_ids:
            for group in filter(None, (clip.group, official_group(clip.path))):
                by_group[group].add(clip.video_id)
    named = [
        (video.video_id, clip_id)
        for video in videos.files
        for group in possible_groups(video, recording)
        for clip_id in by_group.get(group, ())
    ]
    for video_id, clip_id in [*named, *_namesakes(videos.files, clips.files, labelled)]:
        shown.setdefault(video_id, set()).add(clip_id)
    return shown


def _namesakes(
    videos: Sequence[ProbedFile], clips: Sequence[ProbedFile], labelled: Sequence[ProbedVideo]
) -> Iterator[tuple[str, str]]:
    """Yield the ids of videos and clips with the same length and unique name, as after cropping."""

    def name(video: ProbedFile) -> str:
        return composed(PurePosixPath(video.path).stem)

    counts = Counter(name(clip) for clip in labelled if UNLABELLED not in clip.roles.values())
    segments = defaultdict(list)
    by_name = {name(clip): clip for clip in clips if counts[name(clip)] == 1}
    # A numbered name that different videos have, such as each day's fly1.mp4, is a counter too.
    # The clip itself doesn't count, and two videos may be its original and a conversion of that.
    files = {(name(video), video.checksum) for video in videos}
    files -= {(name(clip), clip.checksum) for clip in clips}
    versions = Counter(stem for stem, _ in files)
    for video in videos:
        if (stem := name(video)) not in by_name or GENERIC_NAME.fullmatch(stem):
            continue
        # Another day's fly1.mp4 has the clip's frame size, unlike the original of a cropped clip.
        is_as_large = (video.height, video.width) == (by_name[stem].height, by_name[stem].width)
        is_recurring = versions[stem] > 2 and NUMBERED.search(stem)
        if not (is_recurring or (is_as_large and TRIAL_NAME.fullmatch(stem))):
            segments[video.path].append(video)
    for parts in segments.values():
        clip, seconds = by_name[name(parts[0])], sum(part.duration_seconds for part in parts)
        is_as_long = abs(seconds - clip.duration_seconds) < LENGTH_TOLERANCE_SECONDS
        if is_as_long or sum(part.num_frames for part in parts) == clip.num_frames:
            yield from ((part.video_id, clip.video_id) for part in parts)


def training_examples(clips: Sequence[ProbedVideo], split: str) -> list[ProbedVideo]:
    """Return the shortest clip of each training group, for `leaking_videos`."""
    trained = (clip for clip in clips if clip.roles.get(split) == "train" and clip.group)
    by_length = sorted(trained, key=lambda clip: -clip.duration_seconds)
    return [*{clip.group: clip for clip in by_length}.values()]


def leaking_videos(
    videos: Videos, labelled: Videos, manifest: Sequence[ProbedVideo], tested: TestClips
) -> set[str]:
    """Return the ids of the videos and segments that show a held-out clip.

    A whole recording is returned if it is evidently the origin of test clips: it shows every clip
    of a test group with several clips, or every moving event of a test recording. The exception is
    a recording that also shows a training clip, of which only the matching segments are returned.
    """
    from pipelines.video.footage_search import find_footage  # slow to load

    clips = held_out_clips(manifest, tested.split)
    shown = shown_clips(videos, labelled._replace(files=clips), manifest, tested.recording)
    by_path = defaultdict[str, set[str]](set)
    for video in videos.files:
        if video.video_id in shown:
            by_path[video.path] |= shown[video.video_id]
    clip_sets = _clips_by_recording(clips, labelled)
    paths = {
        path for path, ids in by_path.items() if any(clip_ids <= ids for clip_ids in clip_sets)
    }
    recordings = [video for video in videos.files if video.path in paths]
    examples = labelled._replace(files=training_examples(manifest, tested.split))
    shared = find_footage(videos._replace(files=recordings), examples)
    paths -= {video.path for video in recordings if video.video_id in shared}
    return {*shown, *(video.video_id for video in recordings if video.path in paths)}


def _clips_by_recording(clips: Sequence[ProbedVideo], labelled: Videos) -> list[set[str]]:
    """Return sets of clip ids that identify a recording: a group's clips, or a file's events."""
    from pipelines.video.shared_footage import MIN_CLIP_SECONDS, is_still  # slow to load

    groups, events, moving = defaultdict(set), defaultdict(set), set()
    for clip in clips:
        groups[clip.group or clip.video_id].add(clip.video_id)
        if MARKER in clip.video_id and clip.duration_seconds >= MIN_CLIP_SECONDS:
            events[clip.path].add(clip.video_id)
            if (thumbnails := labelled.thumbnails(clip)) and not is_still(thumbnails):
                moving.add(clip.video_id)
    # Require only the events with motion, if any: the footage search rarely finds still ones.
    searchable = (ids & moving or ids for ids in events.values())
    return [*(group for group in groups.values() if len(group) > 1), *searchable]


def possible_groups(video: ProbedFile, recording: str) -> set[str]:
    """Return the names that a video's recording may have: any consecutive parts of its path.

    The number that FFmpeg's segment muxer appends, as in `day3_0001.mp4`, is optional. A file name
    that is a bare counter, such as `1.mp4`, identifies a recording only if that has segments.
    """
    plain = PurePosixPath(posixpath.splitext(composed(video.path))[0])  # `with_suffix` refuses ".".
    parts = plain.parts
    names = {"/".join(parts[start:end]) for end in range(len(parts) + 1) for start in range(end)}
    names |= {re.sub(r"_\d{4}$", "", name) for name in names}
    names -= {*filter(COUNTER.fullmatch, names)} - {
        *parts[: None if MARKER in video.video_id else -1]
    }
    if recording and (match := re.search(recording, str(plain))):
        names.add((" ".join(filter(None, match.groups())) or match[0]).strip())
    return (names | {official_group(video.path)}) - {""}

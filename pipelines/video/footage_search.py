"""Answer whether videos contain clips, whatever their size, frame rate, compression or mirroring.

1. `shared_footage` proposes matches from thumbnails of 16 x 16 px.
2. Thumbnails don't show a small animal, so trials of one arena or stimulus tie. Of those clips, the
   ones remain whose mean frame, at 48 px, has the same deviations from the others as the video's.
3. `frame_comparison` confirms each match at up to 160 px. If the motion differs a little, the
   match holds only if the clip has no ties. Otherwise the difference may be another animal.
4. An animal that stays in one place of an empty arena can't be told from an overlay. That counts
   as a copy, unless the other clips show that the arena is empty. If no other clip resembles
   the clip, the same motion of a whole, unmirrored video suffices.
5. Videos with bars are searched again without them. The first search is needed too, since a clip
   may have bars that last for only a part of its recording.
"""

from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import closing
from functools import cache, partial
from itertools import takewhile
from pathlib import Path
from typing import NamedTuple

import cv2
import numpy as np
from numpy.typing import NDArray
from scipy.cluster.hierarchy import DisjointSet

from pipelines.io.arrays import GrayArray, IntArray
from pipelines.io.errors import reading_planned
from pipelines.io.progress import reported
from pipelines.io.threads import in_order, num_processors
from pipelines.video.container import VideoContainer, read_index
from pipelines.video.frame_comparison import (
    DETAIL_PX,
    SHIFTS,
    Comparison,
    Frames,
    Verdict,
    band_pass,
    compare_frames,
    read_frames,
)
from pipelines.video.picture import Region
from pipelines.video.probed_files import ProbedFile
from pipelines.video.segments import frames_of
from pipelines.video.shared_footage import (
    DURATION_TOLERANCE_SECONDS,
    NUM_CANDIDATES,
    ClipIndex,
    Match,
    has_complex_motion,
)
from pipelines.video.thumbnails import (
    CLIP_FPS,
    READ_PX,
    SEARCHED_FPS,
    Floats,
    Thumbnails,
    cached_region,
    cached_thumbnails,
    joined,
    mirrored,
)

MIN_OVERLAP_SECONDS = 0.05  # A shorter overlap of a clip and a video may be an alignment error.
COMPARED_SECONDS = 8.0
# A clip's deviations are where its mean frame differs by `MIN_DEVIATION` grey levels from the
# median of `NUM_REFERENCES` tied clips. A copy has at least `MIN_SHARED_DEVIATION` of them.
NUM_REFERENCES, MIN_DEVIATION, MIN_SHARED_DEVIATION, MEAN_FRAME_SIGMA_PX = 9, 2.0, 0.4, 0.3

# Return a video's thumbnails, or None if it is not to be decoded.
ReadThumbnails = Callable[[ProbedFile], Thumbnails | None]

_comparisons: dict[object, Comparison] = {}  # The trainings of one process search the same videos.


class Videos(NamedTuple):
    """Files or their segments, from `probe_file` or a manifest."""

    root: Path
    files: Sequence[ProbedFile]
    read: ReadThumbnails | None = None  # For thumbnails that exist already, as a rule's output.
    is_cached: bool = True  # Whether decoded thumbnails are cached in scratch/.
    regions: Mapping[str, Region] = {}  # The part of the frames that is compared, by path.
    is_dense: bool = False  # Thumbnails at `CLIP_FPS` exist, so thin those instead of decoding.

    def thumbnails(self, file: ProbedFile, fps: float = CLIP_FPS) -> Thumbnails | None:
        region = self.regions.get(file.path)
        if self.is_dense and fps < CLIP_FPS:
            return (dense := self.thumbnails(file)) and dense.thinned(fps)
        if self.read and region is None:
            return self.read(file)
        return cached_thumbnails(self.root, file, fps, self.is_cached, region)

    def without_bars(self, files: Sequence[ProbedFile]) -> Videos:
        """Return these of the videos, each cropped to the region between its bars."""
        by_path = {file.path: file for file in files}
        detect = partial(cached_region, self.root, is_cached=self.is_cached)
        regions = zip(by_path, in_order(detect, by_path.values(), num_processors()), strict=True)
        return self._replace(files=files, regions={p: r for p, r in regions if r is not None})


def find_footage(
    videos: Videos, clips: Videos, only_copies: bool = False, motion_suffices: bool = True
) -> dict[str, set[str]]:
    """Map the id of each video or segment to the ids of the clips whose footage it contains.

    Of several clips that are copies of each other, a video may get only one. With `only_copies`,
    the two must be the same from start to end, and pairs that follow from others are left out.
    The same motion identifies a clip without ties only if `motion_suffices` and not `only_copies`.
    For two paths, pass `Videos(path.parent, [probe_file(path)])` of each.
    """
    shown, by_checksum = defaultdict[str, set[str]](set), defaultdict(set)
    for clip in () if only_copies else clips.files:
        by_checksum[clip.checksum].add(clip.video_id)
    for video in videos.files:
        shown[video.video_id] |= by_checksum[video.checksum]

    def search(videos: Videos, clips: Videos) -> tuple[list[ProbedFile], list[ProbedFile]]:
        """Add to `shown`, and return the readable videos and clips."""
        footage, searched = _read_clips(clips) if videos.files else [], []
        if footage:
            index = _Search(footage, only_copies, motion_suffices and not only_copies)
            for run in _consecutive(videos):
                searched += [file for file, _ in run]
                for video_id, clip_id in index.find(videos, run):
                    shown[video_id].add(clip_id)
        return searched, [clip.file for clip in footage]

    searched, readable = search(videos, clips)
    cropped, cropped_clips = videos.without_bars(searched), clips.without_bars(readable)
    barred = [file for file in searched if file.path in cropped.regions]
    search(cropped._replace(files=searched if cropped_clips.regions else barred), cropped_clips)
    if cropped_clips.regions:  # Bars may have been added around a picture that has its own.
        search(cropped._replace(files=barred), clips)
        search(videos._replace(files=barred), cropped_clips)
    return {video_id: clip_ids for video_id, clip_ids in shown.items() if clip_ids}


def _read_clips(clips: Videos) -> list[_Footage]:
    """Return the readable clips."""
    decoded = in_order(clips.thumbnails, clips.files, num_processors())
    pairs = zip(reported(clips.files, "Reading clips to find their copies"), decoded, strict=True)
    return [
        _Footage(clips.root, file, thumbnails, clips.regions.get(file.path))
        for file, thumbnails in pairs
        if thumbnails
    ]


def _consecutive(videos: Videos) -> Iterator[list[tuple[ProbedFile, Thumbnails]]]:
    """Yield the videos, grouping consecutive segments, since a clip may span them."""
    run: list[tuple[ProbedFile, Thumbnails]] = []
    position = "", 0
    files = sorted(videos.files, key=lambda video: (video.shard, video.video_id))
    for video in reported(files, "Searching videos for the clips"):
        frames = frames_of(video.video_id)
        if run and position != (video.path, frames.start):
            yield run
            run = []
        if thumbnails := videos.thumbnails(video, SEARCHED_FPS):
            run.append((video, thumbnails))
            position = video.path, frames.stop
    if run:
        yield run


class _Footage(NamedTuple):
    """A file from the start of one of its segments on."""

    root: Path
    file: ProbedFile
    thumbnails: Thumbnails
    region: Region | None
    is_mirrored: bool = False

    @property
    def size(self) -> Floats:
        shares = np.ones(2) if self.region is None else np.diff(self.region)[:, 0]
        return shares * (self.file.height, self.file.width)

    def frames(self, start: float, end: float, size: tuple[int, int]) -> Frames:
        path, first = self.root / self.file.path, frames_of(self.file.video_id).start
        with reading_planned(path, self.file.size_bytes, self.file.checksum):
            origin = read_index(path).seconds_of(first) if first else 0.0
            end = min(end, self.thumbnails.duration)
            seconds, pixels = read_frames(path, origin + start, origin + end, size, self.region)
        return Frames(seconds - origin, pixels[..., ::-1] if self.is_mirrored else pixels)

    def encoding(self) -> tuple[object, ...]:
        with closing(VideoContainer(self.root / self.file.path)) as video:
            return video.encoding


class _Search:
    def __init__(self, clips: Sequence[_Footage], only_copies: bool, motion_suffices: bool) -> None:
        self._needs_same_motion = not (only_copies or motion_suffices)  # There are look-alikes.
        self._clips, self._only_copies, self._motion_suffices = clips, only_copies, motion_suffices
        self._index = ClipIndex([clip.thumbnails for clip in clips], only_copies)
        self._ids = np.array([clip.file.video_id for clip in clips])
        self._copies = DisjointSet(self._ids.tolist())
        self._num_frames = np.array([clip.file.num_frames for clip in clips])
        self._mean_frame = cache(lambda index: _mean_frame(clips[index], 0, np.inf))

    def find(
        self, videos: Videos, run: Sequence[tuple[ProbedFile, Thumbnails]]
    ) -> Iterator[tuple[str, str]]:
        """Yield the ids of each segment of a recording and of a clip that it shows."""
        files, segments = zip(*run, strict=True)
        thumbnails, bounds = joined(segments)
        is_as_long = abs(self._index.durations - thumbnails.duration) < DURATION_TOLERANCE_SECONDS
        is_as_long |= self._num_frames == sum(file.num_frames for file in files)
        if self._only_copies:
            self._copies.add(video_id := files[0].video_id)
            is_as_long &= ~np.isin(self._ids, [*self._copies.subset(video_id)])
        footage = _Footage(videos.root, files[0], thumbnails, videos.regions.get(files[0].path))
        for is_mirrored, pixels in (False, thumbnails.pixels), (True, mirrored(thumbnails.pixels)):
            video = footage._replace(
                thumbnails=thumbnails._replace(pixels=pixels), is_mirrored=is_mirrored
            )
            starts = defaultdict[Match, list[float]](list)  # of the alignments that were compared
            break_tie = partial(self._break_tie, video)
            for match in self._index.propose(video.thumbnails, is_as_long, break_tie):
                compared = starts[match._replace(start=0, centre=0, num_ties=1)]
                if any(abs(start - match.start) < SHIFTS[-1] / 2 for start in compared):
                    continue
                compared.append(match.start)
                clip = self._clips[match.clip_index]
                if self._only_copies and self._copies.connected(video_id, clip.file.video_id):
                    continue
                if not self._confirm(video, clip, match):
                    continue
                if self._only_copies:
                    self._copies.merge(video_id, clip.file.video_id)
                elif match.is_whole:
                    yield from ((file.video_id, clip.file.video_id) for file in files)
                    return
                end = match.start + clip.thumbnails.duration
                overlaps = np.minimum(end, bounds[1:]) - np.maximum(match.start, bounds[:-1])
                for index in np.flatnonzero(overlaps > MIN_OVERLAP_SECONDS):
                    yield files[index].video_id, clip.file.video_id

    def _confirm(self, video: _Footage, clip: _Footage, match: Match) -> bool:
        verdict, has_motion, _, has_same_motion = _comparison(video, clip, match)
        # Outlined text can't be told from a resting animal in another place. A leak is worse.
        is_sole_match = match.is_whole and match.num_ties == 1 and not video.is_mirrored
        if self._motion_suffices and has_same_motion and is_sole_match:
            return True
        # Two clips of an empty cage look alike too, but only a copy was encoded differently.
        if self._only_copies and not has_motion and video.encoding() == clip.encoding():
            return False
        # A mirrored copy has no ties among its fellow trials, yet resembles each of them mirrored.
        is_tied = match.num_ties >= NUM_CANDIDATES or (self._only_copies and video.is_mirrored)
        is_tied |= self._needs_same_motion and not has_same_motion
        if verdict == Verdict.ALTERED and (is_tied or not has_complex_motion(clip.thumbnails)):
            return False
        if verdict in (Verdict.SAME, Verdict.DIFFERENT):
            return verdict == Verdict.SAME
        return not (self._is_empty(clip, video) or (match.is_whole and self._is_empty(video, clip)))

    def _is_empty(self, footage: _Footage, partner: _Footage) -> bool:
        """Return whether similar clips only add to it: three of them, or one a moving animal."""
        video = footage.thumbnails
        is_as_long = abs(self._index.durations - video.duration) < DURATION_TOLERANCE_SECONDS
        # The least similar ties are compared, since the others may be empty too.
        matches = self._index.propose(video, is_as_long, lambda _, ties: [*ties[-NUM_CANDIDATES:]])
        richer_clips, has_moving_animal = set(), False
        for match in takewhile(lambda match: match.is_whole, matches):
            if (clip := self._clips[match.clip_index]).file == footage.file:
                continue
            verdict, _, only_lacks, _ = _comparison(footage, clip, match)
            if only_lacks:
                richer_clips.add(clip.file.checksum)
                has_moving_animal |= verdict != Verdict.OVERLAID and clip.file != partner.file
            elif verdict != Verdict.SAME:
                return False
        return has_moving_animal or len(richer_clips) >= NUM_CANDIDATES

    def _break_tie(self, video: _Footage, match: Match, ties: IntArray) -> list[int]:
        ours = _mean_frame(video, *_overlap(video, self._clips[match.clip_index], match, np.inf))
        zoom = np.array(match.zoom[::-1])
        unzoom = np.column_stack([np.diag(1 / zoom), (1 - 1 / zoom) * (READ_PX - 1) / 2])
        clips = np.stack([*map(self._mean_frame, ties.tolist())])
        scene = np.median(clips[:NUM_REFERENCES], axis=0)
        # What the video has cropped away is taken from the scene.
        options = scene.copy(), cv2.INTER_LINEAR, cv2.BORDER_TRANSPARENT
        ours = np.asarray(cv2.warpAffine(ours, unzoom, ours.shape, *options), np.float32)
        order = np.argsort(np.square(clips - ours).sum(axis=(1, 2)))
        # Either may have an overlay, so it is enough that one has the deviations of the other.
        ours, clips = ours - scene, clips[order] - scene
        return ties[order[_shows(ours, clips) | _shows(clips, ours)][:NUM_CANDIDATES]].tolist()


def _shows(frames: Floats, deviations: Floats) -> NDArray[np.bool]:
    deviations = deviations * (abs(deviations) > MIN_DEVIATION)
    return (deviations * (frames - MIN_SHARED_DEVIATION * deviations)).sum(axis=(1, 2)) >= 0


def _mean_frame(footage: _Footage, start: float, end: float) -> Floats:
    """Return the band-passed mean frame of an interval, which is decoded unless it is cached."""
    frame = footage.thumbnails.mean_frame
    if frame is None or end - start < footage.thumbnails.duration - DURATION_TOLERANCE_SECONDS:
        frame = footage.frames(start, end, (READ_PX, READ_PX)).pixels.mean(axis=0)
    elif footage.is_mirrored:
        frame = frame[:, ::-1]
    return band_pass(frame.astype(np.float32), MEAN_FRAME_SIGMA_PX)


def _overlap(video: _Footage, clip: _Footage, match: Match, reach: float) -> tuple[float, float]:
    """Return the interval of a video that shows a clip, up to `reach` s from the match's centre."""
    end = min(video.thumbnails.duration, match.start + clip.thumbnails.duration / match.speed)
    return max(0, match.start, match.centre - reach), min(end, match.centre + reach)


def _comparison(video: _Footage, clip: _Footage, match: Match) -> Comparison:
    ids = [(f.file.checksum, frames_of(f.file.video_id), f.region is None) for f in (video, clip)]
    key = *ids, video.is_mirrored, match._replace(clip_index=0, num_ties=1)
    if key not in _comparisons:
        _comparisons[key] = _compare(video, clip, match)
    return _comparisons[key]


def _compare(video: _Footage, clip: _Footage, match: Match) -> Comparison:
    size = np.minimum(DETAIL_PX, np.minimum(video.size, clip.size / match.zoom)).astype(int)
    margins = np.rint(size * (np.array(match.zoom) - 1) / 2).astype(int)
    start, end = _overlap(video, clip, match, COMPARED_SECONDS / 2)
    ours = video.frames(start, end, (*size.tolist(),))
    clip_start, clip_end = ((time - match.start) * match.speed for time in (start, end))
    theirs = clip.frames(clip_start, clip_end, (*(size + 2 * margins).tolist(),))
    theirs = Frames(theirs.seconds / match.speed + match.start, _cropped(theirs.pixels, margins))
    ours = Frames(ours.seconds, _cropped(ours.pixels, -margins))
    return compare_frames(ours, theirs, may_be_cropped=(video.size != clip.size).any())


def _cropped(pixels: GrayArray, margins: IntArray) -> GrayArray:
    top, left = np.maximum(0, margins)
    return pixels[:, top : pixels.shape[1] - top, left : pixels.shape[2] - left]

"""List the clips and splits for a linear probe, and find the clips used in pretraining."""

import logging
import tempfile
from collections import defaultdict
from collections.abc import Sequence
from dataclasses import asdict, replace
from functools import partial
from pathlib import Path

import msgspec

from pipelines.features.embedding.probe import ProbeClips
from pipelines.io.errors import DatasetError, UnreadableVideoError
from pipelines.labs.datasets import csv_adapter
from pipelines.labs.datasets.clip_labels import clips_and_remarks
from pipelines.labs.datasets.random_splits import update_annotations
from pipelines.labs.datasets.scene_groups import scene_of
from pipelines.labs.datasets.table_draft import SAVED
from pipelines.runner.datasets import catalog
from pipelines.settings.datasets import CsvOptions
from pipelines.video.datasets.held_out_videos import possible_groups, shown_clips
from pipelines.video.datasets.listing import Listing
from pipelines.video.datasets.manifest import LABELLED_ROLES, ProbedVideo, Video
from pipelines.video.datasets.pretraining_videos import PretrainingVideo
from pipelines.video.footage_search import Videos
from pipelines.video.probe_videos import part_of, probe_file
from pipelines.video.probed_files import ProbedFile
from pipelines.video.shared_footage import DURATION_TOLERANCE_SECONDS, MIN_CLIP_SECONDS
from pipelines.video.thumbnails import SEARCHED_FPS, Thumbnails, cached_thumbnails

DATASET = "evaluated"  # Dataset name in video ids and cache paths.
# Above this many pretraining videos, match only by checksum and name: decoding would take days.
MAX_SEARCHED_VIDEOS = 50_000

log = logging.getLogger(__name__)


def list_probe_clips(
    options: CsvOptions, pretrained_on: Sequence[PretrainingVideo], only_split: str = ""
) -> ProbeClips:
    """Return a folder's clips, split as `motion train` would, without writing to the folder."""
    root = Path(options.root)
    with tempfile.TemporaryDirectory() as folder:
        if csv_adapter.annotated_recordings(options):
            options = msgspec.structs.replace(options, events_as_clips=True)
        else:
            for warning in (warnings := clips_and_remarks(options)[1]):
                log.warning("%s", warning)
            table = Path(folder, "annotations.csv")
            remarks = update_annotations(DATASET, msgspec.to_builtins(options), copy=table)
            if news := [r for r in remarks if r not in warnings and not r.startswith(SAVED)]:
                log.info("%s", "\n  ".join([f"{root} (nothing is written):", *news]))
            if table.exists():
                options = msgspec.structs.replace(options, annotations=str(table))
        stanza = msgspec.to_builtins(options)
        listing = catalog.list_videos(DATASET, stanza)
        for remark in filter(None, [listing.remark, *listing.on_leaks]):
            log.info("%s: %s", root, remark)
        splits = [only_split] if only_split else catalog.split_names(DATASET, stanza)
        if refusal := next(filter(None, map(listing.refusals.get, splits)), ""):
            raise DatasetError(refusal)
        clips, skipped = _probe(root, listing.videos)
        if options.events_as_clips:
            skipped |= {row.video_id: row.detail for row in listing.problems}
        seen = _with_same_origin(_find_seen(clips, pretrained_on, options), listing, options)
    labelled = [c for c in clips if c.label and not {*LABELLED_ROLES}.isdisjoint(c.roles.values())]
    return ProbeClips(root, labelled, splits, seen, skipped)


def unsearchable_files(videos: Sequence[PretrainingVideo]) -> set[Path]:
    """Return the pretraining files that won't be decoded: missing ones, or all if too many."""
    are_too_many = len(videos) > MAX_SEARCHED_VIDEOS
    return {Path(v.root, v.path) for v in videos if are_too_many or not v.is_available()}


def unchecked_clips(
    dataset: ProbeClips, videos: Sequence[PretrainingVideo], recording: str
) -> list[str]:
    """Return the test clips that are too short to be found in the pretraining `videos`.

    A named group settles it if the groups name pretraining videos, or if it has a longer clip. A
    pretraining video that is one of the clips has its own group.
    """
    checksums = {clip.checksum for clip in dataset.clips}
    recordings = [video for video in videos if video.checksum not in checksums]
    longest = max((video.duration_seconds for video in recordings), default=0)
    named = [clip for clip in dataset.clips if clip.group and not scene_of(clip.group)]
    settled = {clip.group for clip in named}
    if all(settled.isdisjoint(possible_groups(video, recording)) for video in videos):
        settled = {clip.group for clip in named if clip.duration_seconds >= MIN_CLIP_SECONDS}
    tested = dataset.tested_ids().difference(dataset.seen)
    return [
        clip.path
        for clip in dataset.clips
        if clip.video_id in tested and clip.group not in settled
        if clip.duration_seconds < min(MIN_CLIP_SECONDS, longest - DURATION_TOLERANCE_SECONDS)
    ]


def _probe(root: Path, videos: Sequence[Video]) -> tuple[list[ProbedVideo], dict[str, str]]:
    files: dict[str, ProbedFile] = {}
    skipped = {}
    for path in dict.fromkeys(video.path for video in videos):
        try:
            files[path] = probe_file(root / path)
        except UnreadableVideoError as error:
            skipped[(root / path).as_posix()] = str(error)
    clips = [
        ProbedVideo(**asdict(part_of(files[video.path], video.video_id)) | asdict(video))
        for video in videos
        if video.path in files
    ]
    return clips, skipped


def _find_seen(
    clips: Sequence[ProbedVideo], videos: Sequence[PretrainingVideo], options: CsvOptions
) -> set[str]:
    """Return the ids of the clips whose footage is in the pretraining `videos`."""
    by_root = defaultdict(list)
    for video in videos:
        by_root[Path(video.root)].append(video)
    seen, unsearchable = set[str](), unsearchable_files(videos)

    def read(video: ProbedFile, root: Path) -> Thumbnails | None:
        is_searchable = root / video.path not in unsearchable
        return cached_thumbnails(root, video, SEARCHED_FPS) if is_searchable else None

    if videos:
        log.info("Searching the %d pretraining videos and segments for the clips", len(videos))
    for root, same_root in by_root.items():
        searched = Videos(root, same_root, partial(read, root=root))
        shown = shown_clips(searched, Videos(Path(options.root), clips), clips, options.recording)
        seen.update(*shown.values())
    return seen


def _with_same_origin(seen: set[str], listing: Listing, options: CsvOptions) -> set[str]:
    """Extend the clips `seen` in pretraining by those with the same content, group or subject."""
    if not seen:
        return seen
    if options.events_as_clips:
        groups = {video.group for video in listing.videos if video.video_id in seen}
        return {video.video_id for video in listing.videos if video.group in groups}
    # Reuse the leakage check for splits, by treating the seen clips as a test set.
    videos = [
        replace(video, roles={"seen": "test" if video.video_id in seen else "train"})
        for video in listing.videos
    ]
    divided = csv_adapter.without_leaks(DATASET, replace(listing, videos=videos), options)
    return {video.video_id for video in divided.videos if video.roles["seen"] != "train"}

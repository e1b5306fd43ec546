"""Dataset adapters, and the dataset queries needed to plan the workflow.

A *stanza* is one entry of `datasets` in config.yaml, as a mapping.
"""

import hashlib
from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path
from typing import Any

from pipelines.io.errors import ConfigError, DatasetError, check_one_of, listed
from pipelines.labs.annotations.answers import ANSWERS
from pipelines.labs.datasets import csv_adapter
from pipelines.labs.observations import event_clips
from pipelines.labs.studies.study_file import STUDY_FILE
from pipelines.labs.tracks.track_files import list_track_inputs, recordings_below
from pipelines.runner.datasets.download_sources import download_command, unfinished_marker
from pipelines.settings.checks import converted
from pipelines.settings.datasets import DATASETS, CsvOptions, DatasetOptions, FolderOptions
from pipelines.video.datasets import (
    ava,
    demo,
    folder_adapter,
    hmdb51,
    images,
    kinetics,
    ssv2,
    ucf101,
)
from pipelines.video.datasets.class_subsets import select_classes
from pipelines.video.datasets.listing import ActionBox, Adapter, Listing, explain_permission_error
from pipelines.video.datasets.listing_cache import cached_listing
from pipelines.video.datasets.long_recordings import in_segments
from pipelines.video.datasets.manifest import Video
from pipelines.video.frame_folders import ASSUMED_FPS, RATE_FILE, RATE_LEVELS, rate_file
from pipelines.video.pause_setting import PAUSES_FILE
from pipelines.video.times import Thinning
from pipelines.video.video_files import describe_ignored_files, find_video_files

ADAPTERS: Mapping[str, Adapter] = {
    "ucf101": ucf101.ADAPTER,
    "hmdb51": hmdb51.ADAPTER,
    "kinetics": kinetics.ADAPTER,
    "ssv2": ssv2.ADAPTER,
    "ava": ava.ADAPTER,
    "csv": csv_adapter.ADAPTER,
    "folder": folder_adapter.ADAPTER,
    "images": images.ADAPTER,
    "demo": demo.ADAPTER,
    "ava_demo": ava.DEMO_ADAPTER,
}
# Adapters whose listings can be cached, because they read nothing outside the dataset's root.
CACHED_ADAPTERS = ("ucf101", "hmdb51", "kinetics", "ssv2", "folder", "images")


def options_of(name: str, stanza: Mapping[str, Any]) -> tuple[Adapter, DatasetOptions]:
    adapter = str(stanza.get("adapter"))
    check_one_of(f"datasets.{name}.adapter", adapter, ADAPTERS)
    options = converted(stanza, DATASETS[adapter], f"datasets.{name}")
    if isinstance(options, FolderOptions) and options.photos:
        return folder_adapter.PHOTO_ADAPTER, options
    if isinstance(options, CsvOptions) and options.events_as_clips:
        return event_clips.ADAPTER, options
    return ADAPTERS[adapter], options


def split_names(name: str, stanza: Mapping[str, Any]) -> tuple[str, ...]:
    """Return a dataset's split names. Official splits are known without reading any file."""
    adapter, options = options_of(name, stanza)
    with explain_permission_error(name):
        return adapter.read_splits(options) if adapter.read_splits else adapter.splits


def split_columns(name: str, stanza: Mapping[str, Any]) -> list[str]:
    """Return the table columns that could define splits; empty unless the adapter is csv."""
    _, options = options_of(name, stanza)
    return csv_adapter.split_columns(options) if isinstance(options, CsvOptions) else []


def list_videos(name: str, stanza: Mapping[str, Any], use_cache: bool = False) -> Listing:
    """List a dataset's videos, including those that a rule has yet to generate.

    Ids begin with the dataset's name, so that they are unique across datasets.
    """
    adapter, options = options_of(name, stanza)
    check_dataset(name, stanza)
    with explain_permission_error(name):
        if use_cache and stanza["adapter"] in CACHED_ADAPTERS:
            listing = cached_listing(name, options, adapter.list_videos)
        else:
            listing = adapter.list_videos(Path(options.root), options)
    listing = select_classes(listing, options, f"datasets.{name}")
    videos, omitted = (
        [Video(f"{name}/{v.video_id}", v.path, v.label, v.group, v.roles) for v in part]
        for part in (listing.videos, listing.omitted)
    )
    if isinstance(options, FolderOptions) and options.segment_seconds and not options.photos:
        videos = in_segments(name, options.root, videos, options.segment_seconds)
    problems = [replace(row, video_id=f"{name}/{row.video_id}") for row in listing.problems]
    listing = replace(listing, videos=videos, problems=problems, omitted=omitted)
    if isinstance(options, CsvOptions) and not options.events_as_clips:
        return csv_adapter.without_leaks(name, listing, options)
    return listing


def list_boxes(name: str, stanza: Mapping[str, Any]) -> list[ActionBox]:
    adapter, options = options_of(name, stanza)
    if adapter.list_boxes is None:
        with_boxes = ", ".join(key for key, candidate in ADAPTERS.items() if candidate.list_boxes)
        raise ConfigError(
            f"datasets.{name}: adapter {stanza['adapter']} has no boxes of actions; choose one "
            f"of: {with_boxes}"
        )
    check_dataset(name, stanza)
    with explain_permission_error(name):
        boxes = adapter.list_boxes(Path(options.root), options)
    return sorted(box._replace(video_id=f"{name}/{box.video_id}") for box in boxes)


def is_rate_needed(adapter: Adapter, target_fps: float | None, sampling: str) -> bool:
    """Return whether a wrongly assumed frame rate would change which frames are sampled.

    >>> [is_rate_needed(hmdb51.ADAPTER, target_fps, "stride") for target_fps in (None, 15, 6.25)]
    [False, False, True]
    """
    steps = {Thinning(fps, target_fps).step for fps in (ASSUMED_FPS, *adapter.frame_rates)}
    return bool(adapter.frame_rates) and (sampling == "at_30_fps" or len(steps) > 1)


def check_frame_rate(name: str, stanza: Mapping[str, Any], listing: Listing) -> None:
    """Refuse a public dataset's folders of frames if they have no `fps.txt`."""
    adapter, options = options_of(name, stanza)
    root = Path(options.root)
    unrated = [Path(path) for path in listing.frame_folders if not rate_file(root / path)]
    if not unrated:
        return
    files = sorted({str(root / path.parents[:RATE_LEVELS][-1] / RATE_FILE) for path in unrated})
    rates = ", or ".join(f"{fps:g} {when}" for fps, when in adapter.frame_rates.items())
    raise DatasetError(
        f"datasets.{name}: these settings select frames by time. Expected a frame rate for folders "
        f"of frames such as {root / unrated[0]}, found none. Write it into {listed(files, 3)}: "
        f"{rates}"
    )


def remark_on_other_files(name: str, stanza: Mapping[str, Any]) -> str:
    """Return a message about ignored files in a user's dataset, or "" if there are none."""
    adapter, options = options_of(name, stanza)
    root = Path(options.root)
    if not isinstance(options, CsvOptions | FolderOptions) or root.resolve() in [
        Path.cwd(),
        *Path.cwd().parents,
    ]:
        return ""  # The project is inside the root, so other files are expected.
    if adapter is folder_adapter.ADAPTER and folder_adapter.is_one_video(root):
        return ""
    expected: list[Path] = []
    is_annotated = False
    if isinstance(options, CsvOptions):
        annotations = csv_adapter.annotated(options)
        expected = [csv_adapter.table_path(root, options), root / STUDY_FILE, *annotations.unread]
        for source in annotations.sources.values():
            expected += [*source.files, *source.unused_files]
        is_annotated = bool(annotations.recordings)
        if is_annotated:
            expected.append(root / ANSWERS)
    # Recordings may have sidecar files (pauses, tracks), also in an unlabelled folder.
    if is_annotated or adapter is folder_adapter.ADAPTER:
        recordings = recordings_below(root)
        expected += {recording.with_name(PAUSES_FILE) for recording in recordings}
        expected += list_track_inputs(root, recordings)
    return describe_ignored_files(root, adapter.medium, expected)


def listing_digest(listing: Listing) -> str:
    """Hash a dataset's list of videos and problems to 16 hexadecimal digits.

    The problem messages are hashed too, so rewording one reruns jobs in finished projects.
    """
    digest = hashlib.sha256()
    for item in (*listing.videos, *listing.problems):
        digest.update(f"{item};".encode(errors="surrogateescape"))
    return digest.hexdigest()[:16]


def annotation_digest(name: str, stanza: Mapping[str, Any]) -> str:
    adapter, options = options_of(name, stanza)
    digest = hashlib.sha256()
    for path in adapter.required_paths(Path(options.root), options):
        digest.update(path.read_bytes() if path.is_file() else b"")
    return digest.hexdigest()[:16]


def check_dataset(name: str, stanza: Mapping[str, Any]) -> None:
    """Check that a dataset's files exist, without reading annotations or videos.

    The error shows the expected layout and where to get the data. Synthetic datasets always pass.
    """
    adapter, options = options_of(name, stanza)
    root = Path(options.root)
    if marker := unfinished_marker(root):
        raise DatasetError(
            f"the download of dataset {name} is not finished; to use it as it is, delete "
            f"{marker}. To continue, run: {marker.read_text('utf-8')}"
        )
    missing = [] if adapter.is_generated else _missing(adapter, options)
    if not missing:
        return
    layout = adapter.layout.format(root=options.root)
    indented = "\n".join(f"  {line}" for line in layout.splitlines())
    command = download_command(name, str(stanza["adapter"]), root)
    raise DatasetError(
        f"dataset {name} is not there: looked for {', '.join(missing)} "
        f"(in {Path.cwd()}).\nExpected layout:\n{indented}\n{adapter.origin}\n"
        f"Set datasets.{name}.root to use another location."
        + (f"\nTo download it, run: {command}" if command else "")
    )


def _missing(adapter: Adapter, options: DatasetOptions) -> list[str]:
    root = Path(options.root)
    try:
        if not root.is_dir():
            beside = sorted(path.name for path in root.parent.glob("[!.]*/"))
            if beside:
                return [f"folder {root}; {root.parent} has {listed(beside, 6)}"]
            return [f"folder {root}"]
        absent = [str(path) for path in adapter.required_paths(root, options) if not path.exists()]
    except PermissionError as error:
        return [f"{error.filename} (permission denied: a parent folder is not accessible)"]
    # The option `files` may name folders of frames, so don't require a video file.
    if getattr(options, "files", None):
        return absent
    if adapter is folder_adapter.ADAPTER and folder_adapter.is_one_video(root):
        return absent
    if adapter.has_videos_below_root and next(find_video_files(root, adapter.medium), None) is None:
        left_out = describe_ignored_files(root, adapter.medium)
        absent.append(f"any {adapter.medium.name} file below {root}{left_out and f' ({left_out})'}")
    return absent

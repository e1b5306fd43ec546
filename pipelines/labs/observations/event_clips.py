"""The dataset adapter for `events_as_clips`: annotated recordings as labelled clips.

Each event is a segment of its recording, so no file is cut. The groups are those that a detector's
cross-validation holds out, and the splits are their stratified group k-fold.
"""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import lru_cache
from pathlib import Path

from pipelines.io.errors import DatasetError, UnreadableVideoError, listed
from pipelines.io.file_identity import file_key
from pipelines.labs.annotations.timed_events import NOTHING, with_length
from pipelines.labs.datasets import csv_adapter
from pipelines.labs.datasets.folds import draw_roles, num_folds_of
from pipelines.labs.datasets.recordings import AnnotatedDataset, Recording, in_seconds
from pipelines.labs.observations.dataset_columns import group_by_units
from pipelines.labs.observations.independence import GROUP, find_units
from pipelines.settings.datasets import CsvOptions
from pipelines.video.datasets.listing import STAGE, Listing
from pipelines.video.datasets.manifest import EXCLUDED, Video, video_id_of
from pipelines.video.datasets.splits import split_names_of
from pipelines.video.identical_clips import identical_clips
from pipelines.video.probed_files import Problem
from pipelines.video.segments import segment_id
from pipelines.video.tracker_names import is_track_file

# A shorter event is widened, so that it has three frames at the default preset's rate.
MIN_SECONDS = 0.5


def list_videos(root: Path, options: CsvOptions) -> Listing:
    dataset = csv_adapter.annotated(options)
    recordings = tuple(group_by_units(dataset, str(root)).recordings if dataset.recordings else ())
    recordings += tuple(one for one in dataset.recordings if _is_only_named(one, dataset))
    states = tuple(file_key(root / one.path) for one in recordings)
    return _list_events(root, options, recordings, states)


def _is_only_named(recording: Recording, dataset: AnnotatedDataset) -> bool:
    """Return whether a recording is unannotated, but shares its group with an annotated one."""
    groups = {one.group for one in dataset.recordings if one.has_annotations}
    return not recording.has_annotations and recording.group in groups


@lru_cache(maxsize=2)
def _list_events(
    root: Path, options: CsvOptions, recordings: Sequence[Recording], _states: object
) -> Listing:
    recordings = [one for one in recordings if not is_track_file(one.path)]
    groups = _name_groups(root, recordings)
    rows, paths, problems, ambiguous = {}, {}, [], []
    for recording in recordings:
        labels = defaultdict(set)
        try:
            for video_id, label in _segments_of(root, recording):
                labels[video_id].add(label)
        except UnreadableVideoError as error:
            problems.append(Problem(recording.video_id, STAGE, error.kind, error.detail))
        for video_id, names in labels.items():
            if len(names) > 1:
                ambiguous.append(video_id)
            else:
                rows[video_id] = {"label": min(names), "group": groups[recording.path]}
                paths[video_id] = recording.path
    classes, num_folds = sorted({row["label"] for row in rows.values()}), num_folds_of(rows)
    if len(classes) < 2 or num_folds < 2:
        raise DatasetError(
            f"{root}: expected events of two classes or more, one of them in the videos of two "
            f"independent groups; found {len(rows)} events of {listed(classes) or 'no class'}, "
            f"and {len({row['group'] for row in rows.values()})} groups. Annotate more recordings"
        )
    splits = draw_roles(rows, rows, [], options)
    videos = [
        Video(key, paths[key], row["label"], row["group"], {s: row[s] for s in splits if row[s]})
        for key, row in rows.items()
    ]
    # Exclude a test group's recordings from pretraining, even recordings that give no clip.
    for path in groups.keys() - {*paths.values()}:
        in_group = [row for row in rows.values() if row["group"] == groups[path]]
        if roles := {s: EXCLUDED for s in splits for row in in_group if row[s] == "test"}:
            videos.append(Video(video_id_of(path), path, None, groups[path], roles))
    remark = f"{len(rows)} events of {len(classes)} classes are used as clips"
    if ambiguous:
        remark += f"; {len(ambiguous)} more intervals have several classes, and are left out"
    return Listing(sorted(videos, key=lambda video: video.video_id), problems, remark=remark)


def _name_groups(root: Path, recordings: Sequence[Recording]) -> dict[str, str]:
    """Return each recording's group by its path. Identical videos join their groups."""
    names = {one.path: one.group for one in recordings}
    links = [(path, GROUP, f"group {group}") for path, group in names.items()]
    for same in identical_clips(root, names):
        links += [(path, GROUP, f"copy {same[0]}") for path in same]
    firsts = find_units(names, links, GROUP).by_video
    # Ignore the extension, so that a converted copy (a.avi, a.mp4) matches too.
    return {
        path: video_id_of(names[first]) if names[first] in names else names[first]
        for path, first in firsts.items()
    }


def _segments_of(root: Path, recording: Recording) -> Iterator[tuple[str, str]]:
    """Yield the id and label of each event that has frames."""
    from pipelines.video.frame_times import frame_times  # slow to load

    times = frame_times(root / recording.path)
    events = in_seconds(recording, times.duration, root / recording.path).events
    for event in with_length(event for event in events if event.label != NOTHING):
        margin = max(0.0, MIN_SECONDS - (event.end - event.start)) / 2
        start, stop = times.first_from([event.start - margin, event.end + margin]).tolist()
        if stop - start > 1:
            yield segment_id(recording.video_id, start, stop), event.label


def split_names(options: CsvOptions) -> tuple[str, ...]:
    return tuple(split_names_of(list_videos(Path(options.root), options).videos))


ADAPTER = replace(csv_adapter.ADAPTER, list_videos=list_videos, read_splits=split_names)

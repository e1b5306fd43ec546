"""From annotation files to each recording's observations, for training, budgets and agreement.

`read_files` reads them. The caller locates the videos that they name, and `by_recording` combines
the files of each.
"""

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import combinations
from pathlib import Path
from typing import NamedTuple

from pipelines.annotations.annotation_table import class_key, joined_names
from pipelines.annotations.coding_passes import pass_names
from pipelines.annotations.ethovision import with_arenas
from pipelines.annotations.event_files import format_of, read_file
from pipelines.annotations.intervals import ALWAYS, shared
from pipelines.annotations.jabs import with_identities
from pipelines.annotations.observation import (
    Observation,
    Origin,
    Readings,
    behaviour_of,
    observed_time,
    spellings,
)
from pipelines.annotations.other_programs import PREDICTED, Unread, why_not_read
from pipelines.annotations.recording_table import PREDICTIONS, recording_name
from pipelines.annotations.repeated_observations import combined
from pipelines.annotations.sheets import EventFile
from pipelines.annotations.solomon import with_common_categories
from pipelines.annotations.timed_events import NOTHING
from pipelines.io.errors import DatasetError, UnreadableVideoError, listed, option
from pipelines.settings.datasets import CsvOptions
from pipelines.video import simba_project

USUAL_TABLE = CsvOptions(root=".").annotations


class Source(NamedTuple):
    """The annotations of one recording."""

    observations: list[Observation]  # those that count
    left_out: list[str]  # descriptions of the superseded observations
    unused: list[Path]  # the files of which nothing counts

    @property
    def files(self) -> list[Path]:
        return sorted({observation.file for observation in self.observations})


def read_files(
    paths: Iterable[Path], asked: Path, frame_rate: float
) -> tuple[Readings, dict[Path, Unread], dict[Path, DatasetError]]:
    """Return the annotations, the files that may have some but are not read, and the invalid ones.

    Other programs' predictions are read only if they are the file or folder that was `asked` for.
    """
    readings, unread, errors = {}, {}, {}
    for path in paths:
        if path.parent.name == simba_project.PREDICTED and asked not in (path, path.parent):
            continue
        file = EventFile(path, frame_rate)
        try:
            if file_format := format_of(file):
                reading = read_file(file, file_format)
                is_output = PREDICTIONS.search(path.stem) and recording_name(path) in reading.videos
                if is_output and path != asked:
                    unread[path] = PREDICTED
                else:
                    readings[path] = reading
            elif reason := why_not_read(path):
                unread[path] = reason
        except DatasetError as error:
            errors[path] = error
    return readings, unread, errors


def located(
    readings: Readings,
    recordings: Mapping[tuple[Path, str], str],
    compared: Sequence[Observation] = (),
) -> tuple[list[Observation], list[str]]:
    """Return the observations whose (file, video) has a recording, preferred last, and warnings.

    Arenas and classes are named as if the `compared` observations were among them.
    """
    observations: dict[object, Observation] = {}
    for file in sorted(readings, key=lambda file: (readings[file].saved, file)):
        for one in readings[file].observations:
            if not (recording := recordings.get((file, one.video))):
                continue
            # A table may spell one video's name in several ways.
            key = file, recording, one.name, one.trial, one.scheme, *one.intervals
            first = observations.get(key, Observation(""))
            events, subjects = [*first.events, *one.events], [*first.subjects, *one.subjects]
            if subjects:  # A subject with events was observed, even if it is not listed.
                subjects += sorted(first.coded_subjects | one.coded_subjects)
            whole = one._replace(video=recording, file=file, group=one.group or first.group)
            observations[key] = whole._replace(events=events, subjects=(*dict.fromkeys(subjects),))
    clipped = [observation.clipped([ALWAYS]) for observation in observations.values()]
    named, on_names = with_common_categories([*with_arenas(clipped, compared)], compared)
    used, on_dropped = _without_lookalikes(sorted(named, key=lambda one: -one.origin))
    return used, [*on_dropped, *on_names]


def by_recording(
    observations: Sequence[Observation], table: Path, root: Path = Path(), modifiers: bool = False
) -> tuple[dict[str, Source], list[str]]:
    """Combine the `located` observations of each recording below `root`; also return warnings."""
    labels, subjects = spellings(observations)
    remarks = [*_on_copied_rows(observations), *joined_names(labels), *joined_names(subjects)]
    by_video, classes = defaultdict(list), defaultdict[Path, set[str]](set)
    plain = labels if modifiers else {label: behaviour_of(name) for label, name in labels.items()}
    for one in observations:
        renamed = one.renamed(plain if one.has_modifiers else labels, subjects)
        by_video[one.video].append(renamed)
        classes[one.file] |= renamed.behaviours
    used = {event.label for one in observations if one.has_modifiers for event in one.events}
    if modified := sorted({plain[label] for label in used if plain[label] != labels[label]}):
        remarks.append(
            f"The modifiers of {listed(modified, 5)} are ignored. Budgets and agreement count each "
            f"as a class of its own with {option('modifiers')}"
        )
    sources = {}
    for video, candidates in sorted(by_video.items()):
        preferred = _in_one_unit(_of_preferred_table(candidates, table), root / video)
        preferred, on_identities = with_identities(preferred)
        remarks += on_identities
        counted, left_out = combined(_without_corrected(preferred, classes))
        unused = {one.file for one in candidates} - {one.file for one in counted}
        sources[video] = Source(counted, left_out, sorted(unused))
    remarks += [*_extend_passes(sources, classes, root), *_on_other_folders(observations, root)]
    return sources, [*_on_unlabelled(sources), *remarks, *_on_repeats(sources)]


def _without_lookalikes(observations: Sequence[Observation]) -> tuple[list[Observation], list[str]]:
    """Drop tables that may list zones or stimuli, and share no class with the other files."""
    best = min((one.origin for one in observations if one.events), default=Origin.EVENTS)
    annotated = {one.video for one in observations if not one.is_guessed and one.origin == best}
    guessed = [o for o in observations if o.is_guessed and recording_name(o.file) == o.file.stem]
    doubtful = {one.file for one in guessed if one.origin > best}
    doubtful |= {one.file for one in guessed if not one.origin and one.video in annotated}
    classes = [(one.file, {*map(class_key, one.behaviours)}) for one in observations]
    trusted = {name for file, names in classes if file not in doubtful for name in names}
    dropped = doubtful - {file for file, names in classes if names & trusted}
    remark = (
        f"Not read as annotations: {listed(sorted(map(str, dropped)), 3)} (tables that "
        "share no class with the other annotations). If they are, end their names with _labels"
    )
    return [one for one in observations if one.file not in dropped], [remark] if dropped else []


def _of_preferred_table(observations: list[Observation], table: Path) -> list[Observation]:
    of_table = [one for one in observations if one.file == table]
    return of_table or [one for one in observations if one.file.name == USUAL_TABLE] or observations


def _in_one_unit(observations: list[Observation], recording: Path) -> list[Observation]:
    """Convert frame numbers only if other files have seconds, since that reads the whole video."""
    if len({one.counts_frames for one in observations}) == 1:
        return observations
    from pipelines.tracks.recording_times import frame_clock  # slow to load

    try:
        clock = frame_clock(recording, max(one.num_frames for one in observations))
    except (DatasetError, UnreadableVideoError, FileNotFoundError):
        return [one for one in observations if not one.counts_frames]
    return [one.retimed(clock) if one.counts_frames else one for one in observations]


def _without_corrected(
    observations: Sequence[Observation], classes: Mapping[Path, set[str]]
) -> list[Observation]:
    """Drop detections that a preferred file corrects; otherwise deleted events would return."""

    def corrects(later: Observation, detected: Observation) -> bool:
        if later.file == detected.file or not detected.is_predicted:
            return False
        times = {event[:2] for event in detected.events}
        if 2 * len(times & {event[:2] for event in later.events}) > len(times):
            return not (later.is_complete and detected.is_complete)
        is_related = classes[later.file] & classes[detected.file] or not classes[later.file]
        return bool(is_related) and not later.is_predicted

    return [
        one
        for index, one in enumerate(observations)
        if not any(corrects(later, one) for later in observations[index + 1 :])
    ]


def _extend_passes(
    sources: Mapping[str, Source], classes: Mapping[Path, set[str]], root: Path
) -> list[str]:
    """Mark a behaviour as unlabelled, in place, where the file of its coding pass is missing.

    If groom/day1.csv leaves rear to rear/day1.csv, then groom/day2.csv says nothing about rear
    either. Return warnings about recordings whose files belong to no such pass.
    """
    every = [one for source in sources.values() for one in source.observations]
    passes = pass_names(every, root)
    left, coded = defaultdict[str, set[str]](set), defaultdict[str, set[str]](set)
    for one in every:
        coded[passes[one.file]] |= classes[one.file]
        if len(sources[one.video].files) > 1:
            left[passes[one.file]] |= {b for b, gaps in one.unobserved.items() if ALWAYS in gaps}
    for observations, *_ in sources.values():
        for index, one in enumerate(observations):
            name = passes[one.file]
            observations[index] = one.without_behaviours(left[name] - coded[name])
    remarks = []
    for label in sorted({label for name in left for label in left[name] - coded[name]}):
        videos = [
            video
            for video, source in sources.items()
            if observed_time(source.observations, None, label)
            and not any(label in coded[passes[file]] for file in source.files)
        ]
        if videos:
            remarks.append(
                f"{label} has separate files, but counts as absent in {listed(videos, 3)}. "
                "If it was not coded there, keep all files of each coding pass in one folder, "
                "named after their videos"
            )
    return remarks


def _on_other_folders(observations: Sequence[Observation], root: Path) -> Iterator[str]:
    """Warn of drug/day1.csv for control/day1.mp4, if other files lie beside their videos."""
    pairs = {(one.file, root / one.video) for one in observations if (root / one.video).is_file()}
    folders = {path: path.parent.resolve() for pair in pairs for path in pair}
    with_both = {folders[file] for file, video in pairs if folders[file] == folders[video]}
    doubtful = [
        f"{file} for {video}"
        for file, video in sorted(pairs)
        if recording_name(file) in (video.stem, video.name)
        and with_both & {folders[file], folders[video]}
        and not folders[file].is_relative_to(folders[video])
        and not folders[video].is_relative_to(folders[file])
    ]
    if doubtful:
        yield (
            f"Used for a video in another folder: {listed(doubtful, 3)}. If such a file's own "
            "video is missing, add it, or move the file away"
        )


def _on_copied_rows(observations: Iterable[Observation]) -> Iterator[str]:
    for one in observations:
        counts = Counter(event for event in one.events if event.label.casefold() != NOTHING)
        if copied := [event for event, count in counts.items() if count > 1]:
            yield (
                f"{one.file}: {len(copied)} events are listed more than once, such as "
                f"{copied[0].label} at {copied[0].start:g} in {one.video}. Each counts in a "
                "budget; remove those that are copies"
            )


def _on_unlabelled(sources: Mapping[str, Source]) -> Iterator[str]:
    observations = [one for source in sources.values() for one in source.observations]
    for label in sorted({event.label for one in observations for event in one.events} - {NOTHING}):
        videos = [v for v in sources if not observed_time(sources[v].observations, None, label)]
        if videos:
            yield f"{label} is not labelled in {listed(videos, 3)}, so it is not counted as absent"


def _on_repeats(sources: Mapping[str, Source]) -> Iterator[str]:
    for video, (observations, left_out, _) in sources.items():
        if left_out:
            used = ", ".join(dict.fromkeys(one.title for one in observations))
            yield (
                f"{video} is coded twice. Used: {used}. Superseded: {', '.join(left_out)}. To "
                "choose yourself, remove one, or select by name in a budget or comparison"
            )
        trials = {one.trial[0] for one in observations if one.trial and not one.subjects}
        if len(trials) > 1 or (left_out and any(one.trial for one in observations)):
            yield (
                f"Trials of {video} are taken to show the same animal. If they don't, give each "
                "export its own Subject name"
            )
        for first, second in combinations(observations, 2):
            common = first.coded_behaviours & second.coded_behaviours
            overlap = any(shared(first.observed(label), second.observed(label)) for label in common)
            if overlap and first.coded_subjects & second.coded_subjects:
                yield (
                    f"{first.title} and {second.title} have events in different parts of {video}, "
                    "so both count. If they are by two observers, choose one"
                )

"""Read a study: from annotation files in any format to each recording's checked observations.

`motion train`, `label`, `ask`, `budget` and `compare` all start here. No video is opened unless
a time unit is in doubt, so that planning stays fast; `study_time` does the rest. docs/studies.md
has the rules.
"""

from collections import Counter, defaultdict
from collections.abc import Container, Iterator, Mapping, Sequence
from contextlib import suppress
from fnmatch import fnmatchcase
from functools import partial
from itertools import chain
from os.path import realpath
from pathlib import Path
from typing import NamedTuple

from pipelines.io.errors import (
    ConfigError,
    DatasetError,
    did_you_mean,
    listed,
    option,
    warn_of_unused,
)
from pipelines.io.system import command_line
from pipelines.labs.annotations.absences import find_absent_time, find_untimed_absences
from pipelines.labs.annotations.assumptions import Assumption
from pipelines.labs.annotations.event_files import STUDY_STEPS, read_file
from pipelines.labs.annotations.intervals import ALWAYS
from pipelines.labs.annotations.observation import (
    Annotations,
    Observation,
    Readings,
    StudyRecording,
)
from pipelines.labs.annotations.observed_file import observed_path
from pipelines.labs.annotations.other_programs import UNNAMED, Unread
from pipelines.labs.annotations.search_record import digest_events
from pipelines.labs.annotations.sheets import EventFile
from pipelines.labs.annotations.skipped import Skipped
from pipelines.labs.annotations.study_steps import Observations, Selection
from pipelines.labs.annotations.table_names import recording_name
from pipelines.labs.annotations.timed_events import Event
from pipelines.labs.studies.annotation_files import (
    READ,
    StudyFiles,
    ask_about_file,
    list_files,
    read_files,
    read_predictions,
)
from pipelines.labs.studies.review_rounds import drop_searches_with_review, keep_reviewed
from pipelines.labs.studies.search_tables import add_decisions, report_changed_recordings
from pipelines.labs.studies.sources import digest_source, is_chosen, name_series
from pipelines.labs.studies.study_file import StudyFile
from pipelines.labs.studies.study_recordings import (
    combine_files,
    complete_classes,
    find_lookalikes,
    find_misplaced,
    unify_names,
)
from pipelines.labs.studies.study_scope import (
    ABOVE,
    RECUT,
    add_unannotated,
    ask_if_replaced,
    drop_named,
    find_contradicted,
    find_namesakes,
    find_recut,
    is_below,
    list_videos,
    read_outside,
)
from pipelines.labs.studies.study_time import check_default_rate
from pipelines.labs.studies.study_videos import Matches, RecordingIndex, VideoMatcher
from pipelines.video.tracker_names import is_track_file
from pipelines.video.video_files import VIDEOS
from pipelines.video.video_names import matching_names


class StudySource(NamedTuple):
    path: Path  # an annotation file or a folder of them, or the name of `annotations` in messages
    selection: Selection = Selection()
    frame_rate: float | None = None  # The frame rate of a Label Studio project.
    videos: Sequence[str] = ()  # New paths of recordings that have moved.
    # Only for training: the folder of all recordings. Annotations of other recordings and invalid
    # files are then left out. If None, videos may be missing, and an invalid file is an error.
    dataset: Path | None = None
    annotations: Annotations | None = None  # In-memory content, instead of reading `path`.
    variables: Path | None = None  # The table of variables, which must not be read as events.
    is_alone: bool = False  # Whether to leave out the study's files outside the folder `path`.
    other_side: Path | None = None  # In a comparison: the file or folder of the other observer.
    is_fully_marked: bool = False  # Only for training: whether an empty file means background.


class Study(NamedTuple):
    recordings: Mapping[str, StudyRecording]  # the annotated ones, sorted by name
    assumptions: Sequence[Assumption]
    skipped: Skipped  # Recordings that `motion find` skipped, or whose annotations are invalid.
    missing: Mapping[Path, set[str]]  # Per file, the video names that match no recording.
    unread: Mapping[Path, Unread]  # Files that may have annotations in an unsupported format.
    invalid: Sequence[str]  # Error messages of the invalid files that training leaves out.
    dataset_index: RecordingIndex  # All recordings of a dataset, annotated or not.
    answers: StudyFile

    def list_behaviours(self) -> set[str]:
        parts = chain(*(recording.observations for recording in self.recordings.values()))
        return set().union(*(part.behaviours for part in parts))


def read_study(source: StudySource, is_strict: bool = True) -> Study:
    """Read a study's files, find their recordings, and combine the observations of each.

    Without `is_strict`, the caller must call `answers.check_answered`.

    Raises:
        PipelineError: If a file is invalid, a video's name is ambiguous, or a selection is empty.
    """
    (study,) = read_studies([source], is_strict)
    return study


def read_studies(sources: Sequence[StudySource], is_strict: bool = True) -> list[Study]:
    """Do what `read_study` does for the sides of a comparison, with common classes and subjects."""
    all_answers = [
        StudyFile(source.path if source.path.is_dir() else source.dataset or source.path)
        for source in sources
    ]
    all_files = [*map(_read_source, sources, all_answers, strict=True)]
    selections, on_selection = [source.selection for source in sources], list[Assumption]()
    all_readings: Sequence[Readings] = [files.readings for files in all_files]
    try:
        for steps in STUDY_STEPS:
            all_readings = steps.select(all_readings, selections, on_selection)
    except ConfigError as error:
        # The selected tier or observation may be in an invalid file, so report those files too.
        invalid = (message for files in all_files for message in files.invalid)
        raise ConfigError("\n".join([str(error), *invalid])) from None
    _warn_of_unused_options(sources[0], all_readings)
    compared = [*map(_list_observations, all_readings)] if len(sources) > 1 else []
    studies = [
        _assemble(source, files._replace(readings=readings), answers, compared, [*on_selection])
        for source, files, readings, answers in zip(
            sources, all_files, all_readings, all_answers, strict=True
        )
    ]
    for study in studies if is_strict else ():
        study.answers.check_answered()
    return studies


def _warn_of_unused_options(source: StudySource, studies: Sequence[Readings]) -> None:
    files = [reading for readings in studies for reading in readings.values()]
    if not any(part.has_modifiers for file in files for part in file.observations):
        warn_of_unused("since no file has modifiers", modifiers=source.selection.splits_modifiers)
    if not source.dataset and not any(file.without_rate for file in files):
        reason = "since no export of Label Studio lacks a frame rate"
        warn_of_unused(reason, frame_rate=source.frame_rate)


def _read_source(source: StudySource, answers: StudyFile) -> StudyFiles:
    path, is_training = source.path, bool(source.dataset)
    if source.annotations:
        return StudyFiles({path: source.annotations})
    find_video = _make_matcher(source, {}).find
    open_file = partial(EventFile, frame_rate=source.frame_rate, find_video=find_video)
    if not path.is_dir():
        if path.suffix.lower() in VIDEOS.extensions:
            raise ConfigError(
                f"{path}: expected a file with events, found a video. `motion find` writes its "
                "events"
            )
        if path.is_file():
            return StudyFiles({path: read_file(open_file(path))})
    variables = source.variables and source.variables.resolve()
    paths = [file for file in list_files(path) if not variables or file.resolve() != variables]
    files = read_files(paths, path, open_file, answers, is_training)
    # Without annotations or answers, a dataset's folder may be one of clips.
    if (
        path.is_dir()
        and not source.is_alone
        and (files.readings or answers.paths or not is_training)
    ):
        matches = _match(_make_matcher(source, files.readings), files, source, answers).paths
        # A review that was added for training doesn't bring other annotations of its videos.
        reviews = {
            file for file, one in files.readings.items() if any(p.review for p in one.observations)
        }
        videos = [video for (file, _), video in matches.items() if file not in reviews]
        readings, outside = read_outside(
            path, videos, open_file, answers, is_training, source.other_side
        )
        files = files._replace(readings={**files.readings, **readings}, outside=outside)
    if files.readings or is_training:
        return files
    if files.invalid:
        raise DatasetError(files.invalid[0])
    if any(question.text == ABOVE for question in answers.questions):
        answers.check_answered()
    return read_predictions(path, files.unread, open_file)


def _match(
    matcher: VideoMatcher, files: StudyFiles, source: StudySource, answers: StudyFile
) -> Matches:
    """Find the recordings near the given path, or else anywhere in the study."""
    outside = {file for file, _ in files.outside}
    inside = {file: reading for file, reading in files.readings.items() if file not in outside}
    matches = matcher.match(inside)
    if (
        not source.dataset
        and matches.list_unmatched(inside)
        and not is_below(answers.folder, source.path)
    ):
        with suppress(DatasetError):  # A name that fits several videos stays unmatched.
            in_study = VideoMatcher(answers.folder).match(inside).paths if answers.paths else {}
            matches.paths = in_study | matches.paths
    matches.paths |= files.outside
    return matches


def _assemble(
    source: StudySource,
    files: StudyFiles,
    answers: StudyFile,
    compared: Sequence[Observations],
    assumptions: list[Assumption],
) -> Study:
    readings = add_decisions(files.readings)
    matcher = _make_matcher(source, readings)
    for steps in STUDY_STEPS:
        readings = steps.choose_videos(readings, matcher.list_files_with_video, assumptions)
    matches = _match(matcher, files._replace(readings=readings), source, answers)
    namesakes = {*find_namesakes(matches.paths, answers)}
    matches.paths = {key: path for key, path in matches.paths.items() if key not in namesakes}
    recut = {*find_recut(matches.paths, answers)}
    for file, reading in readings.items():
        if reading.without_rate and not source.frame_rate:
            videos = {matches.paths.get((file, name)) for name in reading.without_rate}
            check_default_rate(file, sorted(filter(None, videos)), source.dataset)
    outside = {file for file, _ in files.outside}
    inside = {file: reading for file, reading in readings.items() if file not in outside}
    missing, unread = matches.list_unmatched(inside), {**files.unread}
    if source.dataset:
        unread |= {file: UNNAMED for file in missing if missing[file] == {recording_name(file)}}
    assumptions += [*_report_files(readings, unread), *matches.assumptions]
    assumptions += [*report_changed_recordings(matches.paths), *_report_emptied(readings, matches)]

    paths = {path.as_posix(): path for path in matches.paths.values()}
    observations = _place_in_recordings(
        readings, matches, () if source.dataset else inside, source, answers
    )
    observations = [part for part in observations if (part.file, part.video) not in recut]
    observations = drop_searches_with_review(observations)
    # A comparison needs no sidecar, since it lists the recordings that one side lacks.
    _check_sidecars([] if compared else observations, answers, bool(source.dataset))
    contradicted = find_contradicted(observations, answers, not source.dataset)
    observations = [part for part in observations if part.video not in contradicted]
    if source.dataset:
        observations = [*_drop_unreviewed(observations, assumptions)]
    for steps in STUDY_STEPS:
        observations = steps.name_alike(observations, compared, assumptions)
    observations = _select(
        _drop_doubtful(observations, paths, source, answers, assumptions), source, answers
    )
    observations = [*unify_names(observations, source.selection.splits_modifiers, assumptions)]
    is_budget = not (source.dataset or compared)
    if not source.dataset and source.path.is_file():
        ask_if_replaced(source.path, observations, answers, source.other_side)
    unnamed = {*map(Path, contradicted)}
    if not compared or _owns_answers(source, answers, compared):
        unnamed |= _list_unnamed(source, observations, matches, readings, answers)
    paths |= {path.as_posix(): path for path in unnamed}
    # A file may be empty only in the selected tiers.
    asks_about_templates = is_budget or (
        (source.is_fully_marked or not source.dataset) and not source.selection.tiers
    )

    def is_selected(part: Observation) -> bool:
        return part.file in inside and not is_below(part.video, source.path)

    completed = add_unannotated(
        observations, unnamed, answers, is_budget, asks_about_templates, is_selected, assumptions
    )
    recordings = combine_files([*completed], paths, answers, is_selected, assumptions)
    assumptions += complete_classes(recordings.values(), answers, is_budget)
    skipped = {video: RECUT for _, video in sorted(recut) if video not in recordings}
    skipped |= _list_skipped(inside, recordings)
    return Study(
        recordings, assumptions, skipped, missing, unread, files.invalid, matches.index, answers
    )


def _owns_answers(
    source: StudySource, answers: StudyFile, compared: Sequence[Observations]
) -> bool:
    """Return whether `no_events` is about this side of a comparison, not a second observer."""
    has_model = any(part.is_predicted for part in chain(*compared))
    is_elsewhere = source.other_side and not is_below(source.other_side, answers.folder)
    return bool(answers.paths and (has_model or is_elsewhere))


def _drop_doubtful(
    observations: Observations,
    paths: Mapping[str, Path],
    source: StudySource,
    answers: StudyFile,
    assumptions: list[Assumption],
) -> Observations:
    """Ask about tables that may have other data, or be of another video. Training omits them."""
    doubts = {
        "may list zones or stimuli: it shares no class with the others": find_lookalikes(
            observations
        ),
        "fits only a video in another folder": find_misplaced(observations, paths),
    }
    for doubt, files in doubts.items():
        for file in sorted(files):
            if ask_about_file(file, f"Each of these {doubt}.", answers, not source.dataset) != READ:
                observations = [part for part in observations if part.file != file]
                text = f"not read, since it {doubt}. To read it, say so in {answers.path}"
                assumptions.append(Assumption("file", text, str(file)))
    return observations


def _list_unnamed(
    source: StudySource,
    observations: Observations,
    matches: Matches,
    readings: Readings,
    answers: StudyFile,
) -> set[Path]:
    """Return the recordings that no file names, in the given folder or beside annotated ones."""
    annotated = {
        Path(part.video) for part in observations if not part.is_detected or _lacks_sidecar(part)
    }
    is_of_one_video = source.annotations or any("*" in part.series for part in observations)
    if not annotated or (is_of_one_video and not (source.path.is_dir() or source.dataset)):
        return set()
    named, videos = [*matches.paths.values()], [*map(Path, source.videos)]
    if source.dataset or all(map(is_track_file, annotated)):
        videos += (matches.index.root / path for path in matches.index.paths)
    else:
        folders = {path.parent for path in annotated.intersection(named)}
        videos += (video for folder in folders for video in list_videos(folder, False))
        videos += list_videos(source.path, True) if source.path.is_dir() else ()
    names = [name for reading in readings.values() for name in reading.skipped]
    names += (name for part in observations for name, _ in part.chapter.playlist)
    names += (name for part in observations for name in part.other_cameras)
    if drop_named(videos, named) and source.path.is_file() and not source.dataset:
        # Another file may annotate the other videos of the folder.
        folder = source.path.parent
        siblings = read_files(
            filter(Path.is_file, folder.iterdir()), folder, EventFile, answers, True
        )
        names += (
            part.video for part in _list_observations(siblings.readings) if not part.is_detected
        )
    unnamed = [path.as_posix() for path in drop_named(videos, named)]
    names = [*{*names} - {name for _, name in matches.paths}]
    return {*map(Path, {*unnamed} - {video for _, video in matching_names(names, unnamed)})}


def _make_matcher(source: StudySource, readings: Readings) -> VideoMatcher:
    """Match videos in the dataset, or else in the annotations' folder or JABS/SimBA project."""
    if source.dataset:
        return VideoMatcher(source.dataset, is_confined=True)
    root = source.path if source.path.is_dir() else source.path.parent
    projects = {reading.project for reading in readings.values()}
    project = projects.pop() if len(projects) == 1 else None
    if project and project.resolve() in root.resolve().parents:
        root = project.resolve() if root.is_absolute() else project
    return VideoMatcher(root, source.videos)


def _list_observations(readings: Readings) -> list[Observation]:
    return [*chain(*(reading.observations for reading in readings.values()))]


def _place_in_recordings(
    readings: Readings,
    matches: Matches,
    keeping_missing: Container[Path],
    source: StudySource,
    answers: StudyFile,
) -> Observations:
    """Set each observation's `video` to its matched recording, and say which source it is."""
    # A table may spell one video's name in several ways.
    spellings, counts = defaultdict(list), Counter(v.parent for v in {*matches.paths.values()})
    for file in sorted(readings):
        is_of_one_video = len(readings[file].videos) == 1
        for part in _attach_search(readings[file]):
            path = matches.paths.get((file, part.video))
            if path or file in keeping_missing:
                video = path.as_posix() if path else part.video.replace("\\", "/")
                # A video may have a folder of its own, as in cage1/top.mp4 and cage1/groom.csv.
                folder = Path(video).parent
                names = [
                    Path(video).stem,
                    Path(part.video).stem,
                    folder.name * (counts[folder] == 1),
                ]
                series = name_series(answers.name(file), names * is_of_one_video)
                key = file, video, part.name, part.scheme, *part.intervals
                spellings[key].append(part._replace(video=video, file=file, series=series))
    joined = (_join(parts).clipped([ALWAYS]) for parts in spellings.values())
    splits_modifiers = source.selection.splits_modifiers
    return [part._replace(digest=digest_source(part, splits_modifiers)) for part in joined]


def _attach_search(reading: Annotations) -> Iterator[Observation]:
    """Attach the metadata of `motion find` to the model's observations, but not to people's."""
    digests = {*reading.search.event_digests} if reading.search else set()
    has_predicted = any(observation.is_predicted for observation in reading.observations)
    absent = (
        find_absent_time(reading.search.absences, reading.observations) if reading.search else {}
    )
    lost = reading.search.untimed_absences if reading.search else ()
    untimed = find_untimed_absences(lost, reading.videos) if lost else set()
    for observation in reading.observations:
        if reading.search and (observation.is_predicted or not has_predicted):
            is_unedited = digest_events(observation.video, observation.events) in digests
            observation = observation._replace(
                search=reading.search,
                is_unedited=is_unedited,
                absent=absent.get(observation.video, {}),
                has_untimed_absence=observation.video in untimed,
            )
            if is_unedited and not observation.review:
                observation = observation.without_behaviours(observation.scheme.added)
        yield observation


def _drop_unreviewed(
    observations: Observations, assumptions: list[Assumption]
) -> Iterator[Observation]:
    """Keep a model's own errors out of its training data."""
    for observation in observations:
        if observation.review and observation.review.intervals:
            yield keep_reviewed(observation, observation.review)
        elif observation.review or observation.is_unedited:
            command = command_line(["motion", "label", observation.file])
            remedy = (
                f"Review them: {command}" if observation.file.suffix == ".csv" else "Correct them"
            )
            text = f"the unmarked detections in {observation.file} are not trained on. {remedy}"
            assumptions.append(Assumption("file", text, observation.video))
        else:
            yield observation


def _lacks_sidecar(part: Observation) -> bool:
    is_bare = part.is_predicted and not (part.search or part.scheme.is_closed)
    return is_bare and not observed_path(part.file).exists()


def _check_sidecars(observations: Observations, answers: StudyFile, is_training: bool) -> None:
    """Stop at detections without the sidecar that says what was searched, and what was edited."""
    for part in filter(_lacks_sidecar, observations):
        problem = (
            f"{part.file}: expected annotations, found detections of `motion find` without their "
            f"sidecar {observed_path(part.file).name}. Restore that. If a person has checked all "
            "events, delete or rename the column probability"
        )
        if not is_training:
            text = f"{problem}. Or read it without the animals and classes that have no events:"
            ask_about_file(part.file, text, answers, choices=(READ,))
        elif not part.review:
            raise DatasetError(problem)


def _join(parts: Observations) -> Observation:
    """Join an observation's parts. A repeated bout counts once; point events may share a time."""
    events, counts = [], Counter[Event]()
    for part in parts:
        for event in part.events:
            counts[event] += 1
            if event.start == event.end or counts[event] <= part.bout_counts.get(event, 1):
                events.append(event)
    subjects = [subject for part in parts for subject in part.subjects]
    if subjects:  # A subject with events was observed, even if it is not listed.
        subjects += sorted(set().union(*(part.coded_subjects for part in parts)))
    return parts[-1]._replace(
        events=events,
        marks=[mark for part in parts for mark in part.marks],
        subjects=tuple(dict.fromkeys(subjects)),
        group=next((part.group for part in reversed(parts) if part.group), ""),
        replaces=dict(chain(*(part.replaces.items() for part in parts))),
        variables=dict(chain(*(part.variables.items() for part in parts))),
    )


def _select(observations: Observations, source: StudySource, answers: StudyFile) -> Observations:
    names, selected_names = sorted({observation.name for observation in observations} - {""}), set()
    for pattern in source.selection.observations:
        # Brackets are common in names, so they are taken literally.
        fitting = [name for name in names if fnmatchcase(name, pattern.replace("[", "[[]"))]
        if not fitting:
            raise ConfigError(
                f"{source.path}: expected an observation {pattern}, found "
                f"{listed(names) or 'no names'}{did_you_mean(pattern, names)}"
            )
        selected_names.update(fitting)
    if not selected_names:
        return observations

    def is_corrected_copy(table: Observation) -> bool:
        replaced = [
            part
            for part in observations
            if part.name and part.digest in table.replaces.values() and part.video == table.video
        ]
        selected = [part for part in replaced if part.name in selected_names]
        return bool(selected) and all(
            any(part is other or is_chosen(part, other, answers) for part in selected)
            for other in replaced
        )

    return [part for part in observations if part.name in selected_names or is_corrected_copy(part)]


def _report_files(readings: Readings, unread: Mapping[Path, Unread]) -> Iterator[Assumption]:
    for file, reason in unread.items():
        yield reason.report(file)
    for file, reading in readings.items():
        for remark in reading.remarks:
            text = remark.removeprefix(f"{file}: ")
            yield Assumption("file", text, "" if text == remark else str(file))


def _report_emptied(readings: Readings, matches: Matches) -> Iterator[Assumption]:
    for file, reading in readings.items():
        text = (
            f"all its events were removed from {file}, which counts as observed with no events. To "
            f"exclude it from a budget, name the other recordings in {option('recordings')}"
        )
        for video in reading.emptied:
            yield Assumption(
                "video", text, matches.paths.get((file, video), Path(video)).as_posix()
            )


def _list_skipped(readings: Readings, recordings: Mapping[str, StudyRecording]) -> Skipped:
    """Return the recordings that files list as skipped, except those that another file covers."""
    skipped = dict(chain(*(reading.skipped.items() for reading in readings.values())))
    names = chain(recordings, *(reading.videos for reading in readings.values()))
    covered = {*map(realpath, names)}
    return {name: reason for name, reason in skipped.items() if realpath(name) not in covered}

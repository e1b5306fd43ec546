"""Find the files and videos of a study, beyond the path that a command was given."""

import os
from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import cache
from itertools import takewhile
from os.path import isdir, isfile
from pathlib import Path, PurePosixPath

from pipelines.io.errors import RECORDING_ERRORS, PipelineError
from pipelines.io.system import absolute
from pipelines.labs.annotations.assumptions import Assumption
from pipelines.labs.annotations.event_files import FORMATS
from pipelines.labs.annotations.intervals import ALWAYS
from pipelines.labs.annotations.observation import Observation, Readings
from pipelines.labs.annotations.observed_file import (
    digest_recording,
    read_digests,
    read_intact_sidecar,
)
from pipelines.labs.annotations.sheets import EventFile, ending_of
from pipelines.labs.annotations.study_steps import Observations
from pipelines.labs.annotations.timed_events import NOTHING, Event
from pipelines.labs.studies.annotation_files import (
    READ,
    USUAL_TABLE,
    ask_about_file,
    list_files,
    read_files,
)
from pipelines.labs.studies.sources import list_class_keys
from pipelines.labs.studies.study_file import STUDY_FILE, Question, StudyFile
from pipelines.labs.studies.study_videos import Mention, RecordingIndex, VideoMatcher, locate
from pipelines.labs.tracks.recording_times import recording_length
from pipelines.labs.tracks.track_files import without_track_files
from pipelines.video.video_files import find_video_files, plain_path
from pipelines.video.video_names import are_in_sibling_folders

NO_EVENTS, NOT_ANNOTATED = "no_events", "not_annotated"
SKIP = "skip"
CONVERSION_SECONDS = 0.5  # Converting a video may change its length by this much.
RECUT = "it has another length than when it was searched; search it again"
ABOVE = "These files outside the study's folder name its videos. Are they part of the study?"


def is_below(path: Path | str, folder: Path) -> bool:
    return Path(absolute(path)).is_relative_to(absolute(folder))


def list_outside_files(folder: Path, answers: StudyFile) -> list[Path]:
    """Return the study's files outside `folder`, those directly above it, and an outer study's."""
    is_part = absolute(folder) != absolute(answers.folder)
    in_study = list_files(answers.folder) if is_part else []
    nearby = [*(file for file in in_study if not is_below(file, folder)), *_list_above(answers)]
    outer = _find_outer_study(answers)
    in_outer = [f for f in list_files(outer) if not is_below(f, answers.folder)] if outer else []
    return [*{absolute(file): file for file in (*in_outer, *nearby)}.values()]


def _find_outer_study(answers: StudyFile) -> Path | None:
    outer = StudyFile(Path(os.path.normpath(answers.folder / "..")))
    return outer.folder if outer.paths else None


def _list_above(answers: StudyFile) -> list[Path]:
    endings = {ending for file_format in FORMATS for ending in file_format.endings}
    with suppress(PermissionError):
        files = Path(os.path.normpath(answers.folder / "..")).iterdir()
        return without_track_files(
            sorted(f for f in files if ending_of(f) in endings and f.is_file())
        )
    return []


def read_outside(
    folder: Path,
    videos: Iterable[Path],
    open_file: Callable[[Path], EventFile],
    answers: StudyFile,
    is_training: bool,
    excluded: Path | None = None,
) -> tuple[Readings, dict[Mention, Path]]:
    """Read the files outside `folder` that name a video in it, or one of `videos`."""
    readings, paths = {}, {}
    spellings, matcher = {locate(video): video for video in videos}, VideoMatcher(answers.folder)
    outer_matcher = VideoMatcher(_find_outer_study(answers) or answers.folder)
    list_link_targets = cache(lambda: {file.resolve() for file in list_files(answers.folder)})
    for file in list_outside_files(folder, answers):
        if excluded and is_below(file, excluded):
            continue
        is_above = not is_below(file, answers.folder)
        matches = {}
        with suppress(*[PipelineError] * is_above):  # Any file may be in the folder above.
            reading = read_files(
                [file], folder, open_file, answers, is_training or is_above
            ).readings
            # A sibling folder may have videos of the same names.
            is_near = not is_above or is_below(answers.folder, file.parent)
            matches = (matcher if is_near else outer_matcher).match(reading).paths
        for mention, video in matches.items():
            if locate(video).is_relative_to(folder.resolve()):
                inner = locate(video).relative_to(folder.resolve())
                spellings.setdefault(locate(video), folder / inner)
            if locate(video) not in spellings:
                continue
            is_detected = any(part.is_detected for part in reading[file].observations)
            if is_above and (is_detected or file.resolve() in list_link_targets()):
                continue
            if not is_above or ask_about_file(file, ABOVE, answers) == READ:
                readings[file], paths[mention] = reading[file], spellings[locate(video)]
    return readings, paths


def find_tables_above(folder: Path) -> list[Question]:
    """Return the open questions about annotations of a folder's videos in the folder above."""
    answers = StudyFile(folder)
    read_outside(folder, (), EventFile, answers, is_training=True)
    return [question for question in answers.questions if question.text == ABOVE]


def find_namesakes(paths: Mapping[Mention, Path], answers: StudyFile) -> Iterator[Mention]:
    """Yield drug/a.mp4 if it was matched to control/a.mp4, but the user says it is another video.

    A renamed folder looks the same. A search's digest tells them apart; without one, ask only if
    both folders are on disk or in the annotations.
    """
    recorded_digests = cache(read_digests)
    folders = {mention: PurePosixPath(plain_path(mention[1])).parent for mention in paths}
    literal = defaultdict[Path, dict[PurePosixPath, str]](dict)
    videos_by_file = defaultdict[Path, set[Path]](set)
    for mention, video in paths.items():
        videos_by_file[mention[0]].add(video)
        if folders[mention].name.casefold() == video.parent.name.casefold():
            literal[video.parent][folders[mention]] = mention[1]
    text = "These videos are missing, but another folder has one of the same name. Is it the same?"
    for (file, name), video in paths.items():
        if isfile(file.parent / plain_path(name)):  # noqa: PTH113 - may be too long
            continue
        folder, names = folders[file, name], literal[video.parent]
        # In drug/events.csv, a.mp4 is in drug, if control/events.csv is about other videos.
        of_twin = videos_by_file.get(video.parent / file.name, {video})
        if not folder.name and video not in of_twin and file.name != USUAL_TABLE:
            folder = PurePosixPath(file.parent.name)
        if folder in names or folder.name in ("", "..") or not video.parent.name:
            continue
        if (digest := recorded_digests(file).get(name)) and digest == digest_recording(video):
            continue
        sibling = video.parent.parent / folder.name
        is_on_disk = isdir(sibling) and not sibling.samefile(video.parent)  # noqa: PTH112
        is_named = any(are_in_sibling_folders(name, other) for other in names.values())
        # A converted video has another digest too, but usually also another extension.
        is_doubtful = is_on_disk or is_named or (digest and Path(name).name == video.name)
        question = Question("unusable_videos", answers.name(name), text, ("same_video", SKIP))
        if is_doubtful and answers.ask(question._replace(facts=(digest_recording(video),))) == SKIP:
            yield file, name


def find_recut(paths: Mapping[Mention, Path], answers: StudyFile) -> Iterator[Mention]:
    """Yield each file with the path of a video that was cut after its search, and is skipped."""
    text = (
        "These videos have another length than when they were searched, which may shift all "
        "events. Is each the same video from its start? If not, skip it, and search it again"
    )
    sidecars = cache(read_intact_sidecar)
    for (file, name), video in paths.items():
        searched = (sidecar := sidecars(file)) and sidecar.recordings.get(name)
        if not (searched and searched.digest):
            continue
        if (digest := digest_recording(video)) == searched.digest:
            continue
        with suppress(*RECORDING_ERRORS):  # A damaged video has a question of its own.
            is_recut = abs(recording_length(video)[0] - searched.seconds) > CONVERSION_SECONDS
            question = Question("unusable_videos", answers.name(name), text, ("same_video", SKIP))
            if is_recut and answers.ask(question._replace(facts=(digest,))) == SKIP:
                yield file, video.as_posix()


def ask_if_replaced(
    file: Path, observations: Observations, answers: StudyFile, other_side: Path | None
) -> None:
    """Ask before one file is read without the corrections that were made in the editor."""
    if other_side:  # A model is validated by its own detections.
        observations = [part for part in observations if not part.is_detected]
    folders = {file.parent, answers.folder, *(Path(part.video).parent for part in observations)}
    for table in filter(isfile, sorted(folder / USUAL_TABLE for folder in folders)):
        content = b"" if other_side and is_below(table, other_side) else table.read_bytes()
        if any(part.digest.encode() in content for part in observations):
            text = (
                f"{table} has corrections of this file. Give the study's folder, or read it alone:"
            )
            ask_about_file(file, text, answers, choices=(READ,))


def make_video_question(video: Path | str, answers: StudyFile) -> Question:
    text = "These videos have no annotations. Did they show no events, or were they not annotated?"
    choices = NO_EVENTS, NOT_ANNOTATED
    key, item = "videos_without_annotations", answers.name(video)
    return Question(key, item, text, choices, str(video), lasting=NOT_ANNOTATED)


def find_contradicted(observations: Observations, answers: StudyFile, is_needed: bool) -> set[str]:
    """Return the videos that have only a model's detections, but where `no_events` still counts."""
    annotated = {part.video for part in observations if part.review or not part.is_unedited}
    if all(part.is_detected for part in observations):
        return set()
    videos = set()
    for part in (part for part in observations if part.video not in annotated):
        if answers.get(*make_video_question(part.video, answers)[:2]) == NO_EVENTS:
            text = "A model has searched videos that you said have no events. Which counts?"
            names = part.series, STUDY_FILE
            question = Question("several_sources", " + ".join(names), text, names, part.video)
            if not is_needed or answers.ask(question._replace(facts=(part.digest,))) == STUDY_FILE:
                videos.add(part.video)
    return videos


def add_unannotated(
    observations: Observations,
    videos: Collection[Path],
    answers: StudyFile,
    is_needed: bool,
    asks_about_templates: bool,
    is_selected: Callable[[Observation], bool],
    assumptions: list[Assumption],
) -> Iterator[Observation]:
    """Ask about `videos`, which no file names, and about ELAN templates that nobody filled in."""
    coded = {part.video for part in observations if part.events or not _may_be_template(part)}
    blank = {part.video for part in observations} - coded
    left_out, annotated = set(), [part for part in observations if not part.is_detected]
    # The answer gives zeros to all classes. One observer's files alone get none from another's.
    facts = *list_class_keys(annotated), *{part.series for part in annotated if is_selected(part)}
    context = (*{part.series for part in annotated},)
    for video in sorted({*blank, *(path.as_posix() for path in videos)}):
        is_asked = asks_about_templates if video in blank else is_needed
        question = make_video_question(video, answers)._replace(facts=facts, context=context)
        answer = answers.ask(question, is_asked)
        if answer == NO_EVENTS:
            file = answers.paths[-1]
            yield Observation(video, [Event(*ALWAYS, NOTHING)], file=file, series=file.name)
        elif answer:
            left_out.add(video)
            text = f"not annotated, says {answers.path}. If it has no events, mark it whole"
            assumptions += [Assumption("video", text, video)] if is_needed else []
    yield from (part for part in observations if part.video not in left_out)


def _may_be_template(observation: Observation) -> bool:
    is_ours = observation.is_detected or observation.scheme.is_closed
    return observation.file.suffix.lower() == ".eaf" and not is_ours


def list_videos(folder: Path, is_recursive: bool) -> Iterator[Path]:
    files = takewhile(lambda file: is_recursive or "/" not in file.path, find_video_files(folder))
    index = RecordingIndex(folder, [file.path for file in files if file.is_usable])
    return (folder / path for path in index.paths)


def drop_named(videos: Iterable[Path], names: Sequence[Path]) -> set[Path]:
    """Return one path for each of `videos` that is none of `names`, even in another format."""
    named = {locate(path).with_suffix("") for path in names if path.name}
    by_place = {locate(video): video for video in videos}
    return {video for place, video in by_place.items() if place.with_suffix("") not in named}

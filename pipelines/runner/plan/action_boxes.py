"""The inputs of action detection, checked before any job: movies and a detector's boxes."""

import logging
from contextlib import closing, suppress
from functools import cache
from pathlib import Path

from pipelines.io.errors import DatasetError, UnreadableVideoError, listed
from pipelines.io.file_identity import file_state
from pipelines.io.progress import reported
from pipelines.runner.datasets import catalog
from pipelines.runner.plan.datasets import blaming
from pipelines.runner.plan.plan import Plan
from pipelines.runner.plan.video import frames_for
from pipelines.settings.datasets import AvaOptions
from pipelines.settings.evaluation import ANNOTATED
from pipelines.video.datasets import ava
from pipelines.video.datasets.listing_cache import Digests, read_cache, write_cache
from pipelines.video.frame_folders import frame_rate, frames_in

log = logging.getLogger(__name__)

# The seconds of an AVA movie that PySlowFast and mmaction2 use. AVA annotates 902 to 1798.
EXCERPT = (900, 1801)
LAST_KEY_FRAME = 1798
# Accepted durations of a trimmed movie: 900 or 901 s, give or take a few frames.
FILE_SECONDS = ((899.7, 900.3), (900.7, 901.3))
# Accepted durations of a folder of frames. They are stricter, to refuse the 900.1 or 900.9 s that
# result from confusing 29.97 and 30 fps.
FOLDER_SECONDS = ((899.925, 900.075), (900.925, 901.3))


def movie_frames(plan: Plan, target: str) -> str:
    """Return the hash of the frames for action detection, which omit AVA's unannotated minutes."""
    dataset, preset = plan.dataset(target), plan.preset(target)
    whole = frames_for(plan, preset, "evaluation.clips")
    if not _has_official_times(plan, dataset):
        return whole
    _check_cuts(plan, dataset)
    return frames_for(plan, preset, "evaluation.clips", excerpt=EXCERPT)


@cache
def detected_test_boxes(plan: Plan, dataset: str, name: str, min_score: float) -> str:
    """Return the path of a valid file of `evaluation.detection.boxes`."""
    root, options = Path(plan.root(dataset)), _options(plan, dataset)
    path = Path(name) if Path(name).is_file() else ava.find_detections(root, options, name)
    with blaming("evaluation.detection.boxes"):
        if not path.is_file():
            raise DatasetError(
                f"expected `{ANNOTATED}` or a CSV file of {ava.DETECTED}, found no {name} in the "
                f"working folder or beside the annotations in {root}"
            )
        if not plan.datasets.adapter(dataset).is_generated:
            boxes = ava.list_test_boxes(root, options, path, min_score)
            _check_movies_have_boxes(plan, dataset, path, {box.video_id for box in boxes})
    return path.as_posix()


def _check_movies_have_boxes(plan: Plan, dataset: str, path: Path, movies: set[str]) -> None:
    tested = (v for v in plan.datasets.videos(dataset).videos if "test" in v.roles.values())
    lacking = [video.path for video in tested if video.video_id.partition("/")[2] not in movies]
    problem = f"{path} has no box in {listed(lacking, 3)}, so all actions there count as missed"
    # Every official AVA movie shows people, so a movie without boxes is an error.
    if lacking and _has_official_times(plan, dataset):
        raise DatasetError(f"{problem}. Complete the file, or lower min_box_score")
    if lacking and plan.datasets.is_main_process:
        log.warning(f"{problem}. Check that the file is complete.")


@cache
def warn_of_annotated_boxes(plan: Plan, dataset: str) -> None:
    if plan.datasets.is_main_process:
        log.warning(
            f"Dataset {dataset} is tested on its annotated boxes, which is easier than the "
            "paper's task. Name a person detector's boxes in evaluation.detection.boxes; see AVA "
            "in docs/datasets.md."
        )


def _options(plan: Plan, dataset: str) -> AvaOptions:
    _, options = catalog.options_of(dataset, plan.settings.datasets[dataset])
    assert isinstance(options, AvaOptions)
    return options


@cache
def _last_timestamps(plan: Plan, dataset: str) -> dict[str, float]:
    key = plan.datasets.box_digest(dataset)
    last = read_cache(dataset, "timestamps", key, dict[str, float])
    if last is None:
        last = ava.last_timestamps(Path(plan.root(dataset)), _options(plan, dataset))
        write_cache(dataset, "timestamps", key, last)
    return last


def _has_official_times(plan: Plan, dataset: str) -> bool:
    """Return whether all annotations are within `EXCERPT`, as in the official AVA dataset."""
    start, end = EXCERPT
    if plan.datasets.adapter(dataset).is_generated or _options(plan, dataset).first_second != start:
        return False
    return all(second < end for second in _last_timestamps(plan, dataset).values())


@cache
def _check_cuts(plan: Plan, dataset: str) -> None:
    """Refuse AVA movies that are neither whole nor trimmed exactly to the annotated interval.

    Their boxes would be matched to the wrong frames.
    """
    if not plan.datasets.is_main_process:
        return
    root, durations, wrong_lengths = plan.root(dataset), Digests(dataset, "seconds"), []
    videos = plan.datasets.videos(dataset).videos
    for video in reported(videos, f"Dataset {dataset}: checking cuts"):
        with suppress(OSError, UnreadableVideoError):  # `probe_videos` reports these.
            path = Path(root, video.path)
            state = file_state(path.stat()) + (f" {frame_rate(path)}" if path.is_dir() else "")
            seconds = float(durations.get(root, video.path, state, _read_seconds))
            last = _last_timestamps(plan, dataset)[video.video_id.partition("/")[2]]
            if seconds < last and not _is_cut(path, seconds) and not _ends_early(seconds, last):
                remark = f"{seconds:.1f} s{_fitting_rate(path, seconds)}"
                wrong_lengths.append(f"{video.path} ({remark})")
    durations.save()
    if wrong_lengths:
        raise DatasetError(
            f"Dataset {dataset}: expected whole movies or cuts of 901 s, found "
            f"{listed(wrong_lengths, 3)}. Use the whole movies, or cut them with `ffmpeg -ss 900 "
            "-t 901 -i MOVIE CUT`, without `-c copy`. For a folder of frames, write its true rate "
            "into its fps.txt."
        )


def _is_cut(path: Path, seconds: float) -> bool:
    ranges = FOLDER_SECONDS if path.is_dir() else FILE_SECONDS
    return any(least <= seconds <= most for least, most in ranges)


def _ends_early(seconds: float, last_timestamp: float) -> bool:
    """Return whether a trimmed movie is short only because the whole movie ends early.

    The evidence is that its last annotated box, at `last_timestamp`, is close to its end.
    """
    start, end = EXCERPT
    after_last_box = start + seconds - last_timestamp
    return last_timestamp < LAST_KEY_FRAME and 0 <= after_last_box <= end - LAST_KEY_FRAME


def _fitting_rate(path: Path, seconds: float) -> str:
    if not path.is_dir():
        return ""
    return f", or 901 s at {seconds * frame_rate(path) / 901:.6g} fps"


def _read_seconds(path: Path) -> str:
    """Return a movie's duration: from its header if that is plausible, else from its packets."""
    from pipelines.video.container import VideoContainer

    if path.is_dir():
        return str(len(frames_in(path)) / frame_rate(path))
    with closing(VideoContainer(path)) as movie:
        seconds = movie.declared_seconds
        is_expected = seconds >= EXCERPT[1] or _is_cut(path, seconds)
        return str(seconds if is_expected else movie.index.seconds)

"""`pipelines.find_events` and `motion find`."""

import logging
from collections.abc import Iterable, Iterator, Sequence
from contextlib import nullcontext
from functools import partial
from os.path import realpath
from pathlib import Path
from typing import Any

import pandas as pd

from pipelines.features.encoders.encoder import Encoder, usable
from pipelines.io.errors import ConfigError, DatasetError, listed, option, warn_of_unused
from pipelines.io.file_identity import file_key
from pipelines.io.written_files import check_replaceable, origin_of, write_files
from pipelines.labs.annotations.bouts import NO_CRITERION
from pipelines.labs.annotations.observed_file import SIGNATURE, observed_path, read_intact_sidecar
from pipelines.labs.annotations.timed_events import BACKGROUND, NOTHING
from pipelines.labs.api.arguments import (
    Paths,
    check_number,
    checked_paths,
    listed_videos,
    make_criterion,
    output_path,
)
from pipelines.labs.api.budgets import budget_beside, check_budget_files
from pipelines.labs.api.event_frames import events_frame, make_variable_file
from pipelines.labs.events.decoding import DetectedEvent
from pipelines.labs.events.detections import Detections, Searched
from pipelines.labs.events.event_exports import (
    ENDINGS,
    check_free,
    event_files,
    event_paths,
    is_same_search,
    origins_of,
)
from pipelines.labs.events.find_events import (
    REJECTED,
    Searcher,
    WindowClassifier,
    collect_events,
    search_all,
)
from pipelines.labs.features.step_supply import results_of
from pipelines.labs.inference.event_member import Events
from pipelines.labs.inference.model import Model
from pipelines.labs.inference.model_folder import read_model
from pipelines.labs.inference.paths import no_classes
from pipelines.labs.inference.search_recording import describe_search
from pipelines.labs.observations.independence import (
    SUBJECT,
    ask_for_units,
    check_column,
    list_columns,
)
from pipelines.labs.observations.labelled_video import check_labelled_video, write_labelled_video
from pipelines.labs.observations.time_budget import budget_bytes
from pipelines.labs.observations.variables import VariableTable, list_video_cells
from pipelines.labs.studies.study_file import StudyFile
from pipelines.labs.tracks.track_files import find_track_files
from pipelines.labs.web_pages.build_new_recordings_page import detections_report
from pipelines.settings.values import BIN_SECONDS, MIN_BIN_SECONDS
from pipelines.video.unfinished import Unfinished

# For detection with a clip classifier: the window step, and the minimum probability of an event.
PART_SECONDS, MIN_PROBABILITY = 0.5, 0.7

log = logging.getLogger(__name__)


def find_events(
    model: Encoder[Any] | str | Path,
    videos: Paths,
    out: str | Path | None = None,
    *,
    sensitivity: float = 1.0,
    bin_seconds: float = BIN_SECONDS,
    verbose: bool = False,
    min_gap: float = 0.0,
    min_bout: float = 0.0,
    variables: pd.DataFrame | str | Path | None = None,
    independent: str = "",
    exhaustive: bool = False,
) -> pd.DataFrame:
    """Detect events in recordings, as `motion find` does.

    Args:
        model: A model folder, or a loaded model.
        videos: A recording or a folder of them, or several of either. For a model that was trained
            without videos, a recording may be a track file.
        out: File to write the events to: .csv, .boris, .eaf or .json. The time budget and its
            report are written beside it, and an interrupted search resumes. Or an .mp4 file, for
            a labelled video of one recording.
        sensitivity: Above 1 for fewer false negatives, below 1 for fewer false positives.
        bin_seconds: Bin length of the time budget beside `out`.
        verbose: Whether to print each recording's events when it is finished.
        min_gap: Join the events of a behaviour across gaps below this many seconds.
        min_bout: Then drop bouts below this many seconds.
        variables: A table of variables for the time budget beside `out`, as in `time_budget`.
        independent: The column of that budget's independent units, as in `time_budget`.
        exhaustive: State that one of a clip classifier's classes applies at all times, as with
            rest, walk and groom. A classifier without a background class needs this.

    Returns:
        A row per event, with the columns `video`, `start`, `end`, `label`, `probability` and, for
        tracked animals, `subject`. `attrs["skipped"]` maps each recording that can't be used to the
        reason, `attrs["recordings"]` describes the others, and `attrs["files"]` lists what was
        written.

    Raises:
        PipelineError: If no recording can be used, if `out` would overwrite other work, or if the
            machine fails, as with a full disk. After that, the same call resumes.
    """
    check_number("sensitivity", sensitivity)
    check_number("bin_seconds", bin_seconds, MIN_BIN_SECONDS)
    criterion, out = make_criterion(min_gap, min_bout), output_path(out, [*ENDINGS, ".mp4"])
    variable_file = make_variable_file(variables)
    if (variable_file or independent) and (not out or out.suffix == ".mp4"):
        name = option("variables" if variable_file else "independent")
        raise ConfigError(f"{name} is for the time budget; give an event file in {option('out')}")
    videos, folder = checked_paths(videos), None
    if not isinstance(model, Model):
        if isinstance(model, Encoder):
            raise no_classes(model.description.name)
        folder, model = Path(model), read_model(model, "cpu")
    model.check_can_detect()
    recordings = _list_recordings(model, videos)
    search = describe_search(model, recordings, sensitivity, criterion)
    variable_table = VariableTable(variable_file, recordings) if variable_file else None
    _check_independent(independent, model, variable_table, recordings, out or Path())
    if variable_table and out:
        variable_table.check_spellings(StudyFile(out))
    paths = event_paths(out, recordings) if out else {}
    if out:
        _check_outputs(out, paths, search.identity)
    searcher = _searcher(model, folder, recordings, sensitivity, exhaustive)
    classes = [name for name in model.classes if name != NOTHING]
    with Unfinished(out, Searched) if out else nullcontext() as journal:
        # With --min-gap or --min-bout, events may still change, so don't print them early.
        is_streamed = verbose and criterion == NO_CRITERION
        identity = search.identity + model.description.code_digest
        detections = search_all(recordings, searcher, classes, journal, identity, is_streamed)
        detections = detections.finish(search)
        if verbose and not is_streamed:
            for recording in detections.recordings:
                collect_events(recording.video, recording.events, is_printing=True)
        for note in (*detections.track_use(), *detections.notes()):
            log.warning("%s", note)
        files: Iterable[Path] = []
        if out:
            files = _write(
                out, paths, detections, search.identity, bin_seconds, variable_table, independent
            )
    events = events_frame(detections)
    events.attrs["files"] = [*map(str, files)]
    return events


def _list_recordings(model: Model, paths: Sequence[str]) -> list[str]:
    """List the recordings to search; for a model without video, track files count too."""
    detectors = [member.detector for member in model.members if isinstance(member, Events)]
    uses_video = all(detector.step_settings.uses_video for detector in detectors)
    return _without_links(listed_videos(paths, "instead" if uses_video else "also"))


def _check_independent(
    independent: str, model: Model, table: VariableTable | None, videos: Sequence[str], out: Path
) -> None:
    """Settle the time budget's independent units early, unless the tracks' names may decide."""
    cells = [cell for video in videos for cell in list_video_cells(video, [], table)]
    if any(isinstance(member, Events) and member.cutting == "each" for member in model.members):
        check_column(independent, {SUBJECT, *list_columns(cells)})
        return
    check_column(independent, list_columns(cells))
    if table:
        ask_for_units(videos, cells, out, independent)


def _without_links(videos: Sequence[str]) -> list[str]:
    """Keep one path of each video file, so that a link to it is not searched again.

    Links with track files of their own stay: cage1.mp4 and cage2.mp4 may be one video of two cages.
    """
    files = {video: file_key(Path(video)) or video for video in videos}
    if len({*files.values()}) == len(videos):
        return [*videos]
    tracks, first_names = find_track_files(map(Path, videos)), dict[object, str]()
    for video in videos:
        # A track file can cover several recordings, which it identifies by name.
        of_video = tracks.get(Path(video))
        key = files[video], of_video and (file_key(of_video) or of_video, Path(video).stem)
        first_names.setdefault(key, video)
    return [*first_names.values()]


def _searcher(
    model: Model, folder: Path | None, videos: Sequence[str], sensitivity: float, exhaustive: bool
) -> Searcher | WindowClassifier:
    """Return the model's event detector, or else its clip classifier in a sliding window."""
    for member in model.members:
        if isinstance(member, Events):
            warn_of_unused("on an event detector", exhaustive=exhaustive)
            detector = member.detector.with_sensitivity(sensitivity)
            return Searcher(detector, member.encoder, member.cutting, videos, results_of(folder))
    name = folder or "this model"
    if sensitivity != 1:
        raise ConfigError(
            f"{option('sensitivity')} needs an event detector; {name} classifies clips"
        )
    if not exhaustive and {*BACKGROUND}.isdisjoint(map(str.casefold, model.classes)):
        raise ConfigError(
            f"{name} has no background class, so it would find events everywhere. If one of "
            f"{listed(model.classes)} applies at all times, say so with {option('exhaustive')}. "
            f"Otherwise add clips of the class {NOTHING}, or train on annotated recordings"
        )
    return partial(_classified_windows, model, exhaustive)


def _classified_windows(model: Model, exhaustive: bool, video: str) -> Iterator[DetectedEvent]:
    is_recognised = False
    for part in map(usable, model.results([video], PART_SECONDS)):
        label, is_confident = part.predicted, part.probability >= MIN_PROBABILITY
        is_event = is_confident and label.casefold() not in BACKGROUND
        is_recognised |= is_event or not part.is_unfamiliar
        # A confident window counts even if it is rejected, as one with half an event often is.
        # So does confident background: without it, every percentage would be too high.
        if part.is_unfamiliar and not is_confident:
            label = REJECTED
        elif not (is_confident or exhaustive):
            label = NOTHING
        yield DetectedEvent(part.start or 0.0, part.end or 0.0, label, part.probability)
    if not is_recognised:
        raise DatasetError("all of it is unlike the model's training clips; label some of its own")


def _check_outputs(out: Path, paths: dict[str, Path], search: str) -> None:
    if out.suffix == ".mp4":
        check_labelled_video(out, [*paths])
        return
    check_free(paths, search)
    check_replaceable(observed_path(out), SIGNATURE)
    read_intact_sidecar(out)  # Raises if the existing sidecar has a newer format.
    check_budget_files(_budget_path(out, paths, search))


def _budget_path(out: Path, videos: Iterable[str], search: str) -> Path:
    """Return ev_budget.csv for ev.boris, or ev_boris_budget.csv if another search has that name."""
    old = origin_of(budget_beside(out)) or {}
    other = out.with_name(old.get("events", out.name))
    if (
        other == out
        or not other.exists()
        or is_same_search(old, _budget_origin(out, videos, search))
    ):
        return budget_beside(out)
    return budget_beside(out.with_stem(f"{out.stem}_{out.suffix[1:]}"))


def _budget_origin(out: Path, videos: Iterable[str], search: str) -> dict[str, object]:
    return {"events": out.name, "search": search, "videos": sorted(map(realpath, videos))}


def _write(
    out: Path,
    paths: dict[str, Path],
    detections: Detections,
    search: str,
    bin_seconds: float,
    variable_table: VariableTable | None,
    independent: str,
) -> Iterable[Path]:
    """Write the events, their time budget and its report; or else a labelled video."""
    if out.suffix == ".mp4":
        write_labelled_video(out, detections.to_budget().recordings[0], detections.classes)
        return [out]
    videos = [recording.video for recording in detections.recordings]
    table, budget = _budget_path(out, videos, search), detections.to_budget()
    warnings = variable_table.warn_of_unobserved(budget.recordings) if variable_table else []
    budget = budget._replace(warnings=warnings, study=out).with_variables(
        variable_table, independent
    )
    for sentence in [*warnings, *budget.list_caveats().validation]:
        log.warning("%s", sentence)
    files = event_files(out, detections, paths) | {
        table: budget_bytes(*budget.tabulate(bin_seconds)),
        table.with_suffix(".html"): detections_report(table.stem, detections, out, budget).encode(),
    }
    # Check again, since the user may have edited an output file in the meantime.
    paths = {video: paths[video] for video in videos}
    _check_outputs(out, paths, search)
    write_files(files, {**origins_of(paths, search), table: _budget_origin(out, paths, search)})
    return [path for path in files if path != observed_path(out)]

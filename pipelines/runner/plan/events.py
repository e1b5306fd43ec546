"""Settings for `rules/events.smk`."""

import logging
import time
from collections.abc import Iterator, Sequence
from contextlib import suppress
from functools import cache
from pathlib import Path

import msgspec

from pipelines.io.atomic import write_text
from pipelines.io.errors import ConfigError, not_among
from pipelines.io.file_identity import file_state
from pipelines.labs.datasets.recording_tracks import own_tracks_digest
from pipelines.labs.datasets.recordings import (
    Recording,
    check_testable,
    crop_mode_of,
    in_seconds,
)
from pipelines.labs.features.step_settings import StepSettings, choose_step_settings
from pipelines.labs.features.step_source import COMMAND, FOLDER, StepSource
from pipelines.labs.features.track_review import review_training_tracks
from pipelines.labs.inference.paths import video_paths
from pipelines.labs.observations.dataset_columns import (
    Folds,
    ask_for_dataset_units,
    check_dataset_column,
    group_by_column,
    group_by_units,
    list_all_cells,
    list_extra_cells,
)
from pipelines.labs.observations.independence import SUBJECT
from pipelines.labs.studies.marked_time import SLACK_SECONDS
from pipelines.labs.studies.study_file import StudyFile
from pipelines.labs.tracks.track_files import files_of
from pipelines.labs.tracks.track_reading import FOLDER_BOXES
from pipelines.runner.plan.classifiers import (
    encoder_path,
    looks_encoder,
    looks_precision,
    without_looks,
)
from pipelines.runner.plan.datasets import RESULTS, blaming
from pipelines.runner.plan.plan import Plan
from pipelines.runner.plan.stage import (
    Stage,
    addressed,
    new_input,
    scratch_file,
)
from pipelines.runner.plan.video import check_whole_videos
from pipelines.settings.sections import Section
from pipelines.video.datasets.listing_cache import read_cache, write_cache
from pipelines.video.pause_setting import PAUSES_FILE
from pipelines.video.tracker_names import is_track_file

# Maximum size of a skipped recording's feature file. Larger files need not be opened to check
# whether their recording was skipped.
MAX_SKIPPED_BYTES = 2**15
VIDEO_NETWORKS = "results/video_network"

log = logging.getLogger(__name__)


def has_recordings(plan: Plan, target: str) -> bool:
    """Return whether a target's dataset consists of recordings with annotated events."""
    return bool(plan.datasets.recordings(plan.dataset(target)))


def unit_settings(plan: Plan, target: str) -> Section:
    """Return the settings that group recordings into independent units for confidence intervals."""
    name, folds = plan.dataset(target), _folds(plan, target)
    dataset, root, units = plan.datasets.annotated(name), plan.root(name), folds.units
    independent = plan.settings.targets[target]["independent"]
    if independent or StudyFile(Path(root)).get("independent"):
        units = ask_for_dataset_units(dataset, root, independent)
        independent = independent or units.column
    deciding = {independent.casefold()} if independent else {folds.column.casefold(), SUBJECT}
    study_cells = list_all_cells(dataset) if folds.column else list_extra_cells(dataset)
    cells = [
        [video, column, value]
        for video, column, value in sorted({*study_cells, *units.added_cells})
        if column.casefold() in deciding
    ]
    settings = {"independent": independent, "folds": folds.column, "cells": cells}
    return {key: value for key, value in settings.items() if value}


@cache
def warn_of_outdated_models(plan: Plan, target: str) -> None:
    if not plan.datasets.is_main_process:
        return
    fast_model = RESULTS / f"{target}_fast"
    if not has_network(plan, target) and (fast_model / "config.json").exists():
        log.warning(
            f"{fast_model} is no longer updated, and keeps its former classes and training data. "
            "Delete it, or train with --network"
        )


def extract_steps(plan: Plan, source: StepSource) -> str:
    """Register the stage of a recording's features, and return its content hash."""
    stage, address = Stage({"source": msgspec.to_builtins(source)}), source.address
    stage.name_command(COMMAND)
    stage.folder = f"results/{FOLDER}/{address}"
    plan.stages[address] = stage
    return address


def source_of(plan: Plan, stage: str) -> StepSource:
    return msgspec.convert(plan.stages[stage].settings["source"], StepSource)


def encoder_of(plan: Plan, stage: str) -> list[str]:
    name = plan.stages[stage].settings["source"]["encoder"]
    return [encoder_path(name)] if name else []


@cache
def retry_marker(plan: Plan, stage: str, shard: str) -> list[str]:
    """Return a marker file whose update makes Snakemake recompute an outdated feature shard.

    Deleting the shard would not do: Snakemake doesn't rebuild it while later results exist.
    """
    part = RESULTS / FOLDER / stage / f"part-{shard}.h5"
    marker = part.with_suffix(".retry")
    if (
        plan.datasets.is_main_process
        and part.exists()
        and _is_outdated(part, source_of(plan, stage))
    ):
        if plan.is_dry:
            return [new_input(marker.as_posix())]
        write_text(marker, str(time.time_ns()))
    return [marker.as_posix()] if marker.exists() else []


def _is_outdated(part: Path, source: StepSource) -> bool:
    """Return whether a once skipped recording is worth retrying, or its track files were edited."""
    may_be_skipped = part.stat().st_size < MAX_SKIPPED_BYTES
    if not may_be_skipped and not source.tracks:
        return False
    from pipelines.labs.features import step_store  # slow to load

    if may_be_skipped and step_store.is_worth_retrying(part, source):
        return True
    tracks, video = Path(source.tracks), Path(source.video)
    if not source.tracks or not tracks.exists():
        return False
    # Track files can be large, so hash them again only if their size or time has changed.
    state = " ".join(f"{path} {file_state(path.stat())}" for path in files_of(tracks, video))
    if not (digest := read_cache(FOLDER, source.address, state, str)):
        digest = step_store.hash_tracks(tracks, video)
        write_cache(FOLDER, source.address, state, digest)
    return step_store.has_other_tracks(part, digest)


def pause_file(plan: Plan, stage: str) -> list[str]:
    path = Path(source_of(plan, stage).video).with_name(PAUSES_FILE)
    return [path.as_posix()] if path.is_file() else []


def parts_of(plan: Plan, stage: str) -> list[str]:
    shards = source_of(plan, stage).shards
    return [f"results/{FOLDER}/{stage}/part-{shard}.h5" for shard in shards]


def has_network(plan: Plan, target: str) -> bool:
    return bool(plan.settings.targets[target]["network"])


def network_parts(plan: Plan, target: str, stage: str) -> list[str]:
    """Return the video network's inputs for the recording of `stage`; [] without a network."""
    if not has_network(plan, target):
        return []
    # The profile `frozen` may keep a stored network that counts frames.
    timed_pairs = plan.stages[train_network(plan, target)].settings.get("timed_pairs", False)
    return parts_of(
        plan, extract_steps(plan, source_of(plan, stage).for_video_network(timed_pairs))
    )


@addressed(VIDEO_NETWORKS)
def train_network(plan: Plan, target: str) -> Stage:
    steps, preset = _step_settings(plan, target), plan.preset(target)
    if not has_network(plan, target):
        raise ConfigError(f"targets.{target}.network: expected true, found false; set it")
    if not steps.uses_video:
        raise ConfigError(
            f"targets.{target}.network: expected videos, found only track files; remove that key"
        )
    plan.check_schedule(preset, "video_network")
    settings = _recording_settings(plan, target, steps)
    del settings["dataset"]
    settings["recipe"] = plan.setting(preset, "video_network")
    settings["timed_pairs"] = True  # Tells these networks from stored ones that count frames.
    sources = [source.for_video_network() for source in _sources(plan, target, steps)]
    maps = [part for source in sources for part in parts_of(plan, extract_steps(plan, source))]
    return Stage(settings, maps=maps)


def _network_files(plan: Plan, target: str) -> Section:
    stage = plan.stages[train_network(plan, target)]
    folds = range(stage.settings["recipe"]["num_folds"])
    networks = [f"{stage.folder}/fold{fold}.safetensors" for fold in folds]
    return {"maps": stage.made_from["maps"], "networks": networks}


def learn_fast_detector(plan: Plan, target: str) -> Stage:
    settings = _recording_settings(plan, target, _step_settings(plan, target))
    return Stage(settings | {"is_fast": True}, "learn_events", **_network_files(plan, target))


def learn_events(plan: Plan, target: str) -> Stage:
    _annotated(plan, target)  # checks the target
    stage = _training(
        plan, target, _step_settings(plan, target), plan.rules.is_forced("learn_events")
    )
    _report_tracks(plan, target, msgspec.convert(stage.settings["steps"], StepSettings))
    return stage


@cache
def _report_tracks(plan: Plan, target: str, steps: StepSettings) -> None:
    dataset = plan.dataset(target)
    if plan.datasets.is_main_process:
        lines = [*review_training_tracks(Path(plan.root(dataset)), _annotated(plan, target), steps)]
        if lines:
            log.info("\n  ".join([f"Tracks of dataset {dataset}:", *lines]))


def _sources(plan: Plan, target: str, steps: StepSettings) -> list[StepSource]:
    dataset, sources = plan.dataset(target), []
    root = Path(plan.root(dataset))
    with blaming(f"datasets.{dataset}"):
        for recording in _annotated(plan, target):
            tracks = root / recording.tracks.path if recording.tracks else None
            sources.append(_source(plan, target, root / recording.path, tracks, steps))
            _check_times(recording, sources[-1])
    return sources


def _recording_settings(plan: Plan, target: str, steps: StepSettings) -> Section:
    return _training_settings(plan, target) | {
        "recordings": scratch_file(msgspec.json.encode(_annotated(plan, target)).decode()),
        "steps": msgspec.to_builtins(steps),
    }


def _training(plan: Plan, target: str, steps: StepSettings, is_forced: bool = False) -> Stage:
    sources = _sources(plan, target, steps)
    parts = [part for source in sources for part in parts_of(plan, extract_steps(plan, source))]
    for source in sources if is_forced and not plan.datasets.is_dry else ():
        _remove_outdated_parts(source)
        _remove_outdated_parts(source.for_video_network())
    settings = _recording_settings(plan, target, steps)
    stage = Stage(settings, features=parts, looks_encoder=_encoder_file(plan, target))
    if has_network(plan, target):
        stage.made_from |= _network_files(plan, target)
    return stage


def _training_settings(plan: Plan, target: str) -> Section:
    dataset, seed = plan.dataset(target), plan.settings.targets[target]["seeds"][0]
    return {"dataset": dataset, "root": plan.root(dataset), "seed": seed}


def _encoder_file(plan: Plan, target: str) -> str:
    return looks_encoder(plan, plan.preset(target)) if _encoder(plan, target) else ""


def _remove_outdated_parts(source: StepSource) -> None:
    """Remove feature files that are damaged, or stale despite an unchanged content hash."""
    from pipelines.labs.features.step_store import Digests, is_stored  # slow to load

    digests = Digests.of(source, None)
    for path in (source.part_path(RESULTS, shard) for shard in source.shards):
        if not is_stored(path, digests):
            path.unlink(missing_ok=True)


def join_events(plan: Plan, target: str, dataset: str) -> Stage:
    """Plan event detection in all videos of a dataset, with a target's model."""
    from pipelines.labs.tracks.crops import required_tracks  # slow to load

    if dataset not in plan.settings.datasets:
        raise ConfigError(f"dataset: {not_among(dataset, plan.settings.datasets)}")
    check_whole_videos(plan, dataset)
    crop_mode, steps = crop_mode_of(_annotated(plan, target)[0]), _model_steps(plan, target)
    root = Path(plan.root(dataset))
    if steps.uses_video:
        videos = [root / video.path for video in plan.datasets.videos(dataset).videos]
    else:
        videos = [*map(Path, video_paths([root.as_posix()], "also"))]
    searched = []
    with blaming(f"datasets.{dataset}"):
        tracks, problems = required_tracks(videos, crop_mode)
        for video in (video for video in videos if video not in problems):
            address = extract_steps(plan, _source(plan, target, video, tracks.get(video), steps))
            searched.append([video.as_posix(), f"results/events/{target}/detected/{address}.json"])
    settings: Section = {"searched": searched}
    if problems:
        settings["skipped"] = {video.as_posix(): reason for video, reason in problems.items()}
    return Stage(settings, files=[*dict.fromkeys(path for _, path in searched)])


def build_new_recordings_page(plan: Plan, target: str, dataset: str) -> Stage:
    stage = join_events(plan, target, dataset)
    return Stage(stage.settings, **stage.made_from)


@cache
def _annotated(plan: Plan, target: str) -> Sequence[Recording]:
    """Return only a target's annotated recordings, so that adding others retrains nothing."""
    return [*_with_own_boxes(plan, target, _folds(plan, target).recordings)]


@cache
def _folds(plan: Plan, target: str) -> Folds:
    if target not in plan.settings.targets:
        raise ConfigError(f"target: {not_among(target, plan.settings.targets)}")
    dataset = plan.dataset(target)
    if not has_recordings(plan, target):
        raise ConfigError(
            f"targets.{target}: expected event annotations with columns start and end, found none "
            f"in dataset {dataset}"
        )
    with blaming(f"datasets.{dataset}"):
        check_testable(plan.datasets.recordings(dataset))
    study, values = plan.datasets.annotated(dataset), plan.settings.targets[target]
    check_dataset_column(values["independent"], study, f"targets.{target}.independent")
    if values["folds"]:
        setting = f"targets.{target}.folds"
        return group_by_column(values["folds"], study, plan.root(dataset), setting)
    return group_by_units(study, plan.root(dataset), values["independent"])


def _with_own_boxes(
    plan: Plan, target: str, recordings: Sequence[Recording]
) -> Iterator[Recording]:
    """Hash only each recording's own rows of a box file that several recordings share."""
    root = Path(plan.root(plan.dataset(target)))
    for one in recordings:
        if one.tracks and Path(one.tracks.path).name == FOLDER_BOXES:
            digest = own_tracks_digest(root / one.tracks.path, root / one.path)
            yield msgspec.structs.replace(one, tracks=one.tracks._replace(digest=digest))
        else:
            yield one


@cache
def _step_settings(plan: Plan, target: str) -> StepSettings:
    return choose_step_settings(Path(plan.root(plan.dataset(target))), _annotated(plan, target))


@cache
def _encoder(plan: Plan, target: str) -> str:
    preset = plan.preset(target)
    has_videos = not is_track_file(_annotated(plan, target)[0].path)
    return (
        "" if not has_videos or without_looks(plan, preset) else str(plan.setting(preset, "looks"))
    )


@cache
def _source(
    plan: Plan, target: str, video: Path, tracks: Path | None, steps: StepSettings
) -> StepSource:
    crop_mode = crop_mode_of(_annotated(plan, target)[0])
    source, encoder = StepSource.of(video, tracks, crop_mode, steps), _encoder(plan, target)
    return source.with_encoder(encoder, looks_precision(plan, encoder)) if encoder else source


def _check_times(recording: Recording, source: StepSource) -> None:
    """Refuse events that start after the recording's end, before features are extracted."""
    last = max((event.start for event in recording.events), default=0.0)
    unit = source.fps if recording.counts_frames else 1.0
    if source.seconds and last > (source.seconds + SLACK_SECONDS) * unit:
        in_seconds(recording, source.seconds, Path(source.video))


def _model_steps(plan: Plan, target: str) -> StepSettings:
    """Return the time step settings that a target's model will use for inference."""
    planned = learn_events(plan, target).settings["steps"]
    if plan.stages.is_frozen and (stored := _stored_step_settings(target)):
        return stored
    return msgspec.convert(planned, StepSettings)


def _stored_step_settings(target: str) -> StepSettings | None:
    from safetensors import SafetensorError

    from pipelines.labs.classifiers.fit_store import read_fit  # slow to load

    with suppress(FileNotFoundError, SafetensorError):
        _, arrays = read_fit(RESULTS / "events" / target / "model.safetensors")
        return msgspec.json.decode(bytes(arrays["step_settings"]), type=StepSettings)
    return None

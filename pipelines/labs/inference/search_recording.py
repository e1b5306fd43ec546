"""Command: detect the events of one recording, from its stored features."""

from collections.abc import Sequence
from pathlib import Path

import msgspec

from pipelines.io.atomic import write_bytes
from pipelines.io.command import Arguments, Files, Output, log, run
from pipelines.io.errors import RECORDING_ERRORS, ContractError, check_still_there
from pipelines.labs.annotations.bouts import NO_CRITERION, BoutCriterion
from pipelines.labs.annotations.search_record import SearchRecord
from pipelines.labs.events.detections import Searched
from pipelines.labs.events.find_events import StoredSearch, search_recording
from pipelines.labs.features.step_source import StepSource, video_digest
from pipelines.labs.features.step_store import Digests, StoredSteps, problem_of
from pipelines.labs.inference.event_member import Events
from pipelines.labs.inference.model import Model
from pipelines.labs.inference.model_folder import read_model
from pipelines.labs.observations.independence import Units
from pipelines.labs.observations.validation import Validation
from pipelines.labs.tracks.track_reading import read_tracks


class SearchRecording(Arguments):
    source: StepSource
    features: Files  # Outputs of `extract_steps` for this recording.
    model: Path  # config.json of a model folder.
    out: Output
    maps: Files = ()  # Outputs of `extract_steps` for the video network, if there is one.


def main(args: SearchRecording) -> None:
    """Write a recording's detections, or the error if it is unusable, so that the run goes on."""
    ensemble = read_model(args.model.parent, "cpu")
    ensemble.check_can_detect()
    (model,) = ensemble.members
    assert isinstance(model, Events)
    _check_features_fit(args, model)
    result = StoredSearch(model.detector.classes, model.detector.point_classes)
    search = describe_search(ensemble, [args.source.video])
    result.training_digest = search.training_recordings.get(args.source.video, "")
    result.search = msgspec.structs.replace(search, training_recordings={})
    try:
        # Identical recordings share this output file, so store no path in it.
        result.searched = _search(args, model).renamed("")
        log.info("%s: %d events", args.source.video, len(result.searched.events))
    except RECORDING_ERRORS as error:
        was_skipped_before = any(map(problem_of, args.features))
        # Raise if the video or tracks have become inaccessible since the features were extracted.
        if not was_skipped_before:
            for path in filter(None, (args.source.video, args.source.tracks)):
                check_still_there(Path(path))
        result.problem = str(error)
    write_bytes(args.out, msgspec.json.encode(result))


def validation_of(model: Model) -> Validation:
    for member in model.members:
        if isinstance(member, Events):
            return msgspec.json.decode(member.validation_json, type=Validation)
    return Validation()


def _read_units(model: Model) -> Units | None:
    for member in model.members:
        if isinstance(member, Events) and member.units:
            return Units("unit", member.units)
    return None


def describe_search(
    model: Model,
    videos: Sequence[str],
    sensitivity: float = 1.0,
    criterion: BoutCriterion = NO_CRITERION,
) -> SearchRecord:
    """Describe a detection run's model and settings; `Detections.finish` adds its results."""
    validation = validation_of(model)
    digests = {video: video_digest(Path(video)) for video in videos}
    return SearchRecord(
        model.config.weights_sha256,
        float(sensitivity),
        criterion,
        validation.summarise(criterion, _read_units(model)),
        training_recordings={
            video: digest
            for video, digest in digests.items()
            if digest in validation.training_digests
        },
    )


def _check_features_fit(args: SearchRecording, model: Events) -> None:
    has_same_crops = args.source.crop_mode == model.cutting
    has_same_step = args.source.steps.step_seconds == model.detector.step_settings.step_seconds
    if not (has_same_crops and has_same_step):
        raise ContractError(
            f"{args.features[0]} has another time step or crop mode than {args.model.parent}, "
            "which has changed since the run began; run the same command again"
        )


def _search(args: SearchRecording, model: Events) -> Searched:
    detector, source = model.detector, args.source
    if source.tracks:  # Reading one row raises if the file lacks a keypoint of the model.
        keypoints = detector.search_settings.keypoints
        read_tracks(Path(source.tracks), Path(source.video), max_rows=1, keypoints=keypoints)
    stored = [StoredSteps(args.features, Digests.of(source, model.encoder))]
    if detector.video_network:
        stored.append(StoredSteps(args.maps, Digests.of(source, None)))
    return search_recording(detector, stored, source)


if __name__ == "__main__":
    run(main, SearchRecording)

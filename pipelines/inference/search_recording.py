"""Command: detect the events of one recording, from its stored features."""

from pathlib import Path

import msgspec

from pipelines.events.find_events import StoredSearch, search_recording
from pipelines.features.step_source import StepSource
from pipelines.features.step_store import Digests, StoredSteps, problem_of
from pipelines.inference.event_member import Events
from pipelines.inference.model_folder import load_model
from pipelines.io.atomic import write_bytes
from pipelines.io.command import Arguments, Files, Output, log, run
from pipelines.io.errors import RECORDING_ERRORS, ContractError, check_still_there
from pipelines.tracks.track_reading import read_tracks


class SearchRecording(Arguments):
    source: StepSource
    features: Files  # outputs of `extract_steps` for this source
    model: Path  # config.json of a model folder
    out: Output
    maps: Files = ()  # the same for the video network, if the target has one


def main(args: SearchRecording) -> None:
    (model,) = load_model(args.model.parent, "cpu").members
    assert isinstance(model, Events)
    detector, source = model.detector, args.source
    video, tracks = source.video, source.tracks
    if (source.crop_mode, source.steps.step_seconds) != (
        model.cutting,
        detector.step_settings.step_seconds,
    ):
        raise ContractError(
            f"{args.features[0]} has another time step or crop mode than {args.model.parent}, "
            "which has changed since the run began; run the same command again"
        )
    result = StoredSearch(detector.classes, detector.point_classes)
    try:
        if tracks:
            keypoints = detector.search_settings.keypoints
            read_tracks(Path(tracks), Path(video), max_rows=1, keypoints=keypoints)
        stored = [StoredSteps(args.features, Digests.of(source, model.encoder))]
        if detector.video_network:
            stored.append(StoredSteps(args.maps, Digests.of(source, None)))
        result.searched = search_recording(detector, stored, source)._replace(video="")
        log.info("%s: %d events", video, len(result.searched.events))
    except RECORDING_ERRORS as error:
        if not any(map(problem_of, args.features)):
            for path in filter(None, (video, tracks)):
                check_still_there(Path(path))
        result.problem = str(error)
    write_bytes(args.out, msgspec.json.encode(result))


if __name__ == "__main__":
    run(main, SearchRecording)

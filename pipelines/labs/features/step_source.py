"""The inputs of a recording's per-step features, and where the features are stored.

Planning and `motion find` both derive the folder from a `StepSource`, and so share their features.
"""

import json
from contextlib import closing, suppress
from pathlib import Path
from typing import Self

import msgspec

from pipelines.io.errors import DatasetError, UnreadableVideoError, raise_machine_error
from pipelines.io.file_identity import digest_of, sampled_digest
from pipelines.io.provenance import results_version
from pipelines.labs.datasets.recording_tracks import own_tracks_digest
from pipelines.labs.features.keypoint_features import MAX_KEYPOINTS
from pipelines.labs.features.step_settings import StepSettings
from pipelines.labs.tracks.keypoint_survey import survey_keypoints
from pipelines.labs.tracks.track_reading import read_tracks
from pipelines.labs.tracks.tracks import CropMode
from pipelines.models.encoder_files import local_digests
from pipelines.settings.values import LooksPrecision
from pipelines.video.frame_folders import fingerprint
from pipelines.video.tracker_names import is_track_file

COMMAND = "extract_steps"
FOLDER = "step_features"  # Subfolder of results/.
# A long recording is split into parts of this length; the last part is 0.5 to 1.5 times as long.
PART_SECONDS = 900
# A timestamp jump can make a short video seem days long. So a video is split into more than
# `MAX_PARTS` parts only if each part has `MIN_PART_FRAMES` frames.
MAX_PARTS, MIN_PART_FRAMES = 100, 2**14


class StepSource(msgspec.Struct, frozen=True):
    """A recording, and everything else that determines its features."""

    video: str  # The video's path, which is not part of the hash.
    content: str  # Digest of the video and its tracks.
    steps: StepSettings
    seconds: float = 0.0  # duration; 0 if unknown
    fps: float = 0.0
    num_parts: int = 1
    tracks: str = ""  # The track file's path, not part of the hash; "" for the whole frame.
    crop_mode: CropMode = "whole"
    encoder: str = ""  # Folder or hub name of the appearance encoder; "" for none.
    encoder_files: tuple[str, ...] = ()  # Digests of a local encoder.
    looks_precision: LooksPrecision = "float32"

    @classmethod
    def of(cls, video: Path, tracks: Path | None, crop_mode: CropMode, steps: StepSettings) -> Self:
        """Build the source from a video's frame index and sampled digest, with no encoder set."""
        from pipelines.labs.tracks.recording_times import recording_length  # slow to load
        from pipelines.video.container import VideoContainer
        from pipelines.video.frame_times import check_rate

        seconds, fps, num_parts, content = 0.0, 0.0, 1, video_digest(video)
        # Read errors are suppressed here: the job `extract_steps` records them.
        if is_track_file(video):
            if steps.uses_video:
                raise DatasetError(
                    "the model was trained with videos: expected one, found only tracks. Search "
                    "the video, or train a model on a folder of track files alone"
                )
            with suppress(DatasetError):
                seconds, fps = recording_length(video)
            content += f" at {fps}"
        else:
            with suppress(UnreadableVideoError), closing(VideoContainer(video)) as file:
                if not file.states_rate:
                    check_rate(video)
                index = file.index
                seconds, fps = round(index.seconds * index.fps) / index.fps, index.fps
                content += (f" at {fps}" if file.has_empty_entries else "") + index.clock_key
                content += f" {index.num_uncoded} uncoded" if index.num_uncoded else ""
                if file.is_divisible and steps.uses_video:
                    max_parts = max(MAX_PARTS, index.num_frames // MIN_PART_FRAMES)
                    num_parts = min(max(1, round(seconds / PART_SECONDS)), max_parts)
        if tracks:
            # Hash the video's name too: it selects the video's rows in a track file of several
            # videos.
            content += f" {video.stem} {own_tracks_digest(tracks, video)}"
            steps = _for_tracks(steps, tracks, video)
        tracks_path = tracks.as_posix() if tracks else ""
        return cls(
            video.as_posix(), content, steps, seconds, fps, num_parts, tracks_path, crop_mode
        )

    def for_video_network(self, has_timed_pairs: bool = True) -> Self:
        """Return the `StepSource` of the video network's inputs, with the same steps and crops."""
        steps = msgspec.structs.replace(
            self.steps, is_for_network=True, has_timed_pairs=has_timed_pairs
        )
        return msgspec.structs.replace(self.with_encoder(""), steps=steps)

    def with_encoder(self, encoder: str, precision: LooksPrecision = "float32") -> Self:
        if self.steps.is_for_network:
            return self
        files = tuple(local_digests(encoder)) if encoder else ()
        return msgspec.structs.replace(
            self, encoder=encoder, encoder_files=files, looks_precision=precision
        )

    @property
    def address(self) -> str:
        """The content hash."""
        # Default values are left out, so that adding a field to `StepSettings` changes no hash.
        values, defaults = map(msgspec.structs.asdict, (self.steps, StepSettings()))
        steps = {name: value for name, value in sorted(values.items()) if value != defaults[name]}
        hashed = [results_version(COMMAND), self.content, steps, self.crop_mode]
        hashed += [self.encoder, self.encoder_files]
        if self.looks_precision != "float32":
            hashed.append(self.looks_precision)
        return digest_of(msgspec.json.encode(hashed))[:12]

    @property
    def shards(self) -> list[str]:
        return [f"{index:04d}-of-{self.num_parts:04d}" for index in range(self.num_parts)]

    def part_path(self, results: Path, shard: str) -> Path:
        return results / FOLDER / self.address / f"part-{shard}.h5"

    def steps_of(self, shard: str) -> tuple[int, int | None]:
        """Return the start and exclusive stop step of a recording's part; the last stop is None."""
        index, count = map(int, shard.split("-of-"))
        size = round(PART_SECONDS / self.steps.step_seconds)
        return index * size, None if index + 1 == count else (index + 1) * size

    def seconds_of(self, shard: str) -> float:
        start, stop = self.steps_of(shard)
        end = self.seconds if stop is None else stop * self.steps.step_seconds
        return max(0.0, end - start * self.steps.step_seconds)

    def settings_text(self) -> str:
        """Return the folder's settings.json, in the format of `pipelines.runner.plan.stage`."""
        settings = {"source": msgspec.to_builtins(self)}
        described = {"version": results_version(COMMAND), "made_from": {}, "settings": settings}
        return json.dumps(described, indent=1, sort_keys=True)


class _Settings(msgspec.Struct):
    settings: dict[str, StepSource]


def read_source(folder: Path) -> StepSource:
    """Read what `settings_text` wrote to a folder of features."""
    text = (folder / "settings.json").read_bytes()
    return msgspec.convert(json.loads(text), _Settings).settings["source"]


def _for_tracks(steps: StepSettings, tracks: Path, video: Path) -> StepSettings:
    """Add a track file's static keypoints to the settings, as landmarks.

    If the file lacks one of the settings' keypoints, the returned settings use no keypoints.

    Callers must refuse a file that lacks the keypoints that their model needs.
    """
    try:
        if not steps.keypoints.names:
            return steps
        names = read_tracks(tracks, video, max_rows=1, keypoints=steps.keypoints).skeleton.names
    except DatasetError:
        return msgspec.structs.replace(steps, keypoints=StepSettings().keypoints)
    extra = sorted({*names} - {*steps.keypoints.names, *steps.landmarks})
    # Looking for landmarks reads the whole file. Skip that if the skeleton was subsampled to
    # `MAX_KEYPOINTS`, which already explains the extra keypoints.
    if extra and steps.completes_poses and len(steps.keypoints.names) < MAX_KEYPOINTS:
        with suppress(DatasetError):  # `extract_steps` reports the error.
            static = filter(survey_keypoints(tracks, video).static_keypoints().get, extra)
            return msgspec.structs.replace(steps, landmarks=(*steps.landmarks, *static))
    return steps


def video_digest(video: Path) -> str:
    try:
        if video.is_dir():
            return fingerprint(video)
        if video.is_file():
            return sampled_digest(video)
    except OSError as error:
        raise_machine_error(error, video)
    return f"missing {video.as_posix()}"

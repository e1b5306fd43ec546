"""The members of a model: each looks at a video in its own way, and says what it sees.

A member is shown a video exactly as the workflow's test showed it, so that the answers are the same
to the last digit.

K classes, E columns of an embedding.
"""

import logging
from abc import ABC, abstractmethod
from collections import deque
from collections.abc import Iterable, Iterator, Sequence
from itertools import chain
from pathlib import Path
from typing import Any, NamedTuple

import msgspec
import numpy as np
from msgspec.structs import replace
from numpy.typing import NDArray

from pipelines.classifiers.feature_classifier import Score, TrainedClassifier
from pipelines.features.appearance import (
    NUM_FRAMES,
    SIDE_PX,
    Looks,
    PictureEncoder,
    open_frames,
    spread,
)
from pipelines.features.flow_histograms import FLOWS
from pipelines.features.motion_crop import READ_SIZE, both_volumes, moving_part, part_volume
from pipelines.features.motion_volume import (
    FRAME_SIZE,
    FRAMES_PER_SECOND,
    LEAST_FRAMES,
    SHAPE,
    are_few_frames,
    motion_volume,
    open_motion,
    usual_fps,
    volume_of,
)
from pipelines.features.motion_windows import timed_motion
from pipelines.io.arrays import Arrays, FloatArray, below
from pipelines.io.errors import ContractError
from pipelines.io.threads import in_chunks, in_order, num_processors
from pipelines.settings.clips import ClipConfig, FramesConfig
from pipelines.settings.evaluation import ViewsConfig
from pipelines.video.decoding import FrameArray, TimedFrame, VideoReader

log = logging.getLogger(__name__)

# How names of an encoder's tensors begin among those of its member.
ENCODER = "encoder."
# For a closer look at longer parts of a recording, frames are read again: keeping them would take
# too much memory.
MOST_PICTURED = 20.0
# Motion from a frame to an equal one.
STILL = np.zeros(SHAPE[1:], np.float32)


class NetworkConfig(msgspec.Struct, frozen=True, forbid_unknown_fields=True, tag="network"):
    """A network and what it must be shown."""

    backbone: str  # name in `pipelines.models.backbones.BACKBONES`, or a published encoder's
    frames: FramesConfig  # size and rate of the frames that clips are cut from
    clips: ClipConfig  # frames, stride, crop and normalisation of a clip
    test: ViewsConfig  # number and place of a video's clips, and how their scores are averaged
    weight: float = 1.0  # of its probabilities in the model's
    # Of a published encoder, as in its config.json: its files need not be there.
    architecture: dict[str, object] = {}


class MotionConfig(msgspec.Struct, frozen=True, forbid_unknown_fields=True, tag="motion"):
    """A classifier of motion and what it is shown; the frames may be smaller."""

    method: str  # a row of the comparison, see `pipelines.classifiers.methods.fit`
    # Height and width of the frames between which motion is found, px.
    frame_size: tuple[int, int] = FRAME_SIZE
    frames_per_second: float = FRAMES_PER_SECOND  # at most about so many
    # Parts of time, rows, columns and directions in which it is added up.
    cells: tuple[int, int, int, int] = SHAPE
    weight: float = 1.0  # of its probabilities in the model's
    # Whether it is shown the motion of the part where something moves, too.
    moving_part: bool = False
    # Whether parts of a recording share pictures for that; earlier each read the file again.
    shared_pictures: bool = False


class EncoderConfig(msgspec.Struct, frozen=True, forbid_unknown_fields=True, tag="encoder"):
    """A published encoder, which is not kept here, with a classifier of its features."""

    method: str  # name in `pipelines.classifiers.encoder_probes.PROBES`
    encoder: str  # its folder, or its name on huggingface.co
    weight: float = 1.0  # of the classifier's probabilities in the model's
    encoder_frames: int | None = None  # frames of a clip; None for the publisher's
    encoder_px: int | None = None  # their side


class LooksConfig(msgspec.Struct, frozen=True, forbid_unknown_fields=True, tag="looks"):
    """A linear layer on what an encoder of pictures sees; its weights are kept here."""

    encoder: str  # where they come from
    num_heads: int  # of its attention
    # Frames that it is shown, and the side of the square in their middle, px.
    num_frames: int = NUM_FRAMES
    side_px: int = SIDE_PX
    weight: float = 1.0  # of its probabilities in the model's


class Window(NamedTuple):
    """A part of a recording, in seconds."""

    start: float  # where the part begins that is judged
    end: float  # where it ends
    # Where the part begins that the model is shown; it is as long as a training clip and has the
    # judged part in its middle.
    shown_from: float
    shown_to: float  # where it ends


class Part(NamedTuple):
    """What a member keeps of each frame of a part of a recording, and their rate."""

    frames: Sequence[Any]
    fps: float
    path: Path  # of the recording
    window: Window


class Moved(NamedTuple):
    """What a classifier of motion keeps of a frame."""

    motion: FloatArray  # that leads to it
    picture: FrameArray | None  # grey, of `READ_SIZE`, to look closer


class Member(ABC):
    """Looks at frames of a video and says what it sees."""

    @abstractmethod
    def open(self, path: Path, part_seconds: float | None = None) -> VideoReader:
        """Reader of a video at the size and rate that it looks at.

        With `part_seconds` a recording is looked at in parts of that length.
        """

    def kept(self, frame: FrameArray) -> NDArray[np.uint8]:
        """A frame as it waits in memory: as it comes, unless a member says otherwise."""
        return frame

    @abstractmethod
    def score(self, frames: Iterable[NDArray[np.uint8]], fps: float) -> Score:
        """Probabilities (K,) and embedding (E,) of frames as they are kept."""

    def stream(self, reader: VideoReader, seconds: float) -> Iterator[tuple[float, Any]]:
        """Time and `kept` form of each frame of a recording; its parts are `seconds` long."""
        return ((frame.seconds, self.kept(frame.pixels)) for frame in reader.timed())

    def score_part(self, part: Part) -> Score:
        """Probabilities and embedding of a part; in a single picture nothing moves."""
        return self.score(part.frames if len(part.frames) > 1 else [*part.frames] * 2, part.fps)

    def score_file(self, path: Path) -> Score:
        """Probabilities and embedding of a whole video."""
        with self.open(path) as reader:
            return self.score((self.kept(frame) for frame in reader), reader.fps)

    def parts(self, path: Path, windows: Sequence[Window]) -> Iterator[Part]:
        """The frames of each window; those of one window are in memory at a time.

        Raises:
            UnreadableVideoError: As `score_file`, after the windows that could be read.
        """
        waiting: deque[tuple[float, Any]] = deque()
        length = windows[0].shown_to - windows[0].shown_from
        with self.open(path, length) as reader:
            coming = self.stream(reader, length)
            for window in windows:
                while not waiting or waiting[-1][0] < window.shown_to:
                    following = next(coming, None)
                    if following is None:
                        break
                    waiting.append(following)
                # The frame that is on the screen when the window begins belongs to it.
                while len(waiting) > 1 and waiting[1][0] <= window.shown_from:
                    waiting.popleft()
                if waiting[-1][0] + 1 / reader.fps <= window.start:
                    return  # The file declares more than it holds.
                shown = [frame for time, frame in waiting if time < window.shown_to]
                yield Part(shown, reader.fps, path, window)


class FeatureMember(Member):
    """A classifier of features. They can be stored, so that a video is read only once."""

    _classifier: TrainedClassifier

    def score_features(self, features: NDArray[np.floating]) -> Score:
        """Probabilities (K,) and embedding (E,) of a video's features."""
        return self._classifier.score(features)


class Motion(FeatureMember):
    """A classifier that sees only what moves where, when and in which direction."""

    def __init__(self, config: MotionConfig, num_classes: int, arrays: Arrays) -> None:
        from pipelines.classifiers.methods import restore

        supported = replace(config, frames_per_second=FRAMES_PER_SECOND, cells=SHAPE)
        check_same(
            config, supported if config.frame_size[0] in FLOWS else MotionConfig(config.method)
        )
        self._classifier = restore(config.method, arrays, num_classes)
        self._config = config

    def open(self, path: Path, part_seconds: float | None = None) -> VideoReader:
        reader = open_motion(path, self._config.frame_size, part_seconds)
        if part_seconds:
            _warn_of_few_frames(path, reader, part_seconds)
        return reader

    def score_file(self, path: Path) -> Score:
        with self.open(path) as reader:
            if self._config.moving_part:
                score = self.score_features(both_volumes(path, reader))
            else:
                score = self.score(reader, reader.fps)
            _warn_of_few_frames(path, reader, reader.seconds + 1 / reader.recorded_fps)
        return score

    def stream(self, reader: VideoReader, seconds: float) -> Iterator[tuple[float, Moved]]:
        """See `Member`: the motion that leads to a frame, found once for all parts that show it."""
        pictures: deque[FrameArray | None] = deque()
        is_kept = self._config.shared_pictures and seconds <= MOST_PICTURED

        def frames() -> Iterator[TimedFrame]:
            for frame in reader.timed():
                pictures.append(reader.grey(READ_SIZE) if is_kept else None)
                yield frame

        coming = frames()
        first = next(coming)
        yield 0.0, Moved(STILL, pictures.popleft())
        for time, motion in timed_motion(chain([first], coming), reader.fps, num_processors()):
            yield time, Moved(motion, pictures.popleft())

    def score_part(self, part: Part) -> Score:
        """See `Member`. What leads to the first frame is not seen."""
        motion = [frame.motion for frame in part.frames[1:]] or [STILL]
        whole = volume_of(motion)
        if not self._config.moving_part:
            return self.score_features(whole)
        pictures = [frame.picture for frame in part.frames if frame.picture is not None]
        closer: FloatArray | None
        if len(pictures) > 1:
            closer = part_volume(pictures, part.fps, moving_part(np.sum(motion, axis=0)))
        else:
            from pipelines.events.close_look import look_closely

            closer = look_closely(part.path, part.window.shown_from, part.window.shown_to)
        return self.score_features(np.stack([whole, whole if closer is None else closer]))

    def score(self, frames: Iterable[NDArray[np.uint8]], fps: float) -> Score:
        return self.score_features(motion_volume(frames, usual_fps(fps)))

    def score_features(self, features: NDArray[np.floating]) -> Score:
        """See `FeatureMember`. Stored features have one row for each part of time."""
        return super().score_features(features.reshape(-1, *SHAPE))


class LooksMember(FeatureMember):
    def __init__(self, config: LooksConfig, num_classes: int, arrays: Arrays) -> None:
        from pipelines.classifiers.linear_probe import LinearProbe

        check_same(config, LooksConfig(config.encoder, config.num_heads, weight=config.weight))
        self._classifier = LinearProbe.restore(arrays, num_classes)
        encoder = PictureEncoder(config.encoder, "", config.num_heads, below(ENCODER, arrays))
        self._looks = Looks(encoder)

    def open(self, path: Path, part_seconds: float | None = None) -> VideoReader:
        return open_frames(path, part_seconds)

    def stream(self, reader: VideoReader, seconds: float) -> Iterator[tuple[float, NDArray[Any]]]:
        """See `Member`: a frame is looked at once for all parts that show it."""

        def look(frames: Sequence[TimedFrame]) -> list[tuple[float, NDArray[Any]]]:
            seen = self._looks.encode_frames([frame.pixels for frame in frames])
            # The order in memory decides the last digit of a part's mean.
            pictures = map(np.asfortranarray, seen)
            return [(frame.seconds, pixels) for frame, pixels in zip(frames, pictures, strict=True)]

        chunks = in_chunks(reader.timed(), NUM_FRAMES)
        return chain.from_iterable(in_order(look, chunks, num_processors()))

    def score_part(self, part: Part) -> Score:
        return self.score_features(np.concatenate(spread(part.frames, NUM_FRAMES)))

    def score(self, frames: Iterable[NDArray[np.uint8]], fps: float) -> Score:
        return self.score_features(self._looks.encode(frames))


def knows_moving_part(arrays: Arrays) -> bool:
    """Whether a classifier of motion has learned from that of a part of the picture, too."""
    volumes = arrays.get("known")
    return volumes is not None and volumes.ndim == 1 + 1 + len(SHAPE) and volumes.shape[1] > 1


def check_same(config: msgspec.Struct, supported: msgspec.Struct) -> None:
    """Refuse what only another version of this program can show a member."""
    if config != supported:
        raise ContractError(
            f"expected {supported}, found {config}; use the version of this program that made it"
        )


def _warn_of_few_frames(path: Path, reader: VideoReader, seconds: float) -> None:
    if are_few_frames(reader.recorded_fps, seconds):
        length = f"{seconds:.2g} seconds with {reader.recorded_fps:.3g} frames a second"
        log.warning(
            f"{path}: expected {LEAST_FRAMES} frames or more to see motion, found {length}; "
            "the answer means little"
        )

"""A trained model: show it videos, and it says what it sees.

A model has one or several members, whose probabilities are averaged. So that the answers are those
of the workflow's test to the last digit, the number of a video's clips that are computed together
and the number of PyTorch's threads are the test's: several videos are looked at side by side, each
in one thread.

K classes, E columns of an embedding.
"""

import sys
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial
from itertools import islice
from pathlib import Path
from typing import TYPE_CHECKING, Any, cast, overload

import cv2
import msgspec
import numpy as np
from numpy.typing import NDArray
from threadpoolctl import threadpool_limits  # type: ignore[import-untyped]

from pipelines.classifiers.feature_classifier import Score, raised
from pipelines.inference.event_member import Events, EventsConfig

# Those that are named twice are here for users' programs.
from pipelines.inference.members import EncoderConfig as EncoderConfig
from pipelines.inference.members import (
    FeatureMember,
    LooksConfig,
    LooksMember,
    Member,
    Motion,
    Part,
    Window,
)
from pipelines.inference.members import MotionConfig as MotionConfig
from pipelines.inference.members import NetworkConfig as NetworkConfig
from pipelines.inference.paths import video_paths
from pipelines.io.arrays import Arrays, FloatArray, below
from pipelines.io.errors import ConfigError, MachineError, UnreadableVideoError
from pipelines.io.threads import in_order, num_processors
from pipelines.video.container import video_seconds

# PyTorch takes seconds to import, and the default's models do without.
if TYPE_CHECKING:
    from pipelines.clips.transforms import Transform
    from pipelines.inference.networks import Network
    from pipelines.models.heads import Classifier

# A video's clips take up to a GB while a large network computes.
MAX_THREADS = 8

MemberConfig = NetworkConfig | MotionConfig | EncoderConfig | EventsConfig | LooksConfig


class ModelConfig(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """A model's `config.json` holds all that is needed to feed it."""

    classes: tuple[str, ...]  # Class names, in the order of the probabilities.
    # Median length of the labelled clips, in seconds. The model sees so much of a long recording at
    # once.
    clip_seconds: float
    members: tuple[MemberConfig, ...]  # The classifiers whose probabilities are averaged.
    weights_sha256: str = ""  # Checksum of `model.safetensors`.
    power: float = 1.0  # The mean is raised to this power. More than 1 makes answers surer.
    # A video that is less familiar than this gets no class, see `classifiers.familiarity`. With
    # null every video gets one.
    least_familiarity: float | None = None


@dataclass(frozen=True)
class Prediction:
    """What a model sees in a video, or in a part of it."""

    video: str
    predicted: str
    probabilities: Mapping[str, float]  # by class, sum 1
    # Of length 1, shape (E,): similar videos have a large product.
    embedding: FloatArray = field(repr=False, compare=False)
    # Seconds from the begin of a recording to that of the part; None for whole videos.
    start: float | None = None
    end: float | None = None  # likewise
    # If set, the video is unlike anything that was learned, and `predicted` only the closest class.
    is_unfamiliar: bool = False

    @property
    def remark(self) -> str:
        """Why the answer means little, if it does."""
        if self.is_unfamiliar:
            return "unlike anything I learned"
        # Only a model that sees motion alone gives an empty embedding.
        return "" if self.embedding.any() else "nothing moves"

    @property
    def answer(self) -> str:
        """The class as tables show it: "" for an unfamiliar video."""
        return "" if self.is_unfamiliar else self.predicted

    @property
    def probability(self) -> float:
        return self.probabilities[self.predicted]


@dataclass(frozen=True)
class Unusable:
    """A video that cannot be read, and why: it is damaged, or the machine cannot read it now."""

    video: str
    error: UnreadableVideoError | MachineError


class Model:
    """Says what is seen in videos; `pipelines.load_model` reads one from its folder.

    Attributes:
        config: What the members are and what they are shown.
        members: Whose probabilities are averaged.
    """

    def __init__(self, config: ModelConfig, arrays: Arrays, device: str | None = None) -> None:
        """Build it from its weights; `device` is where networks compute, see `load_model`."""
        self.config = config
        self.members = [
            _build_member(member, config.classes, below(f"{number}.", arrays), device)
            for number, member in enumerate(config.members)
        ]

    @property
    def classes(self) -> tuple[str, ...]:
        """Names in the order of the network's outputs."""
        return self.config.classes

    @property
    def network(self) -> "Classifier":
        """The PyTorch module: clips (N, 3, T, S, S) to logits (N, K)."""
        return self.only_network().network

    @property
    def transform(self) -> "Transform":
        """The PyTorch module that makes the network's input of RGB frames, (N, T, H, W, 3).

        The frames are `config.members[0].clips.stride` apart at `frames.target_fps` per second.
        """
        transforms = self.only_network().transforms()
        return transforms[len(transforms) // 2]

    def only_network(self) -> "Network":
        """The one member, which must be a network."""
        if [type(member) for member in self.config.members] == [NetworkConfig]:
            return cast("Network", self.members[0])
        raise ConfigError(
            "expected a model that is one network, found none or several. The default model has "
            "none; `compare: [motionfit]` in the target of its settings trains one"
        )

    # A text is a sequence of texts, too.
    @overload
    def predict(self, videos: str | Path) -> Prediction: ...  # type: ignore[overload-overlap]
    @overload
    def predict(self, videos: Iterable[str | Path]) -> list[Prediction]: ...
    def predict(self, videos: str | Path | Iterable[str | Path]) -> Prediction | list[Prediction]:
        """Classify one video, or several; the videos in a folder give a list, too.

        Raises:
            UnreadableVideoError: If one cannot be read; `results` goes on with the next.
        """
        if isinstance(videos, str | Path):
            predictions = self.predict([videos])
            return predictions if Path(videos).is_dir() else predictions[0]
        paths = [
            path
            for given in videos
            for path in (video_paths([str(given)]) if Path(given).is_dir() else [given])
        ]
        return [usable(result) for result in self.results(paths)]

    def of_features(self, video: str | Path, *features: NDArray[np.floating]) -> Prediction:
        """Classify a video whose features are known.

        Args:
            video: Its path, which is not opened.
            features: For each member what it takes: from `FrozenEncoder.encode` for an encoder,
                from `Looks.encode` for looks, else from `motion_volume`.
        """
        members = [member for member in self.members if isinstance(member, FeatureMember)]
        if not self.takes_features or len(features) != len(members):
            raise ConfigError(
                f"expected a model with {len(features)} classifiers of features alone, found "
                f"{', '.join(type(member).__name__.lower() for member in self.members)}"
            )
        pairs = zip(members, features, strict=True)
        return self._combined(video, [member.score_features(array) for member, array in pairs])

    @property
    def takes_features(self) -> bool:
        """Whether `of_features` works for this model."""
        return all(isinstance(member, FeatureMember) for member in self.members)

    def timeline(
        self, video: str | Path, every: float, shown: float | None = None
    ) -> list[Prediction]:
        """Classify a long recording part by part.

        Args:
            video: Path.
            every: Length of a part in seconds.
            shown: Seconds around a part that the model is shown; as long as a training clip where
                absent.

        Raises:
            UnreadableVideoError: If it cannot be read to the end.
        """
        return [usable(result) for result in self.results([video], every, shown)]

    def embed(self, videos: str | Path | Iterable[str | Path]) -> FloatArray:
        """Embeddings of length 1, shape (V, E), or (E,) of a single file."""
        answers: Prediction | list[Prediction] = self.predict(videos)
        if isinstance(answers, Prediction):
            return answers.embedding
        return np.stack([prediction.embedding for prediction in answers])

    def results(
        self,
        videos: Iterable[str | Path],
        every: float | None = None,
        shown: float | None = None,
        num_threads: int | None = None,
        num_known: Mapping[str, int] | None = None,
    ) -> Iterator[Prediction | Unusable]:
        """Classify any number of videos or recordings, in their order.

        Args:
            videos: Paths.
            every: See `timeline`; whole videos where absent.
            shown: See `timeline`.
            num_threads: Videos or parts that are looked at side by side; as many as there are
                processors, up to 8, where absent.
            num_known: By recording, how many of its first parts are left out.
        """
        threads = num_threads or min(MAX_THREADS, num_processors())
        if every is None:
            yield from _in_order(self._whole, videos, threads)
            return
        if every <= 0 or (shown is not None and shown <= 0):
            raise ConfigError(f"expected parts of more than 0 seconds, found {every}, {shown}")
        for video in videos:
            first = (num_known or {}).get(str(video), 0)
            parts = self._parts(video, every, max(every, shown or self.config.clip_seconds), first)
            yield from _in_order(self._judged, parts, threads)

    def _whole(self, video: str | Path) -> Prediction | Unusable:
        try:
            scores = [member.score_file(Path(video)) for member in self.members]
        except (UnreadableVideoError, MachineError) as error:
            return Unusable(str(video), error)
        return self._combined(video, scores)

    def _parts(
        self, video: str | Path, every: float, shown: float, first: int
    ) -> Iterator[tuple[str | Path, Sequence[Part]] | Unusable]:
        """What the members are shown of each part; at last why the rest cannot be read."""
        path = Path(video)
        try:
            windows = list(split_recording(video_seconds(path), every, shown))
            streams = [member.parts(path, windows) for member in self.members]
            for parts in islice(zip(*streams, strict=False), first, None):
                yield video, parts
        except (UnreadableVideoError, MachineError) as error:
            yield Unusable(str(video), error)

    def _judged(self, shown: tuple[str | Path, Sequence[Part]] | Unusable) -> Prediction | Unusable:
        if isinstance(shown, Unusable):
            return shown
        video, parts = shown
        scores = [member.score_part(part) for member, part in zip(self.members, parts, strict=True)]
        return self._combined(video, scores, parts[0].window)

    def _combined(
        self, video: str | Path, scores: Sequence[Score], window: Window | None = None
    ) -> Prediction:
        """The members' probabilities averaged, their embeddings side by side."""
        weights = np.array([member.weight for member in self.config.members], np.float32)
        pairs = list(zip(weights / weights.sum(), scores, strict=True))
        total = np.sum([weight * score.probabilities for weight, score in pairs], axis=0)
        total = raised(total, self.config.power)
        embedding = np.concatenate([np.sqrt(weight) * score.embedding for weight, score in pairs])
        return Prediction(
            video=str(video),
            predicted=self.classes[int(total.argmax())],
            probabilities=dict(zip(self.classes, total.tolist(), strict=True)),
            embedding=embedding,
            start=window.start if window else None,
            end=window.end if window else None,
            is_unfamiliar=bool(embedding.any()) and self._is_unfamiliar(scores),
        )

    def _is_unfamiliar(self, scores: Sequence[Score]) -> bool:
        parts = [score.familiarity for score in scores if score.familiarity is not None]
        least = self.config.least_familiarity
        return least is not None and bool(parts) and float(np.sum(parts, axis=0).max()) < least


def split_recording(seconds: float, every: float, shown: float) -> Iterator[Window]:
    """Parts side by side that cover a recording; the last is up to half a part longer or shorter.

    >>> [(part.start, part.end) for part in split_recording(3.2, every=1, shown=2)]
    [(0, 1), (1, 2), (2, 3.2)]
    >>> [(part.shown_from, part.shown_to) for part in split_recording(4, every=1, shown=2)]
    [(0, 2), (0.5, 2.5), (1.5, 3.5), (2, 4)]
    """
    last = max(1, round(seconds / every)) - 1
    for number in range(last + 1):
        start = number * every
        end = seconds if number == last else start + every
        shown_from = max(0, min((start + end - shown) / 2, seconds - shown))
        yield Window(start, end, shown_from, min(seconds, max(end, shown_from + shown)))


def num_parts(path: Path, every: float | None) -> int:
    """So many results `Model.results` has of a video that can be read."""
    if every is None:
        return 1
    try:
        return sum(1 for _ in split_recording(video_seconds(path), every, every))
    except (UnreadableVideoError, MachineError):
        return 1


def _in_order(
    function: Callable[[Any], Prediction | Unusable], items: Iterable[Any], num_threads: int
) -> Iterator[Prediction | Unusable]:
    """See `in_order`; each thread computes alone."""
    torch = sys.modules.get("torch")  # where a member needs it
    threads_before = torch.get_num_threads() if torch else 1, cv2.getNumThreads()
    cv2.setNumThreads(1)
    try:
        with threadpool_limits(1, "blas"):
            alone = partial(torch.set_num_threads, 1) if torch else None
            yield from in_order(function, items, num_threads, alone)
    finally:
        if torch:
            torch.set_num_threads(threads_before[0])
        cv2.setNumThreads(threads_before[1])


def _build_member(
    config: MemberConfig, classes: Sequence[str], arrays: Arrays, device: str | None
) -> Member:
    """The member that a part of a model's config and weights describe."""
    if isinstance(config, EventsConfig):
        return Events(config, classes, arrays)
    if isinstance(config, MotionConfig):
        return Motion(config, len(classes), arrays)
    if isinstance(config, LooksConfig):
        return LooksMember(config, len(classes), arrays)
    from pipelines.inference.networks import Encoder, Network

    if isinstance(config, EncoderConfig):
        return Encoder(config, len(classes), arrays, device)
    return Network(config, len(classes), arrays, device)


def usable(result: Prediction | Unusable) -> Prediction:
    if isinstance(result, Unusable):
        raise result.error
    return result

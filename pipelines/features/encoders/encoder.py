"""The interface of all features: an encoder turns a video, or its windows, into unit vectors.

Several videos or windows are encoded in parallel, each in one thread.

Shapes: V videos, E embedding dimensions.
"""

import logging
from abc import ABC, abstractmethod
from collections.abc import Callable, Generator, Iterable, Iterator, Mapping, Sequence
from contextlib import closing
from dataclasses import KW_ONLY, dataclass, field, replace
from pathlib import Path
from typing import Any, Self, cast

import numpy as np

from pipelines.features.encoders.encoder_description import Description
from pipelines.features.encoders.library_threads import limit_worker, single_threaded
from pipelines.features.encoders.video_inputs import (
    CheckedVideo,
    VideoInput,
    as_file,
    check_videos,
    is_collection,
    name_of,
)
from pipelines.features.encoders.windows import FrameSource, Part, split_recording
from pipelines.io.arrays import FloatArray
from pipelines.io.errors import ConfigError, DatasetError, MachineError, UnreadableVideoError
from pipelines.io.system import slashed
from pipelines.io.threads import in_order, num_processors
from pipelines.video.frame_size import on_small_frames
from pipelines.video.frame_times import check_rate
from pipelines.video.video_paths import list_videos

# Limit on videos processed in parallel: a large network needs up to 1 GB of memory for each.
MAX_THREADS = 8

log = logging.getLogger(__name__)


@dataclass(frozen=True)
class Embedding:
    """The features of a video, or of a segment of a recording.

    Attributes:
        video: Path of the video, or `<memory>`.
        embedding: Unit vector of shape (E,). Similar videos have a large dot product.
        start: Start of the segment in seconds; None for a whole video.
        end: End of the segment in seconds; None for a whole video.
    """

    video: str
    embedding: FloatArray = field(repr=False, compare=False)
    _: KW_ONLY
    start: float | None = None
    end: float | None = None

    def renamed(self, video: str) -> Self:
        return replace(self, video=video)

    def class_cells(self) -> dict[str, Any]:
        """Return the values of a table's `ClassCells`, which only a classifier has."""
        return {}


@dataclass(frozen=True)
class Unusable:
    """A video that is damaged, lacks a frame rate or can't be read at present, with its error."""

    video: str
    error: UnreadableVideoError | DatasetError | MachineError


class Encoder[Result: Embedding = Embedding](ABC):
    """A model that embeds videos. Create it with `pipelines.load_model`.

    Attributes:
        description: Its `name`, the `digest` of its weights, and its `settings`.
        window_seconds: The default length of the window around a segment. For a classifier, it is
            the median length of its training clips.
    """

    description: Description
    window_seconds: float = 2.0
    sources: Sequence[FrameSource]  # Each gives `encode_window` one part.
    min_side_px = 0  # Shorter side of the smallest training video; 0 if unknown.
    checkpoint_path: Path | None = None  # The `model.pt` of a network that was pretrained here.
    uses_torch = uses_onnx = is_detector = False
    class_settings: dict[str, Any] = {}  # noqa: RUF012 - what else decides a classifier's classes

    @abstractmethod
    def encode(self, path: Path) -> FloatArray:
        """Return the unit vector (E,) of a whole video."""

    @abstractmethod
    def encode_window(self, parts: Sequence[Part]) -> FloatArray:
        """Return the unit vector (E,) of one window."""

    def untrained(self) -> Encoder | None:
        """Return this encoder with random weights, as a baseline; None if it has none."""
        return None

    def for_table(self, stored: Description) -> Encoder[Any]:
        """Return the version of this encoder that embeds queries for a table."""
        return self

    def embed(
        self, videos: VideoInput | Iterable[VideoInput], fps: float | None = None
    ) -> FloatArray:
        """Return unit-length embeddings of shape (V, E), or (E,) for a single video.

        Args:
            videos: A video, a folder of videos, or an iterable of either. A video is a path, a
                file's bytes, a binary file, or RGB frames as a uint8 array (T, H, W, 3).
            fps: Frame rate of the arrays, which need it. Other videos have their own.

        Raises:
            UnreadableVideoError: If a video can't be read. Use `results` to skip such videos.
            ConfigError: If the input is of another type or shape.
        """
        results = self._all_results(videos, fps)
        if not isinstance(results, list):
            return results.embedding
        if not results:
            raise ConfigError("expected at least one video to embed, found none")
        return np.stack([result.embedding for result in results])

    def embed_text(self, text: str) -> FloatArray:
        """Return a text's unit vector (E,), for [X-CLIP's search](features.md#search-by-text)."""
        raise ConfigError(f"expected X-CLIP to embed a text, found {self.description.name}")

    def timeline(self, video: str | Path, every: float, shown: float | None = None) -> list[Result]:
        """Return a result for each consecutive segment of a recording, from a sliding window.

        Args:
            video: Path of the recording.
            every: Length of a segment in seconds.
            shown: Length of the window around each segment that the model receives, in seconds.
                Defaults to `window_seconds`.

        Raises:
            UnreadableVideoError: If the recording can't be read to its end.
        """
        return [usable(result) for result in self.results([video], every, shown)]

    def results(
        self,
        videos: VideoInput | Iterable[VideoInput],
        every: float | None = None,
        shown: float | None = None,
        num_threads: int | None = None,
        num_known: Mapping[str, int] | None = None,
        fps: float | None = None,
    ) -> Iterator[Result | Unusable]:
        """Yield results in input order, and an `Unusable` for each unreadable video.

        Args:
            videos: One or more videos, as for `embed`, but no folders. `every` needs paths.
            every: Segment length in seconds. If None, each video is embedded as a whole.
            shown: Length of the context window around each segment in seconds, see `timeline`.
            num_threads: Number of videos or segments processed in parallel. Defaults to the number
                of processors, at most 8.
            num_known: Number of leading segments to skip for each recording, to resume a run.
            fps: Frame rate of the videos that are arrays.
        """
        if every is None:
            yield from self._in_order(self._try_video, check_videos(videos, fps), num_threads)
            return
        if every <= 0 or (shown is not None and shown <= 0):
            raise ConfigError(f"expected positive `every` and `shown`, found {every} and {shown}")
        for video in check_videos(videos, fps):
            if not isinstance(video, str):
                raise ConfigError("expected the path of a recording, found a video in memory")
            first = (num_known or {}).get(slashed(video), 0)
            parts = self._parts(video, every, max(every, shown or self.window_seconds), first)
            yield from self._in_order(self._try_window, parts, num_threads)

    def _video_result(self, video: str, path: Path) -> Result:
        """Wrap `encode`. A classifier overrides this and `_window_result`, to add its classes."""
        return cast("Result", Embedding(video, self.encode(path)))

    def _window_result(self, video: str, parts: Sequence[Part]) -> Result:
        start, end, *_ = parts[0].window
        return cast("Result", Embedding(video, self.encode_window(parts), start=start, end=end))

    def _list_folder(self, folder: str) -> list[str]:
        return list_videos([folder])

    def _all_results(
        self, videos: VideoInput | Iterable[VideoInput], fps: float | None
    ) -> Result | list[Result]:
        is_single = not is_collection(videos)
        checked: list[CheckedVideo] = []
        for video in check_videos(videos, fps):
            if isinstance(video, str) and Path(video).is_dir():
                checked += self._list_folder(video)
                is_single = False
            else:
                checked.append(video)
        with closing(self._in_order(self._try_video, checked)) as results:
            usable_results = [usable(result) for result in results]
        return usable_results[0] if is_single else usable_results

    def _try_video(self, video: CheckedVideo) -> Result | Unusable:
        try:
            with as_file(video) as path:
                result = self._video_result(name_of(video), path)
                self._warn_if_small(path, name_of(video))
        except (UnreadableVideoError, MachineError) as error:
            return Unusable(name_of(video), error)
        return result

    def _try_window(self, item: tuple[str, Sequence[Part]] | Unusable) -> Result | Unusable:
        return item if isinstance(item, Unusable) else self._window_result(*item)

    def _warn_if_small(self, video: Path, name: str = "") -> None:
        for remark in on_small_frames(video, self.min_side_px, name):
            log.warning("%s", remark)

    def _parts(
        self, video: str, every: float, shown: float, first: int
    ) -> Iterator[tuple[str, Sequence[Part]] | Unusable]:
        """Yield the sources' parts for each segment, then an `Unusable` if decoding fails."""
        path = Path(video)
        try:
            check_rate(path)
            windows = split_recording(path, every, shown)
            self._warn_if_small(path)
            streams = [source.parts(path, windows, first) for source in self.sources]
            for parts in zip(*streams, strict=False):
                yield slashed(video), parts
        except (UnreadableVideoError, DatasetError, MachineError) as error:
            yield Unusable(slashed(video), error)

    def _in_order[Item](
        self,
        function: Callable[[Item], Result | Unusable],
        items: Iterable[Item],
        num_threads: int | None = None,
    ) -> Generator[Result | Unusable]:
        """Map over items in parallel, in order; OpenCV, BLAS and PyTorch use one thread."""
        num_threads = num_threads or min(MAX_THREADS, num_processors())
        with single_threaded:
            yield from self._finish(in_order(function, items, num_threads, limit_worker))

    def _finish(self, results: Iterator[Result | Unusable]) -> Iterator[Result | Unusable]:
        """Complete the threads' results. A network on a GPU computes them here, in batches."""
        return results


def usable[Result](result: Result | Unusable) -> Result:
    if isinstance(result, Unusable):
        raise result.error
    return result

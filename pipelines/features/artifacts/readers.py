"""One interface to the stores of all cached artifacts: NumPy arrays by video."""

from abc import abstractmethod
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from pathlib import Path

import numpy as np

from pipelines.features.artifacts.image_store import PREFIXES, ImageStore
from pipelines.features.flow.edge_store import EdgeStore
from pipelines.features.flow.extract_flow import FlowStore
from pipelines.io.arrays import IntArray
from pipelines.io.errors import listed
from pipelines.io.features_store import FeatureStore
from pipelines.video.frame_store import FrameStore
from pipelines.video.ragged_store import Row


class Artifact(Mapping[str, Row]):
    """A read-only mapping from video ids to NumPy arrays, which `load_artifact` returns.

    `artifact[video_id]` reads a whole video from disk.
    """

    def __init__(self, video_ids: Iterable[str]) -> None:
        self._video_ids = dict.fromkeys(sorted(video_ids))

    def __iter__(self) -> Iterator[str]:
        return iter(self._video_ids)

    def __len__(self) -> int:
        return len(self._video_ids)

    def __contains__(self, video_id: object) -> bool:
        return video_id in self._video_ids

    def __getitem__(self, video_id: str) -> Row:
        return self.read(video_id)

    def read(self, video_id: str, start: int = 0, stop: int | None = None) -> Row:
        """Return `artifact[video_id][start:stop]`, without reading the rest of a long video."""
        self._check(video_id)
        return self._read(video_id, slice(start, stop))

    def frame_ranges(self, video_id: str) -> IntArray:
        """Return the first and last frame (from 0) that each row is computed from: (rows, 2).

        A Fisher vector describes a whole video, and raises a TypeError.
        """
        self._check(video_id)
        return np.stack(self._first_and_last(video_id), axis=1)

    def _check(self, video_id: str) -> None:
        if video_id not in self:
            raise KeyError(f"expected an id such as {listed([*self], 2)}, found {video_id!r}")

    @abstractmethod
    def _read(self, video_id: str, rows: slice) -> Row: ...

    @abstractmethod
    def _first_and_last(self, video_id: str) -> tuple[IntArray, IntArray]: ...


class _ByFrame(Artifact):
    """An artifact with one row per frame: frames, flow or motion maps."""

    def __init__(self, store: FrameStore | FlowStore | EdgeStore) -> None:
        super().__init__(store.index)
        self._store = store

    def _read(self, video_id: str, rows: slice) -> Row:
        first, last = self._first_and_last(video_id)
        # A motion map belongs to the later of its two frames.
        frames = last if isinstance(self._store, EdgeStore) else first
        return self._store.read(video_id, frames[rows])

    def _first_and_last(self, video_id: str) -> tuple[IntArray, IntArray]:
        first = np.arange(self._store.index[video_id].num_rows)
        frame_gap = self._store.num_frames[video_id] - len(first)
        return first, first + frame_gap


class _Images(Artifact):
    def __init__(self, paths: Sequence[Path]) -> None:
        self._store = ImageStore(paths)
        super().__init__(self._store.index)

    def _read(self, video_id: str, rows: slice) -> Row:
        store, indices = self._store, self._first_and_last(video_id)[0][rows]
        if store.kind == "frame_images":
            return store.read(video_id, "img", indices)
        return store.read_motion(video_id, indices)

    def _first_and_last(self, video_id: str) -> tuple[IntArray, IntArray]:
        store = self._store
        first = np.arange(store.index[video_id].num_rows // len(store.prefixes))
        frame_gap = 1 if store.kind in ("flow_images", "float_flow") else store.first_frame
        return first, first + frame_gap


class _FisherVectors(Artifact):
    def __init__(self, paths: Sequence[Path]) -> None:
        from pipelines.features.trajectories.encode_fisher import stream_vectors  # slow to import

        self._vectors: dict[str, Row] = {}
        for shard in stream_vectors(paths):
            self._vectors.update(zip(shard.video_ids, shard.vectors, strict=True))
        super().__init__(self._vectors)

    def _read(self, video_id: str, rows: slice) -> Row:
        return self._vectors[video_id][rows].copy()

    def _first_and_last(self, video_id: str) -> tuple[IntArray, IntArray]:
        raise TypeError(f"the Fisher vector of {video_id} describes the whole video")


class _ClipFeatures(Artifact):
    def __init__(self, paths: Sequence[Path]) -> None:
        self._store = FeatureStore(paths)
        super().__init__(self._store.video_ids)

    def _read(self, video_id: str, rows: slice) -> Row:
        return self._store.read(video_id).features[rows]

    def _first_and_last(self, video_id: str) -> tuple[IntArray, IntArray]:
        clips = self._store.read(video_id)
        return clips.first_frame, clips.last_frame


class _PseudoLabels(Artifact):
    """One dataset's pseudo-labels, from a table that may cover several datasets."""

    def __init__(self, path: Path, dataset: str) -> None:
        from pipelines.features.clustering.assign_pseudolabels import PseudoLabels  # slow to import

        self._table = PseudoLabels(path)
        super().__init__(key for key in self._table.video_ids if key.startswith(f"{dataset}/"))

    def _read(self, video_id: str, rows: slice) -> Row:
        return self._table.units(video_id)[2][rows].copy()

    def _first_and_last(self, video_id: str) -> tuple[IntArray, IntArray]:
        return self._table.units(video_id)[:2]


_SHARD_READERS: dict[str, Callable[[Sequence[Path]], Artifact]] = {
    "frames": lambda paths: _ByFrame(FrameStore(paths)),
    "flow": lambda paths: _ByFrame(FlowStore(paths)),
    "edges": lambda paths: _ByFrame(EdgeStore(paths)),
    "fisher": _FisherVectors,
    "features": _ClipFeatures,
    **dict.fromkeys(PREFIXES, _Images),
}


def open_files(kind: str, dataset: str, paths: Sequence[Path]) -> Artifact:
    if kind == "pseudolabels":
        return _PseudoLabels(paths[0], dataset)
    return _SHARD_READERS[kind](paths)

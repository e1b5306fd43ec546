"""Tracks in HDF5 files: of DeepLabCut, SLEAP's analysis files, idtracker.ai and movement (netCDF).

Sources: deeplabcut/pose_estimation_pytorch/apis/videos.py (3.0), sleap_io/io/analysis_h5.py (0.9),
idtrackerai/utils/trajectories_io.py (6.0) and movement/validators/datasets.py (0.15).
"""

import json
import pickletools
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path

import h5py
import numpy as np

from pipelines.annotations.tracks import Tracks, boxes_around, boxes_at, by_frame, deeplabcut_boxes

# Frames that are in memory with all their points.
CHUNK = 50_000
# Gets the file's path, the open file, and how many rows are read at most.
Reader = Callable[[Path, h5py.File, int | None], Tracks]


def has_tracks(path: Path) -> bool:
    try:
        with h5py.File(path, "r", locking=False) as file:
            return _reader(file) is not None
    except OSError:
        return False


def read_store(path: Path, max_rows: int | None) -> Tracks:
    with h5py.File(path, "r", locking=False) as file:
        if read := _reader(file):
            return read(path, file, max_rows)
    raise ValueError("other data")


def _reader(file: h5py.File) -> Reader | None:
    if "track_names" in file:
        return _sleap
    if "trajectories" in file:
        return _idtracker
    if "position" in file and "time" in file:
        return _movement
    return _deeplabcut if "df_with_missing" in file or "tracks/table" in file else None


def _texts(values: Iterable[bytes | str]) -> list[str]:
    return [value.decode() if isinstance(value, bytes) else str(value) for value in values]


def _chunks(num_rows: int, max_rows: int | None) -> Iterator[slice]:
    end = min(num_rows, max_rows or num_rows)
    return (slice(first, min(first + CHUNK, end)) for first in range(0, end, CHUNK))


def _sleap(path: Path, file: h5py.File, max_rows: int | None) -> Tracks:
    points = file["tracks"]
    axes = json.loads(points.attrs.get("dims", '["track", "xy", "node", "frame"]'))
    order = [axes.index(name) for name in ("track", "frame", "node", "xy")]
    before = (slice(None),) * order[1]
    chunks = _chunks(points.shape[order[1]], max_rows)
    boxes = np.hstack([boxes_around(points[*before, rows].transpose(order)) for rows in chunks])
    return by_frame(path, _texts(file["track_names"]) or [""], np.arange(boxes.shape[1]), boxes)


def _idtracker(path: Path, file: h5py.File, max_rows: int | None) -> Tracks:
    centres = file["trajectories"][:max_rows].swapaxes(0, 1)
    subjects = _texts(file.attrs.get("identities_labels", range(1, len(centres) + 1)))
    boxes = boxes_at(centres, float(np.nan_to_num(file.attrs.get("body_length", 0.0))))
    return by_frame(path, subjects, np.arange(boxes.shape[1]), boxes)


def _movement(path: Path, file: h5py.File, max_rows: int | None) -> Tracks:
    def read(name: str, rows: slice) -> np.ndarray:
        """A variable by individual, time, keypoint if it has any, and space."""
        # Their names lost the plural after version 0.15.
        axes = [axis[0].name.strip("/").removesuffix("s") for axis in file[name].dims]
        order = [axes.index(a) for a in ("individual", "time", "keypoint", "space") if a in axes]
        values = file[name][*(slice(None),) * axes.index("time"), rows].transpose(order)
        if values.shape[-1] != 2:
            raise ValueError("points in space; use the file of this camera")
        return values if "individual" in axes else values[None]

    def boxes_in(rows: slice) -> np.ndarray:
        position = read("position", rows)
        if position.ndim == 4:
            return boxes_around(position)
        return boxes_at(position, read("shape", rows) if "shape" in file else 0.0)

    times = file["time"][:max_rows]
    in_seconds = _texts([file.attrs.get("time_unit", "frames")]) == ["seconds"]
    frames = np.rint(times * (np.ravel(file.attrs["fps"])[0] if in_seconds else 1))
    names = file["individual" if "individual" in file else "individuals"][()]
    boxes = np.hstack([boxes_in(rows) for rows in _chunks(len(times), max_rows)])
    return by_frame(path, _texts(np.atleast_1d(names)), frames, boxes)


def _deeplabcut(path: Path, file: h5py.File, max_rows: int | None) -> Tracks:
    """A table of pandas in either of its formats."""
    group = file["df_with_missing" if "df_with_missing" in file else "tracks"]
    if "table" in group:
        table = group["table"]
        blocks = [name for name in table.dtype.names if name.startswith("values_block_")]
        columns = [name for block in blocks for name in _tuples(table.attrs[f"{block}_kind"])]
        frames, values = table.fields("index")[:max_rows], [table.fields(b) for b in blocks]
    else:
        blocks = [f"block{number}" for number in range(group.attrs["nblocks"])]
        columns = [name for block in blocks for name in _multi_index(group, f"{block}_items")]
        frames, values = group["axis1"][:max_rows], [group[f"{b}_values"] for b in blocks]
    parts = [
        deeplabcut_boxes(columns, np.hstack([block[rows] for block in values]))
        for rows in _chunks(len(frames), max_rows)
    ]
    return by_frame(path, parts[0][0], frames, np.hstack([boxes for _, boxes in parts]))


def _multi_index(group: h5py.Group, name: str) -> Iterator[tuple[str, ...]]:
    levels = [
        np.array(_texts(group[f"{name}_level{level}"]))[group[f"{name}_label{level}"][()]].tolist()
        for level in range(group.attrs[f"{name}_nlevels"])
    ]
    return zip(*levels, strict=True)


def _tuples(pickled: bytes) -> Iterator[tuple[str, ...]]:
    r"""The tuples of texts in a list that PyTables has pickled.

    Nothing is unpickled, which could run code: the texts are picked from the list of instructions.

    >>> [*_tuples(b"(lp0\n(Vnose\np1\nVx\np2\ntp3\na(g1\nVy\np4\ntp5\na.")]
    [('nose', 'x'), ('nose', 'y')]
    """
    texts: list[str] = []
    remembered: dict[object, str] = {}
    for instruction, argument, _ in pickletools.genops(bytes(pickled)):
        if instruction.name in ("UNICODE", "STRING"):
            texts.append(str(argument))
        elif instruction.name == "PUT" and texts:
            remembered[argument] = texts[-1]
        elif instruction.name == "GET":
            texts.append(remembered[argument])
        elif instruction.name == "TUPLE":
            yield tuple(texts)
            texts = []

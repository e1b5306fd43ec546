"""Read HDF5 tracks: DeepLabCut, SLEAP analysis files, idtracker.ai, JABS and movement.

Sources: deeplabcut/pose_estimation_pytorch/apis/videos.py (3.0), sleap_io/io/analysis_h5.py (0.9),
idtrackerai/utils/trajectories_io.py (6.0), jabs/pose_estimation/pose_est_v2.py to v4.py, and
movement/validators/datasets.py (0.15).
"""

import json
import pickletools
from collections.abc import Generator, Iterable, Iterator
from contextlib import suppress
from pathlib import Path, PureWindowsPath
from typing import Any

import h5py
import numpy as np

from pipelines.labs.tracks.keypoints import numbered
from pipelines.labs.tracks.tracks import (
    MAX_SUBJECTS,
    MIN_LIKELIHOOD,
    PIXELS,
    Request,
    TrackHeader,
    Tracks,
    boxes_at,
    by_frame,
    centroid_boxes,
    deeplabcut_header,
    deeplabcut_tracks,
    has_low_score,
    is_unseen,
    with_idtracker_attributes,
)
from pipelines.video.frame_times import frame_times
from pipelines.video.tracker_names import is_track_file

# Number of frames whose keypoints are in memory at once.
CHUNK = 50_000
# JABS files don't name their keypoints.
JABS_KEYPOINTS = (
    *("nose", "left_ear", "right_ear", "base_neck", "left_front_paw", "right_front_paw"),
    *("center_spine", "left_rear_paw", "right_rear_paw", "base_tail", "mid_tail", "tip_tail"),
)


def open_store(path: Path) -> Generator[Any]:
    with h5py.File(path, "r", locking=False) as file:
        yield file


def _attribute(node: h5py.HLObject, name: str) -> str:
    value = node.attrs.get(name, "")
    return "" if isinstance(value, h5py.Empty) else "".join(_texts(np.ravel(value)))


def _texts(values: Iterable[bytes | str]) -> list[str]:
    return [value.decode() if isinstance(value, bytes) else str(value) for value in values]


def _chunks(num_rows: int, max_rows: int | None) -> Iterator[slice]:
    end = min(num_rows, max_rows or num_rows)
    return (slice(first, min(first + CHUNK, end)) for first in range(0, end, CHUNK))


def recognise_sleap(file: h5py.File) -> TrackHeader | None:
    if "track_names" not in file:
        return None
    return TrackHeader(tuple(_texts(np.ravel(file.get("video_path", ())))))


def read_sleap(file: h5py.File, request: Request) -> Tracks:
    path, _, max_rows, keypoints = request

    def read(name: str, default_axes: list[str], rows: slice) -> np.ndarray:
        """Read a dataset with axes (track, frame, node) or (track, frame, node, xy)."""
        axes = json.loads(_attribute(file[name], "dims") or "null") or default_axes
        order = [axes.index(axis) for axis in ("track", "frame", "node", "xy") if axis in axes]
        return np.asarray(file[name][*(slice(None),) * order[1], rows].transpose(order))

    def boxes_in(rows: slice) -> np.ndarray:
        points = read("tracks", ["track", "xy", "node", "frame"], rows).astype(np.float32)
        if "point_scores" in file:
            points[has_low_score(read("point_scores", ["track", "node", "frame"], rows))] = np.nan
        return keypoints.add_poses(_texts(file.get("node_names", ())), np.r_[rows], points)

    axes = json.loads(_attribute(file["tracks"], "dims") or "null")
    num_frames = file["tracks"].shape[axes.index("frame") if axes else -1]
    boxes = np.hstack([boxes_in(rows) for rows in _chunks(num_frames, max_rows)])
    subjects = _texts(file["track_names"]) or [""]
    if len(subjects) != len(boxes):
        raise ValueError("several animals without tracks; track them in SLEAP")
    tracks = by_frame(path, subjects, np.arange(boxes.shape[1]), boxes)
    video = json.loads(_attribute(file, "video_backend_metadata") or "{}")  # from sleap-io
    return tracks._replace(fps=float(video.get("fps") or 0))


def recognise_jabs(file: h5py.File) -> TrackHeader | None:
    return TrackHeader() if "poseest/points" in file else None


def read_jabs(file: h5py.File, request: Request) -> Tracks:
    """Read JABS points (frame, instance slot, keypoint, yx). Version 2 files have no slot axis."""
    path, _, max_rows, keypoints = request
    group = file["poseest"]
    num_frames, *slots, num_keypoints, _ = group["points"].shape
    subjects, identities = [""], None
    if "instance_embed_id" in group:
        # Stored identities count from 1, and 0 is an empty slot. Name animals from 0, as JABS does.
        identities = np.where(group["id_mask"][()], 0, group["instance_embed_id"][()])
        names = _texts(group.get("external_identity_mapping", ()))
        subjects = names or [*map(str, range(min(int(identities.max()), MAX_SUBJECTS + 1)))]
    elif slots not in ([], [1]):
        raise ValueError("several animals without identities; use pose files of version 4 or later")

    def boxes_in(rows: slice) -> np.ndarray:
        points = group["points"][rows][..., ::-1].astype(np.float32)
        points[group["confidence"][rows] < MIN_LIKELIHOOD] = np.nan
        points = points.reshape(len(points), -1, num_keypoints, 2)
        if identities is None:
            return keypoints.add_poses(JABS_KEYPOINTS, np.r_[rows], points.swapaxes(0, 1))
        by_animal = np.full((len(subjects), len(points), num_keypoints, 2), np.nan, np.float32)
        frames, slot = np.nonzero(identities[rows])
        by_animal[identities[rows][frames, slot] - 1, frames] = points[frames, slot]
        return keypoints.add_poses(JABS_KEYPOINTS, np.r_[rows], by_animal)

    boxes = np.hstack([boxes_in(rows) for rows in _chunks(num_frames, max_rows)])
    return by_frame(path, subjects, np.arange(boxes.shape[1]), boxes)


def recognise_idtracker(file: h5py.File) -> TrackHeader | None:
    if not isinstance(file.get("trajectories"), h5py.Dataset):
        return None
    return TrackHeader(tuple(_texts(file.attrs.get("video_paths", ()))))


def read_idtracker(file: h5py.File, request: Request) -> Tracks:
    path, _, max_rows, _ = request
    centres = file["trajectories"][:max_rows].swapaxes(0, 1)
    subjects = numbered(len(centres))
    tracks = by_frame(path, subjects, np.arange(centres.shape[1]), centroid_boxes(centres))
    lists = {
        name: _texts(file.attrs.get(name, ())) for name in ("identities_labels", "video_paths")
    }
    return with_idtracker_attributes(tracks, {**file.attrs, **lists})


def _space_unit(file: h5py.File) -> str:
    unit = _attribute(file["position"], "space_unit") or _attribute(file, "space_unit")
    return "" if unit.casefold() in PIXELS else unit


def recognise_movement(file: h5py.File) -> TrackHeader | None:
    if "position" not in file or "time" not in file:
        return None
    return TrackHeader(is_in_pixels=len(file.get("space", "xy")) == 2 and not _space_unit(file))


def read_movement(file: h5py.File, request: Request) -> Tracks:
    path, video, max_rows, keypoints = request

    def labels(axis: str) -> list[str]:
        values = next((file[name][()] for name in (axis, f"{axis}s") if name in file), "")
        return _texts(np.atleast_1d(values))

    def read(name: str, rows: slice) -> np.ndarray:
        """Read a variable as (individual, time, keypoint, space); missing axes get length 1."""
        # The `movement` package used plural dimension names up to version 0.15.
        axes = [axis[0].name.strip("/").removesuffix("s") for axis in file[name].dims]
        wanted = ("individual", "time", "keypoint", "space")
        values = file[name][*(slice(None),) * axes.index("time"), rows]
        values = values.transpose([axes.index(axis) for axis in wanted if axis in axes])
        return np.expand_dims(values, tuple(n for n, axis in enumerate(wanted) if axis not in axes))

    log = _attribute(file["position"], "log")
    has_likelihoods = "shape" not in file and _attribute(file, "source_software") != "SLEAP"

    def boxes_in(rows: slice) -> np.ndarray:
        position = read("position", rows)
        if position.shape[-1] not in ((2,) if "shape" in file else (2, 3)):
            raise ValueError(f"{position.shape[-1]} spatial axes")
        # If the user already filtered by confidence, keep their threshold and interpolation.
        if "confidence" in file and "filter_by_confidence" not in log:
            scores = read("confidence", rows)
            position = np.where(is_unseen(scores, not has_likelihoods), np.nan, position)
        if "shape" in file:
            return boxes_at(position, read("shape", rows))[:, :, 0]
        return keypoints.add_poses(labels("keypoint"), np.rint(times[rows]), position)

    times = file["time"][()]
    # Guess a missing time unit: xarray drops attributes in arithmetic, and when a single variable
    # is saved.
    time_unit = _attribute(file, "time_unit") or ("seconds" if (times % 1).any() else "frames")
    fps = float(_attribute(file, "fps") or 0)
    if time_unit == "seconds":
        # Recover frame numbers: the `movement` package divided them by its `fps` attribute.
        fps = fps or (1 / np.diff(times).min() if is_track_file(video) else frame_times(video).fps)
        times = times * fps
    boxes = np.hstack([boxes_in(rows) for rows in _chunks(len(times), max_rows)])
    tracks = by_frame(path, labels("individual"), np.rint(times[:max_rows]), boxes)
    is_scaled = '"scale"' in log and not _attribute(file["position"], "space_unit")
    remark = f"{path}: the positions were scaled without a unit; they are read as px"
    return tracks._replace(
        unit=_space_unit(file),
        fps=fps,
        converted_from=PureWindowsPath(_attribute(file, "source_file")).name,
        remarks=(remark,) if is_scaled else (),
    )


def _pose_table(file: h5py.File) -> h5py.Group | None:
    """Find a DataFrame in DeepLabCut's layout, under whichever key pandas has saved it."""
    for key in sorted(file, key=lambda key: key not in ("df_with_missing", "tracks")):
        with suppress(KeyError, TypeError):
            if isinstance(file[key], h5py.Group) and deeplabcut_header(_columns(file[key])):
                return file[key]
    return None


def _blocks(group: h5py.Group) -> list[str]:
    """Return the names of the column blocks, for pandas' "table" and "fixed" formats."""
    if "table" in group:
        return [name for name in group["table"].dtype.names if name.startswith("values_block_")]
    return [f"block{number}" for number in range(group.attrs["nblocks"])]


def _columns(group: h5py.Group) -> list[tuple[str, ...]]:
    if "table" in group:
        kinds = (group["table"].attrs[f"{block}_kind"] for block in _blocks(group))
        return [name for kind in kinds for name in _tuples(kind)]
    return [name for block in _blocks(group) for name in _multi_index(group, f"{block}_items")]


def recognise_deeplabcut(file: h5py.File) -> TrackHeader | None:
    group = _pose_table(file)
    return None if group is None else deeplabcut_header(_columns(group))


def read_deeplabcut(file: h5py.File, request: Request) -> Tracks:
    group, max_rows = _pose_table(file), request.max_rows
    assert group is not None
    columns, blocks = _columns(group), _blocks(group)
    if "table" in group:
        table = group["table"]
        frames, values = table.fields("index")[:max_rows], [table.fields(b) for b in blocks]
    else:
        frames, values = group["axis1"][:max_rows], [group[f"{b}_values"] for b in blocks]

    def chunks(used: list[int]) -> Iterator[tuple[np.ndarray, np.ndarray]]:
        for rows in _chunks(len(frames), max_rows):
            yield frames[rows], np.hstack([block[rows] for block in values])[:, used]

    return deeplabcut_tracks(request, columns, chunks)


def _multi_index(group: h5py.Group, name: str) -> Iterator[tuple[str, ...]]:
    levels = [
        np.array(_texts(group[f"{name}_level{level}"]))[group[f"{name}_label{level}"][()]].tolist()
        for level in range(group.attrs[f"{name}_nlevels"])
    ]
    return zip(*levels, strict=True)


def _tuples(pickled: bytes) -> Iterator[tuple[str, ...]]:
    r"""Extract the string tuples from a list that PyTables has pickled.

    Unpickling could run code, so the strings are read from the opcodes instead.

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

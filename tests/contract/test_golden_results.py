"""Results must not change unless their command's RESULTS_VERSION does.

Each numeric array is compared by a count sketch, which preserves Euclidean distances: a few stored
numbers estimate the norm of the element-wise difference, so signs and positions matter.

After an intended change, raise the version and run
`UPDATE_RESULTS=1 python -m pytest tests/contract/test_golden_results.py`.
"""

import json
import os
from collections import defaultdict
from pathlib import Path

import h5py
import hdf5plugin  # noqa: F401 - lets h5py read compressed arrays
import numpy as np
import pyarrow as pa
import pyarrow.parquet as pq
import pytest
import safetensors.numpy
import torch

from pipelines.io.features_store import read_features
from pipelines.io.provenance import results_version
from pipelines.labs.features.step_store import StoredSteps
from pipelines.video.frame_store import FrameStore
from tests.contract.files import FILES, examples

pytestmark = pytest.mark.slow

GOLDEN = Path(__file__).with_name("golden_results.json")
SKETCH_SIZE = 8
# Largest relative change of an array's norm, and of its values. Between AVX-512 and kernels without
# FMA, flow differs by 1 % and a network's features of it by 2.4 %. Between an EPYC and a Xeon,
# the norm of a trained network's retrieval distances differs by 3.8 %.
NORM_TOLERANCE, TOLERANCE = 0.05, 0.1
# Rounding changes the clusters, mixture components and principal axes of so few samples. These
# commands are compared by their sorted values, with three times the tolerance.
UNORDERED = (
    *("fit_encoder", "encode_fisher", "classify_vectors", "cluster_vectors"),
    *("fit_clusters", "assign_pseudolabels", "self_train"),
)
# These depend on a few discrete decisions, which rounding can flip.
IGNORED = ("top1", "num_iterations", "inertia", "diagnostics", "vector diagnostics")
IGNORED += ("_motion_check",)  # A checksum of other columns.
# Pretraining has golden curves instead, and the others are ONNX files or their scores.
UNCOMPARED = (
    *("pretrain", "export_student", "train_network"),
    *("learn_fast_detector", "export_fast_model"),
    *("export_network", "record_pretraining"),  # They copy a network, a figure and a manifest.
    "extract_images",  # It only compresses the frames, flow and edges that are compared here.
    *("embed_shard", "join_embeddings"),  # Their vectors are compared with `motion embed`'s.
)


def named_arrays(file, path):
    """Yield the name and values of each dataset, column or tensor."""
    if file.artifact == "frames":
        # JPEG bytes change chaotically with the pixels.
        store = FrameStore([path])
        for video_id, count in store.num_frames.items():
            yield "pixels", store.read(video_id, np.arange(count))
    elif file.rule == "compare_motion":
        # Videos are ordered by a hash of their features, which rounding changes.
        videos = list(read_features(path))
        order = np.argsort([video.video_id for video in videos])
        yield "matches", np.stack([videos[index].features[:, order] for index in order])
    elif file.artifact == "step features":
        # Files are named by hash, so their order changes with the version.
        parts = [StoredSteps([part]).read("") for part in path.parents[1].glob("*/part-*")]
        parts = [part for part in parts if "amounts" in part.dtype.names]  # not the network's
        features = np.concatenate(sorted(parts, key=lambda part: part["amounts"].sum(dtype=float)))
        yield from ((name, features[name]) for name in features.dtype.names)
    elif path.suffix == ".h5":
        with h5py.File(path) as source:
            for name, dataset in source.items():
                # Rounding changes the number of tracks, so compare the mean track.
                is_per_track = file.artifact == "tracks" and dataset.ndim == 2
                yield name, dataset[()].mean(axis=0, dtype=float) if is_per_track else dataset[()]
    elif path.suffix == ".parquet":
        yield from float_columns(pq.read_table(path))
    elif path.suffix == ".safetensors":
        arrays = safetensors.numpy.load_file(path)
        arrays.pop("0.validation", None)  # JSON text, whose length changes with rounding
        yield from sorted(arrays.items())
    else:
        state = torch.load(path, weights_only=True)["state"]
        yield from ((name, state[name].numpy()) for name in sorted(state))


def float_columns(table):
    """Yield floating-point columns; integer ones hold cluster ids, which rounding can permute."""
    for name in table.column_names:
        values = table[name].combine_chunks()
        while pa.types.is_list(values.type):
            values = values.flatten()
        if pa.types.is_floating(values.type):
            yield name, values.to_numpy(zero_copy_only=False)


def fingerprint(values):
    """Return the number of finite values, their norm and their count sketch."""
    values = np.ravel(values).astype(float)
    is_finite = np.isfinite(values)
    values = np.where(is_finite, values, 0)
    # Unlike Generator, RandomState has the same stream in every NumPy version.
    signs = np.random.RandomState(0).choice([-1, 1], len(values))
    sketch = np.bincount(np.arange(len(values)) % SKETCH_SIZE, signs * values)
    return [int(is_finite.sum()), *(float(f"{x:.5g}") for x in (np.linalg.norm(values), *sketch))]


def excess(actual, expected):
    """Return the difference of two fingerprints as a multiple of the tolerance."""
    if actual[0] != expected[0] or len(actual) != len(expected):
        return np.inf
    norm, *sketch = np.subtract(actual[1:], expected[1:]) / max(expected[1], 1e-6)
    return float(max(abs(norm) / NORM_TOLERANCE, np.linalg.norm(sketch) / TOLERANCE))


def fingerprints(produced):
    """Fingerprint one file per command and artifact, joining the tensors of each module."""
    first_files, parts = {}, defaultdict(list)
    for file in FILES:
        suffix = Path(file.path).suffix
        if file.rule not in UNCOMPARED and suffix in (".h5", ".parquet", ".safetensors", ".pt"):
            first_files.setdefault(f"{results_version(file.rule)}, {file.artifact}", file)
    for key, file in first_files.items():
        for name, values in named_arrays(file, examples(produced, file)[0]):
            if (
                values.dtype.kind in "iuf"
                and values.size
                and not {name, file.artifact} & {*IGNORED}
            ):
                parts[f"{key}, {name.partition('.')[0]}"].append(values.ravel())
    arrays = {key: np.concatenate(parts[key]) for key in sorted(parts)}
    return {key: fingerprint(np.sort(x) if is_unordered(key) else x) for key, x in arrays.items()}


def is_unordered(key):
    return key.split()[0] in UNORDERED


def test_results_change_only_with_their_version(produced):
    actual = fingerprints(produced)
    if "UPDATE_RESULTS" in os.environ:
        lines = (f" {json.dumps(key)}: {json.dumps(value)}" for key, value in actual.items())
        GOLDEN.write_text("{\n" + ",\n".join(lines) + "\n}\n", encoding="utf-8")
    golden = json.loads(GOLDEN.read_text(encoding="utf-8"))

    assert actual.keys() == golden.keys()
    limits = {key: 3 if is_unordered(key) else 1 for key in golden}
    assert [key for key in golden if excess(actual[key], golden[key]) > limits[key]] == []


CHANGES = {
    "flipped sign": (lambda flow: -flow, True),
    "one flipped channel": (lambda flow: flow * np.array([1, -1])[:, None, None], True),
    "swapped channels": (lambda flow: flow[:, ::-1], True),
    "reversed time": (lambda flow: flow[::-1], True),
    "other scale": (lambda flow: flow * 1.1, True),
    "rounding": (lambda flow: flow.astype(np.float16), False),
}


@pytest.mark.parametrize(("change", "is_detected"), CHANGES.values(), ids=CHANGES)
def test_fingerprints_detect_changed_values_but_not_rounding(change, is_detected):
    flow = np.random.default_rng(0).normal(size=(6, 2, 16, 20))

    assert (excess(fingerprint(change(flow)), fingerprint(flow)) > 1) == is_detected

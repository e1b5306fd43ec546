"""Check real artifacts against their declarations, and that readers reject damaged files."""

import csv
import json
import re
import shutil
from collections.abc import Callable, Iterator
from pathlib import Path
from xml.etree import ElementTree

import h5py
import numpy as np
import pyarrow as pa
import pyarrow.parquet as pq
import pytest
import torch
from PIL import Image

from pipelines import load_artifact
from pipelines.features.artifacts.image_store import ImageStore
from pipelines.features.artifacts.index_artifact import ArtifactRow
from pipelines.features.clips.clip_dataset import ViewDataset
from pipelines.features.clustering.assign_pseudolabels import DIAGNOSTICS_SCHEMA, PseudoLabels
from pipelines.features.clustering.cluster_vectors import (
    VECTOR_DIAGNOSTICS_SCHEMA,
    read_assignments,
)
from pipelines.features.clustering.fit_clusters import read_clusters
from pipelines.features.embedding.table_store import FeatureTable
from pipelines.features.flow.edge_store import EDGE_INDEX_SCHEMA, EdgeStore
from pipelines.features.flow.extract_flow import FlowStore
from pipelines.features.trajectories.boxes_store import BoxesTable
from pipelines.features.trajectories.encode_fisher import stream_vectors
from pipelines.features.trajectories.fit_encoder import read_encoder
from pipelines.features.trajectories.sample_descriptors import read_sample
from pipelines.features.trajectories.track_trajectories import TRACK_INDEX_SCHEMA, TrackReader
from pipelines.features.trajectories.tracks import TrackBatch
from pipelines.io.errors import ConfigError, ContractError, PipelineError
from pipelines.io.features_store import read_features
from pipelines.io.hdf5 import open_checked, read_text
from pipelines.io.parquet import read_rows, read_table
from pipelines.io.provenance import Stamp
from pipelines.io.upgrade.formats import NewerFormatError
from pipelines.labs.events.tested_store import read_tested
from pipelines.labs.features.step_store import StoredSteps
from pipelines.labs.inference.predict_videos import read_results
from pipelines.labs.student.label_with_teacher import StudentTarget
from pipelines.models.weights import load_stored_model
from pipelines.papers.action_boxes.detection_store import read_detections
from pipelines.papers.evaluation.prediction_store import read_predictions, read_retrieved
from pipelines.papers.tables.runs_store import ROW_RUNS_SCHEMA, RUNS_SCHEMA
from pipelines.papers.training.history_store import HISTORY_SCHEMA
from pipelines.settings.clips import ClipConfig
from pipelines.video.datasets.listing import read_action_boxes
from pipelines.video.datasets.manifest import read_manifest
from pipelines.video.datasets.pretraining_videos import PretrainingVideo
from pipelines.video.datasets.report_overlap import OVERLAP_SCHEMA
from pipelines.video.datasets.select_source import read_source
from pipelines.video.frame_store import FrameStore, read_frame_index
from pipelines.video.probed_files import read_probed, read_problems
from tests.architecture.test_rules import SHARED_COMMANDS
from tests.contract.files import FILES, examples, matches, results
from tests.contract.write_artifacts import File, arrow_type, declarations, field_types, version_of

pytestmark = pytest.mark.slow

BINARY = (".h5", ".parquet", ".pt")
# Every HDF5 artifact has these attributes.
COMMON_ATTRIBUTES = {"artifact", "version", "stamp"}
CSV_TYPES = {"int": int, "float": float, "text": str, "bool": ["yes"].index}


def suffix_of(file: File) -> str:
    return Path(file.path).suffix


def of_format(*suffixes: str) -> list[pytest.param]:
    files = [f for f in FILES if suffix_of(f) in suffixes and declarations(f.artifact)]
    return [pytest.param(f, id=f"{f.rule}:{f.artifact}") for f in files]


def declared(file: File) -> dict[str, str]:
    """Return the documented type of each field."""
    parts = [field_types(part, suffix_of(file)) for part in declarations(file.artifact)]
    return {name: kind for part in parts for name, kind in part.items()}


def read_frames(path: Path) -> list[np.ndarray]:
    store = FrameStore([path])
    return [store.read(key, np.arange(count)) for key, count in store.num_frames.items()]


def read_edges(path: Path) -> list[np.ndarray]:
    store = EdgeStore([path])
    frames = {key: np.arange(store.first_frame, n) for key, n in store.num_frames.items()}
    maps = [store.read(key, wanted) for key, wanted in frames.items()]
    return maps + [store.means(key) for key in frames]


def read_flow(path: Path) -> list[np.ndarray]:
    store = FlowStore([path])
    return [store.read(key, np.arange(count)) for key, count in store.num_frames.items()]


def read_tracks(path: Path) -> list[TrackBatch]:
    reader = TrackReader(path)
    return [batch for key in reader.num_tracks for batch in reader.stream(key)]


def read_datasets(path: Path, artifact: str) -> list[np.ndarray]:
    """Read an artifact completely, including fields that no stage uses."""
    with open_checked(path, artifact, 1, "a rule") as source:
        return [values[:] for values in source.values()]


READERS: dict[str, Callable[[Path], object]] = {
    "manifest": read_manifest,
    "probed files": read_probed,
    "problems": lambda path: read_problems("a rule", path),
    "action boxes": read_action_boxes,
    "source": read_source,
    "pretraining videos": lambda path: read_rows(path, PretrainingVideo, "a rule"),
    "overlap": lambda path: read_table(path, OVERLAP_SCHEMA, "a rule"),
    "frames": lambda path: (read_frames(path), read_datasets(path, "frames")),
    "frame index": read_frame_index,
    "flow": read_flow,
    "edges": lambda path: (read_edges(path), read_datasets(path, "edges")),
    "edge index": lambda path: read_table(path, EDGE_INDEX_SCHEMA, "a rule"),
    "images": lambda path: (ImageStore([path]), read_datasets(path, "images")),
    "artifact index": lambda path: read_rows(path, ArtifactRow, "a rule"),
    "boxes": BoxesTable,
    "tracks": read_tracks,
    "track index": lambda path: read_table(path, TRACK_INDEX_SCHEMA, "a rule"),
    "descriptor sample": lambda path: (
        list(read_sample(path)),
        read_datasets(path, "descriptor sample"),
    ),
    "encoder": read_encoder,
    "vectors": lambda path: (next(stream_vectors([path])), read_datasets(path, "vectors")),
    "vector clusters": lambda path: read_datasets(path, "vector clusters"),
    "assignments": read_assignments,
    "vector diagnostics": lambda path: read_table(path, VECTOR_DIAGNOSTICS_SCHEMA, "a rule"),
    "features": lambda path: list(read_features(path)),
    "step features": lambda path: StoredSteps([path]).read(""),
    "clusters": read_clusters,
    "pseudo-labels": PseudoLabels,
    "diagnostics": lambda path: read_table(path, DIAGNOSTICS_SCHEMA, "a rule"),
    "model": lambda path: load_stored_model(path, "a rule"),
    "history": lambda path: read_table(path, HISTORY_SCHEMA, "a rule"),
    "predictions": read_predictions,
    "tested events": read_tested,
    "retrieved": read_retrieved,
    "detections": read_detections,
    "student targets": lambda path: read_rows(path, StudentTarget, "a rule"),
    "results": read_results,
    "embeddings": lambda path: [*FeatureTable(path).batches()],
    "row runs": lambda path: read_table(path, ROW_RUNS_SCHEMA, "a rule"),
    "runs": lambda path: read_table(path, RUNS_SCHEMA, "a rule"),
}
EDITABLE = ("results", "embeddings")  # Users may edit these tables, so a fault is theirs to undo.


def made(produced: Path, file: File) -> Path:
    """Return the largest file that matches a documented path; smaller ones may be empty."""
    return max(examples(produced, file), key=lambda path: path.stat().st_size)


def test_every_result_has_one_row_and_every_row_a_result(produced):
    rows = {path: [f for f in FILES if matches(f, path)] for path in results(produced)}

    assert {path: files for path, files in rows.items() if len(files) != 1} == {}
    assert {files[0] for files in rows.values()} == {*FILES}


@pytest.mark.parametrize("read", READERS.values(), ids=READERS)
def test_nobody_is_told_to_remove_a_file_of_their_own(read, tmp_path):
    (tmp_path / "mine.csv").write_text("video,predicted\nclip.mp4,left\n")

    with pytest.raises(PipelineError) as refused:
        read(tmp_path / "mine.csv")

    assert not re.search("(remove|delete) (it|the)", str(refused.value))


# --- what is inside -------------------------------------------------------------------------------


@pytest.mark.parametrize("file", of_format(".h5"))
def test_hdf5_holds_what_is_declared(produced, file):
    with h5py.File(made(produced, file)) as source:
        datasets = {name: (hdf5_type(data.dtype), data.shape) for name, data in source.items()}
        attributes = {name: read_text(value) for name, value in source.attrs.items()}
    types = declared(file)

    assert types.keys() == {*datasets, *attributes} - COMMON_ATTRIBUTES
    assert attributes["artifact"] == file.artifact
    assert str(attributes["version"]) == version_of(file.artifact)
    for name in attributes.keys() - COMMON_ATTRIBUTES:
        assert types[name] == f"{hdf5_type(np.asarray(attributes[name]).dtype)} attribute"
    # An axis has one size in the whole file, which an attribute of its name may give.
    sizes = dict(attributes)
    for name, (dtype, shape) in datasets.items():
        dtypes, axes = re.fullmatch(r"(.+) \((.+)\)", types[name]).groups()
        assert dtype in dtypes.split(" or "), name
        for axis, size in zip(axes.split(", "), shape, strict=True):
            word, _, extra = axis.partition(" + ")
            size -= int(extra or 0)
            assert size == (int(word) if word.isdigit() else sizes.setdefault(word, size)), name


@pytest.mark.parametrize("file", of_format(".parquet"))
def test_parquet_holds_what_is_declared(produced, file):
    columns = [(f.name, arrow_type(f.type)) for f in pq.read_schema(made(produced, file))]

    assert columns == [*declared(file).items()]


@pytest.mark.parametrize("file", of_format(".pt"))
def test_models_hold_what_is_declared(produced, file):
    content = torch.load(made(produced, file), weights_only=True)

    assert [*content, *json.loads(content["meta"])] == [*declared(file)]
    assert {tensor.dtype for tensor in content["state"].values()} == {torch.float32, torch.int64}


@pytest.mark.parametrize("file", of_format(".png"))
def test_pictures_hold_what_is_declared(produced, file):
    path = made(produced, file)
    with Image.open(path) as picture:
        assert picture.text.keys() - {"Software"} == declared(file).keys()
        assert picture.text["artifact"] == file.artifact
        if file.rule != "record_pretraining":  # It copies only the PNG.
            title = ElementTree.parse(path.with_suffix(".svg")).find(".//{*}Work/{*}title")
            assert title.text == picture.text["title"]


@pytest.mark.parametrize("file", of_format(".csv"))
def test_csv_holds_what_is_declared(produced, file):
    with made(produced, file).open(newline="", encoding="utf-8-sig") as handle:
        header, *rows = csv.reader(handle)
    types = declared(file)
    if file.artifact == "classes":
        # Whole videos have no times.
        del types["start"], types["end"]
    if file.artifact in ("classes", "counts"):  # A column for each class or recording follows.
        types |= dict.fromkeys(header[len(types) :], "float")

    assert header == [*types]
    assert rows
    for row in rows:
        for kind, cell in zip(types.values(), row, strict=True):
            if cell:
                CSV_TYPES[kind](cell)
            else:
                assert kind == "text" or "measured" not in row


@pytest.mark.parametrize("file", of_format(*BINARY, ".png", ".svg"))
def test_the_stamp_has_the_declared_fields(produced, file):
    stamp, fields = read_stamp(made(produced, file)), [*Stamp.__annotations__]
    if file.rule in ("probe_videos", "list_action_boxes"):
        fields = fields[:3]

    assert [*stamp][: len(fields)] == fields
    # The stamp's description names further fields of several artifacts, and each artifact its own.
    for name in stamp.keys() - fields:
        assert f"`{name}`" in Stamp.__doc__ + declarations(file.artifact)[0].__doc__
    # The rule pretrain has a command for each objective, and learn_classifiers reports overlaps.
    renamed = {"select_unscreened": "select_source"}
    if copied := {"model": "pretrain", "figure": "draw_training"}.get(file.artifact):
        renamed |= dict.fromkeys(["export_network", "record_pretraining"], copied)
    command = (SHARED_COMMANDS | renamed).get(file.rule, file.rule)
    assert stamp["module"].split(".")[-1].startswith((command, "report_overlap"))
    assert all(isinstance(value, str) for value in stamp.values())


def hdf5_type(kind: np.dtype) -> str:
    return "text" if kind.kind in "SU" else "void" if kind.names else str(kind)


def read_stamp(path: Path) -> dict[str, str]:
    match path.suffix:
        case ".h5":
            with h5py.File(path) as source:
                return json.loads(source.attrs["stamp"])
        case ".parquet":
            return json.loads(pq.read_schema(path).metadata[b"stamp"])
        case ".png":
            with Image.open(path) as picture:
                return json.loads(picture.text["stamp"])
        case ".svg":
            return json.loads(ElementTree.parse(path).find(".//{*}description").text)
    return json.loads(torch.load(path, weights_only=True)["stamp"])


# --- what readers refuse --------------------------------------------------------------------------


@pytest.fixture
def copied(produced, tmp_path) -> Callable[[File], Path]:
    """Provide a function that copies an artifact, so that a test can damage it."""

    def copy(file: File) -> Path:
        original = made(produced, file)
        return Path(shutil.copy(original, tmp_path / original.name))

    return copy


def one_per_artifact(*suffixes: str) -> list[pytest.param]:
    """Select the first file of each artifact; the rest have the same format and reader."""
    first = {f.artifact: f for f in reversed(FILES) if suffix_of(f) in suffixes}
    return [pytest.param(f, id=name) for name, f in sorted(first.items())]


def has_offsets(file: File) -> bool:
    """Return whether a file stores row offsets for its videos."""
    return any(name.endswith("offsets") for name in declared(file))


READABLE = one_per_artifact(*BINARY)


@pytest.mark.parametrize("file", READABLE)
def test_readers_accept_the_undamaged_file(copied, file):
    READERS[file.artifact](copied(file))


@pytest.mark.parametrize("file", READABLE)
def test_another_version_is_refused(copied, file):
    path = copied(file)
    if path.suffix == ".h5":
        with h5py.File(path, "r+") as target:
            target.attrs["version"] += 1
    elif path.suffix == ".pt":
        torch.save(torch.load(path, weights_only=True) | {"version": 2}, path)
    else:
        table = pq.read_table(path)
        pq.write_table(table.rename_columns([f"{n}_2" for n in table.column_names]), path)

    error = ContractError if path.suffix == ".parquet" else NewerFormatError
    with pytest.raises(ConfigError if file.artifact in EDITABLE else error):
        READERS[file.artifact](path)


@pytest.mark.parametrize("file", one_per_artifact(".parquet"))
def test_another_column_type_is_refused(copied, file):
    path = copied(file)
    table = pq.read_table(path)
    changed = pa.array([0] * len(table), pa.int8())
    index = table.column_names.index("embedding") if file.artifact in EDITABLE else 0
    pq.write_table(table.set_column(index, table.column_names[index], changed), path)

    with pytest.raises(
        ConfigError if file.artifact in EDITABLE else ContractError, match="expected"
    ):
        READERS[file.artifact](path)


@pytest.mark.parametrize("file", one_per_artifact(".h5", ".pt"))
def test_another_kind_is_refused(copied, file):
    path = copied(file)
    if path.suffix == ".h5":
        with h5py.File(path, "r+") as target:
            target.attrs["artifact"] = "something else"
    else:
        torch.save(torch.load(path, weights_only=True) | {"artifact": "something else"}, path)

    with pytest.raises(ContractError, match="something else"):
        READERS[file.artifact](path)


@pytest.mark.parametrize("file", READABLE)
def test_a_missing_file_is_named(tmp_path, file):
    with pytest.raises(ContractError, match="absent"):
        READERS[file.artifact](tmp_path / "absent")


@pytest.mark.parametrize("share", [0.0, 0.5, 0.98])
@pytest.mark.parametrize("file", READABLE)
def test_a_cut_file_is_noticed(copied, file, share):
    path = copied(file)
    content = path.read_bytes()
    path.write_bytes(content[: int(share * len(content))])

    with pytest.raises(ContractError, match=re.escape(path.name)):
        READERS[file.artifact](path)


@pytest.mark.parametrize("file", [p for p in READABLE if has_offsets(p.values[0])])
def test_an_index_that_contradicts_itself_is_refused(copied, file):
    path = copied(file)
    with h5py.File(path, "r+") as target:
        for name in [name for name in target if name.endswith("offsets")]:
            values = target[name][:-1]
            del target[name]
            target.create_dataset(name, data=values, fletcher32=True)

    with pytest.raises(ContractError, match=re.escape(path.name)):
        READERS[file.artifact](path)


@pytest.mark.parametrize("file", READABLE)
def test_a_flipped_bit_is_noticed(copied, file):
    path = copied(file)
    content = path.read_bytes()
    places = dict(payload(path))
    assert places
    unnoticed = []
    for name, place in places.items():
        spoiled = bytearray(content)
        spoiled[place] ^= 0x10
        path.write_bytes(spoiled)
        if not is_refused(file, path):
            unnoticed.append(name)

    assert unnoticed == []


def is_refused(file: File, path: Path) -> bool:
    """Return whether the reader raises a ContractError that names the file."""
    try:
        READERS[file.artifact](path)
    except ContractError as error:
        return path.name in str(error)
    return False


def payload(path: Path) -> Iterator[tuple[str, int]]:
    """Locate a byte inside the stored values of each dataset, column or tensor."""
    if path.suffix == ".h5":
        with h5py.File(path) as source:
            for name, values in source.items():
                chunk = values.id.get_chunk_info(0)
                yield name, chunk.byte_offset + chunk.size // 2
            yield "@stamp", path.read_bytes().index(source.attrs["stamp"]) + 20
    elif path.suffix == ".parquet":
        metadata = pq.ParquetFile(path).metadata
        for group in range(metadata.num_row_groups):
            for number in range(metadata.num_columns):
                column = metadata.row_group(group).column(number)
                start = column.dictionary_page_offset or column.data_page_offset
                yield column.path_in_schema, start + column.total_compressed_size - 1
    else:
        yield "state", path.stat().st_size // 2


@pytest.mark.parametrize("artifact", ["frames", "flow"])
def test_a_missing_id_raises(produced, artifact):
    path = made(produced, next(f for f in FILES if f.artifact == artifact))
    store = FrameStore([path]) if artifact == "frames" else FlowStore([path])

    with pytest.raises(KeyError, match="demo/nobody"):
        store.read("demo/nobody", np.arange(2))
    config = ClipConfig(4, 1, 28, False, (0.0,) * 3, (1.0,) * 3, 8.0)
    stores = (store, None) if artifact == "frames" else (None, store)
    with pytest.raises(KeyError, match="demo/nobody"):
        ViewDataset(["demo/nobody"], *stores, config, num_clips=1)


def test_the_reader_of_a_dataset_gives_all_maps_of_its_shard(produced):
    store = EdgeStore([produced / "results/motion/edges/smoke/demo_smoke/shard-0000-of-0001.h5"])

    edges = load_artifact(produced / "results/artifacts/smoke/demo_smoke/edges.parquet")

    assert {*edges} == {*store.num_frames}
    for video_id, count in store.num_frames.items():
        frames = np.arange(store.first_frame, count)
        np.testing.assert_equal(edges[video_id], store.read(video_id, frames))


def test_a_missing_pseudolabel_raises(produced):
    path = made(produced, next(f for f in FILES if f.artifact == "pseudo-labels"))

    with pytest.raises(ContractError, match="demo/nobody"):
        PseudoLabels(path).lookup("demo/nobody", 0, 3)

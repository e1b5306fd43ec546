"""Formats of HDF5 shards and Parquet tables."""

from typing import NamedTuple, get_type_hints

import numpy as np
import pyarrow.parquet as pq
import pytest

from pipelines.io import hdf5
from pipelines.io.parquet import read_rows, read_stamp, table_digest, write_rows
from pipelines.io.upgrade.formats import NewerFormatError
from pipelines.io.upgrade.shards import TABLE_FORMAT, upgrade_frames, with_former_module
from pipelines.papers.training.history_store import HISTORY_SCHEMA
from pipelines.video import frame_store


class Row(NamedTuple):
    video_id: str


def set_format(path, stored_format):
    table = pq.read_table(path)
    metadata = {"stamp": table.schema.metadata[b"stamp"]}
    metadata |= {"format": str(stored_format)} if stored_format else {}
    pq.write_table(table.replace_schema_metadata(metadata), path, write_page_checksum=True)


@pytest.fixture
def table(tmp_path):
    write_rows(tmp_path / "a.parquet", [Row("a")], Row, {"git": "abc"})
    return tmp_path / "a.parquet"


def test_frames_without_times_are_evenly_spaced():
    shard = {"frame_offsets": np.array([0, 3, 5]), "fps": np.array([2.0, 10.0])}

    assert upgrade_frames(shard)["seconds"].tolist() == [0, 0.5, 1, 0, 0.1]


def test_a_table_without_a_format_has_the_same_rows_and_digest(table):
    assert pq.read_schema(table).metadata[b"format"] == b"1"
    digest = table_digest(table)
    set_format(table, None)

    assert (read_rows(table, Row, "a rule"), table_digest(table)) == ([Row("a")], digest)


def test_a_table_whose_bytes_decide_reruns_gets_no_new_metadata(table):
    write_rows(table, [Row("a")], Row, {"module": "probe_videos"})

    assert [*pq.read_schema(table).metadata] == [b"stamp"]


@pytest.mark.parametrize("read", [read_stamp, table_digest, lambda path: read_rows(path, Row, "")])
def test_a_newer_table_is_refused(table, read):
    set_format(table, TABLE_FORMAT + 1)

    with pytest.raises(NewerFormatError):
        read(table)


def test_a_newer_shard_is_refused(tmp_path):
    with hdf5.create(tmp_path / "a.h5", "frames", frame_store.VERSION + 1, {}):
        pass

    with pytest.raises(NewerFormatError):
        frame_store.FrameStore([tmp_path / "a.h5"])


def test_the_fields_change_only_with_the_format():
    assert (frame_store.VERSION, TABLE_FORMAT) == (1, 1)
    assert {*get_type_hints(frame_store.FrameLayout)} == {
        *("video_id", "fps", "height", "width", "sizes"),
        *("frame_offsets", "seconds", "jpeg_offsets", "jpeg", "jpeg_quality"),
    }
    assert HISTORY_SCHEMA.names == [
        *("step", "learning_rate", "loss", "top1", "validation_score", "scalars"),
    ]


@pytest.mark.parametrize(
    ("former", "current"),
    [
        ("data.select_split", "runner.datasets.select_split"),
        ("data.select_source", "video.datasets.select_source"),
        ("clustering.assign_pseudolabels", "features.clustering.assign_pseudolabels"),
        ("student.label_with_teacher", "labs.student.label_with_teacher"),
        ("features.extract_steps", "labs.features.extract_steps"),
        ("features.describe_motion", "features.descriptors.describe_motion"),
    ],
)
def test_a_table_that_a_moved_command_makes_again_keeps_its_digest(tmp_path, former, current):
    def digest(module):
        write_rows(tmp_path / "a.parquet", [Row("a")], Row, {"module": f"pipelines.{module}"})
        return table_digest(tmp_path / "a.parquet")

    assert digest(former) == digest(current) != digest("data.another")
    stamp = {"module": f"pipelines.{former}"}
    assert with_former_module(stamp) == stamp

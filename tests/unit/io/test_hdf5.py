import time

import numpy as np
import pytest

from pipelines.io.errors import ContractError, PipelineError
from pipelines.io.hdf5 import ArtifactWriter, create, open_checked
from tests.shards import read_stamp

STAMP = {"module": "test", "seed": "0"}


@pytest.fixture
def path(tmp_path):
    path = tmp_path / "x.h5"
    with create(path, "frames", 2, STAMP) as target:
        values = np.arange(1000, dtype=np.int64)
        target.create_dataset("values", data=values, chunks=(100,), fletcher32=True)
    return path


def read(path, name):
    with open_checked(path, "frames", 2, "decode_frames") as source:
        return source[name][:]


@pytest.mark.slow
def test_equal_content_gives_equal_bytes_at_any_time(tmp_path):
    found = []
    for _ in range(2):
        with create(tmp_path / "x.h5", "frames", 2, STAMP) as target:
            target.create_dataset("values", data=np.arange(1000))
        found.append((tmp_path / "x.h5").read_bytes())
        # HDF5 counts whole seconds.
        time.sleep(1.1)

    assert found[0] == found[1]


def test_kind_version_and_provenance_stand_in_the_file(path):
    with open_checked(path, "frames", 2, "decode_frames") as source:
        assert source["values"][-1] == 999
    assert read_stamp(path) == STAMP


@pytest.mark.parametrize(
    ("artifact", "version", "expected"),
    [
        ("flow", 2, "expected flow version 2, found frames version 2"),
        ("frames", 3, "expected frames version 3, found frames version 2"),
    ],
)
def test_another_kind_or_version_is_refused(path, artifact, version, expected):
    with (
        pytest.raises(ContractError) as failure,
        open_checked(path, artifact, version, "decode_frames"),
    ):
        pass
    for part in (str(path), expected, "rule decode_frames"):
        assert part in str(failure.value)


def test_a_missing_or_truncated_file_names_its_rule(path):
    path.write_bytes(path.read_bytes()[:3000])
    with pytest.raises(ContractError, match=r"cannot be read .* rule decode_frames"):
        read(path, "values")

    path.unlink()
    with pytest.raises(ContractError, match=r"x\.h5 is missing; rule decode_frames makes it"):
        read(path, "values")


def test_a_flipped_bit_in_the_data_is_noticed(path):
    content = bytearray(path.read_bytes())
    place = content.index(np.arange(500, 520, dtype=np.int64).tobytes())
    content[place] ^= 1
    path.write_bytes(content)

    with pytest.raises(ContractError, match="cannot be read"):
        read(path, "values")


def test_a_disk_that_is_full_when_the_file_is_closed_is_named(tmp_path):
    # As h5py raises it.
    error = RuntimeError(
        "Can't decrement id ref count (errno = 28, error message = '...', buf = 0x5)"
    )

    with pytest.raises(PipelineError, match="disk is full"), create(tmp_path / "x.h5", "a", 1, {}):
        raise error


class Numbers(ArtifactWriter):
    """Numbers, and at the end how many there are."""

    def __init__(self, path):
        super().__init__(path, "numbers", 1, STAMP)
        self.values = []

    def _finish(self):
        self._target["values"] = self.values
        self._target.attrs["count"] = len(self.values)


def test_a_writer_marks_and_finishes_its_file(tmp_path):
    with Numbers(tmp_path / "n.h5") as writer:
        writer.values += [4, 5]

    with open_checked(tmp_path / "n.h5", "numbers", 1, "count") as source:
        assert (source["values"][:].tolist(), source.attrs["count"]) == ([4, 5], 2)
    assert read_stamp(tmp_path / "n.h5") == STAMP

from pathlib import Path

import numpy as np
import pytest

from pipelines.io import hdf5
from pipelines.io.content import content_digest, identity
from pipelines.io.forcing import add_tokens, folder_tokens
from pipelines.io.former_outputs import INPUTS, digest_path


@pytest.fixture(autouse=True)
def in_project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def write(name, inputs, commit="a", value=1.0):
    path = Path("results", name)
    with hdf5.create(path, "test", 1, {"git": commit}) as target:
        target["means"] = np.full(3, value)
    digest_path(path, INPUTS).write_text(inputs)
    return path


def test_an_encoder_is_known_by_its_arrays():
    before = identity(write("split1.h5", "samples"))

    assert identity(write("split1.h5", "samples with another test video", commit="b")) == before
    assert identity(write("split1.h5", "samples", value=2.0)) != before


def test_a_shard_is_known_by_its_inputs_until_it_is_forced():
    name = "frames/shard-0000-of-0002.h5"
    shard, other = write(name, "videos"), write("frames/shard-0001-of-0002.h5", "other videos")
    before, other_before = identity(shard), identity(other)

    assert identity(write(name, "a replaced video")) != before
    assert identity(write(name, "videos", commit="a+")) == before
    add_tokens(shard, ["repair"])
    assert identity(shard) != before
    assert identity(other) == other_before
    assert folder_tokens([shard.parent, Path("results/flow")]) == ["repair"]


def test_the_digest_of_release_012_is_unchanged():
    shard = Path("shard-0000-of-0001.h5")
    shard.write_bytes(bytes(range(256)) * 9)
    digest_path(shard).write_text("videos")

    assert content_digest([shard])[:16] == "9ec66966b79c7ba1"

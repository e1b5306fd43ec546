import h5py
import numpy as np
import pandas as pd
import pytest

from pipelines.features.clustering import cluster_vectors
from pipelines.features.clustering.cluster_vectors import ASSIGNMENT_SCHEMA, read_assignments
from pipelines.features.trajectories.encode_fisher import VectorWriter, draw_sketch
from pipelines.io.errors import ConfigError, ContractError, TooManySkippedError
from pipelines.io.parquet import write_table
from pipelines.settings.motion import FisherConfig
from pipelines.video.datasets.select_source import write_source
from pipelines.video.probed_files import Problem, write_problems
from tests.commands import run_command

CONFIG = {
    "num_clusters": 3,
    "num_clusterings": 2,
    "first_seed": 1234,
    "num_iterations": 20,
    "init": "k-means++",
    "max_fit_videos": None,
    "method": "faiss",
    "num_restarts": 2,
}
SIZE = 8


class Workspace:
    """Two vector shards of 30 videos at three planted places; 24 of them are the source."""

    def __init__(self, folder):
        self.folder = folder
        self.ids = [f"set/v{number:02d}" for number in range(30)]
        self.classes = {name: "abc"[number % 3] for number, name in enumerate(self.ids)}
        self.listed = {name: self.classes[name] for name in self.ids[:24]}
        rng = np.random.default_rng(0)
        places = np.eye(3, SIZE, dtype=np.float32)
        for part in range(2):
            sketch = draw_sketch(20, SIZE, 0)
            path = folder / f"shard-{part}.h5"
            with VectorWriter(path, sketch, (5, 2), FisherConfig(), {}) as writer:
                for number in reversed(range(part, 30, 2)):
                    noise = 0.05 * rng.normal(size=SIZE).astype(np.float32)
                    vector = places[number % 3] + noise
                    writer.add(self.ids[number], vector, np.zeros(20, np.float32), 10)
            write_problems(folder / f"skipped-{part}.parquet", [], {})
        self.write_source(self.listed)

    def write_source(self, labels):
        write_source(self.folder / "source.parquet", labels, {})

    def run(self, **changes):
        """Cluster, and give the datasets of the centres' file with the number of videos."""
        run_command(
            cluster_vectors,
            clustering={**CONFIG, **changes},
            vectors=[self.folder / f"shard-{part}.h5" for part in range(2)],
            skipped_tables=[self.folder / f"skipped-{part}.parquet" for part in range(2)],
            source=self.folder / "source.parquet",
            out=self.folder / "clusters.h5",
            assignments=self.folder / "assignments.parquet",
            diagnostics=self.folder / "diagnostics.parquet",
        )
        with h5py.File(self.folder / "clusters.h5") as source:
            found = {name: values[:] for name, values in source.items()}
            return found | {"num_videos": source.attrs["num_videos"]}


@pytest.fixture
def workspace(tmp_path):
    return Workspace(tmp_path)


def test_every_listed_video_gets_its_planted_cluster_in_every_clustering(workspace):
    stored = workspace.run()

    video_ids, clusters = read_assignments(workspace.folder / "assignments.parquet")
    assert video_ids == tuple(sorted(workspace.listed))
    assert clusters.shape == (2, 24)
    for run in clusters:
        pairs = {
            (cluster, workspace.classes[name]) for name, cluster in zip(video_ids, run, strict=True)
        }
        assert len(pairs) == 3
    assert stored["seeds"].tolist() == [1234, 1235]
    assert stored["num_videos"] == 24
    assert stored["centres"].shape == (2, 3, SIZE)


def test_a_rerun_is_bit_identical(workspace):
    first, second = (workspace.run(init="random", num_clusters=5)["centres"] for _ in range(2))

    np.testing.assert_array_equal(first, second)
    assert not np.array_equal(first[0], first[1])


def test_too_many_skipped_videos_stop_the_stage(workspace, monkeypatch):
    more = {**workspace.listed, "set/bad0": None, "set/bad1": None}
    workspace.write_source(more)
    rows = [Problem(f"set/bad{n}", "encode_fisher", "no-tracks", "") for n in range(2)]
    # Not of this source: does not count.
    rows += [Problem(f"set/test{n}", "encode_fisher", "no-tracks", "") for n in range(9)]
    write_problems(workspace.folder / "skipped-1.parquet", rows, {})

    monkeypatch.setenv("PIPELINE_MAX_SKIPPED_FRACTION", "0.01")
    with pytest.raises(TooManySkippedError, match=r"2 of 26 .*set/bad0 \(no-tracks\)"):
        workspace.run()
    assert not (workspace.folder / "clusters.h5").exists()
    monkeypatch.setenv("PIPELINE_MAX_SKIPPED_FRACTION", "0.1")
    workspace.run()


def test_all_videos_are_assigned_to_clusters_of_a_bounded_sample(workspace):
    assert workspace.run(max_fit_videos=9)["num_videos"] == 9

    video_ids, clusters = read_assignments(workspace.folder / "assignments.parquet")
    assert video_ids == tuple(sorted(workspace.listed))
    for run in clusters:
        assert len(set(zip(run, (workspace.classes[name] for name in video_ids), strict=True))) == 3


def test_invalid_input_is_refused(workspace):
    for wrong in ({"num_clusters": 25}, {"max_fit_videos": 2}):
        with pytest.raises(ConfigError):
            workspace.run(**wrong)
    workspace.write_source({"set/elsewhere": None})
    with pytest.raises(ContractError):
        workspace.run()


@pytest.mark.parametrize(
    "rows",
    [
        [("a", 0, 1, 0.0), ("b", 0, 1, 0.0), ("a", 1, 1, 0.0)],
        [("a", 0, 1, 0.0), ("a", 0, 2, 0.0)],
        [("a", 0, -1, 0.0)],
    ],
)
def test_assignments_that_are_incomplete_are_refused(tmp_path, rows):
    path = tmp_path / "assignments.parquet"
    frame = pd.DataFrame(rows, columns=ASSIGNMENT_SCHEMA.names)
    write_table(path, frame, ASSIGNMENT_SCHEMA, {})

    with pytest.raises(ContractError, match="one row per video"):
        read_assignments(path)


def test_still_segments_of_recordings_lower_the_number_of_clusters(workspace):
    workspace.write_source(workspace.listed | {"set/day1%frames=0000000-0000250": None})

    assert workspace.run(num_clusters=24)["centres"].shape[1] == 12

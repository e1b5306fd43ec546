import numpy as np

from pipelines.features.flow import index_edges
from pipelines.features.flow.edge_store import EDGE_INDEX_SCHEMA, EdgeSettings, EdgeShardWriter
from pipelines.io.parquet import read_table
from pipelines.video.probed_files import write_problems
from tests.commands import run_command


def test_videos_of_all_shards_are_listed(tmp_path):
    settings = EdgeSettings("edges", 2, "tvl1", "", (4, 4))
    shards = [tmp_path / "0.h5", tmp_path / "1.h5"]
    for path, ids in zip(shards, (["b"], ["c", "a"]), strict=True):
        with EdgeShardWriter(path, settings, {}) as writer:
            for video_id in ids:
                maps = [np.full((1, 4, 4), value, np.float32) for value in (1, 4)]
                writer.add(video_id, 10.0, maps)
    write_problems(tmp_path / "0.parquet", [], {})

    run_command(
        index_edges,
        shards=shards,
        skipped_tables=[tmp_path / "0.parquet"],
        out=tmp_path / "index.parquet",
        skipped=tmp_path / "skipped.parquet",
    )

    table = read_table(tmp_path / "index.parquet", EDGE_INDEX_SCHEMA, "index_edges")
    assert list(table.itertuples(index=False, name=None)) == [
        ("b", 0, 4, 2, 2.5),
        ("c", 1, 4, 2, 2.5),
        ("a", 1, 4, 2, 2.5),
    ]

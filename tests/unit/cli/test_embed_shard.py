"""The workflow's shards share their rows, and their table keeps a user's cells."""

import shutil
from pathlib import Path
from types import SimpleNamespace

import numpy as np
import pandas as pd

from pipelines.cli import embed_shard
from pipelines.features.embedding import embed_videos, join_embeddings
from pipelines.io.former_outputs import FORMER, FormerOutputs
from tests.unit.features.made_up_encoder import MadeUpEncoder, num_rows_of, vectors_of, write_video

TABLE = Path("results/embeddings/made_up/pool.parquet")


def run_jobs(*names_by_shard):
    shards = [TABLE.with_suffix("") / f"shard-{n}.parquet" for n in range(len(names_by_shard))]
    for shard, names in zip(shards, names_by_shard, strict=True):
        job = {"model": "", "every": 1, "root": Path("pool"), "videos": Path(names), "out": shard}
        embed_shard.main(embed_shard.EmbedShard(**job))
    if TABLE.exists():
        FormerOutputs([TABLE]).keep({}, is_network=False)
        TABLE.unlink()
    join_embeddings.main(join_embeddings.JoinEmbeddings(shards=shards, out=TABLE))
    return pd.read_parquet(TABLE)


def test_videos_that_swap_shards_keep_their_vectors_and_cells(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    encoder = MadeUpEncoder()
    monkeypatch.setattr(embed_videos, "num_parts", num_rows_of)
    monkeypatch.setattr(embed_shard, "load_model", lambda _: encoder)
    monkeypatch.setattr(
        embed_shard, "read_probed", lambda path: [SimpleNamespace(path=x) for x in path.name]
    )
    for seed, name in enumerate("abc"):
        write_video(f"pool/{name}", seed, 2)
    rows = run_jobs("", "a", "bc")
    rows.assign(label=pd.Categorical(["a0", "a1", "b0", "b1", "c0", None])).to_parquet(TABLE)
    for old, new in ("ax", "ba", "xb", "cd"):
        Path("pool", old).rename(f"pool/{new}")
    encoder.computed.clear()

    rows = run_jobs("d", "a", "b")

    assert not encoder.computed
    assert rows["label"].dropna().tolist() == ["c0", "b0", "b1", "a0", "a1"]
    expected = [vectors_of(TABLE.parent / video, 1) for video in rows["video"][::2]]
    np.testing.assert_array_equal(np.stack(rows["embedding"]), np.vstack(expected))
    (edited,) = FORMER.rglob("*.parquet")  # Its own columns may have been edited too.
    shutil.rmtree(edited.parent)
    assert run_jobs("d", "a", "b")["label"].equals(rows["label"])
    assert not [*FORMER.rglob("*.parquet")]

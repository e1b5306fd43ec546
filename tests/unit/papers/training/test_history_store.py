from pipelines.io.parquet import read_table
from pipelines.papers.training.history_store import HISTORY_SCHEMA, read_history, write_history

ROWS = [
    {"loss": 2.0, "top1": 0.25, "learning_rate": 0.1, "step": 10.0, "validation_score": 0.5},
    {"loss": 1.0, "top1": 0.75, "learning_rate": 0.2, "step": 20.0, "validation_score": 0.25},
]


def test_every_other_number_is_kept_by_name(tmp_path):
    rows = [ROWS[0] | {"nmi": 0.5, "spread": 0.1}, ROWS[1] | {"spread": 0.2}]
    write_history(tmp_path / "x.parquet", rows, {})

    found = read_history(tmp_path / "x.parquet")
    assert list(found)[-2:] == ["nmi", "spread"]
    assert found["spread"].tolist() == [0.1, 0.2]
    assert found["nmi"].tolist()[0] == 0.5
    assert found["nmi"].isna().tolist() == [False, True]
    stored = read_table(tmp_path / "x.parquet", HISTORY_SCHEMA, "rule")["scalars"]
    assert [list(row) for row in stored] == [[("nmi", 0.5), ("spread", 0.1)], [("spread", 0.2)]]

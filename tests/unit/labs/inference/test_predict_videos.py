from dataclasses import replace
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

from pipelines import find_events
from pipelines.features.embedding.table_store import open_tables
from pipelines.io.errors import ConfigError
from pipelines.labs.inference.model import Prediction
from pipelines.labs.inference.predict_videos import (
    class_table,
    read_results,
    write_class_table,
    write_results,
)
from tests.films import greys, write_film
from tests.unit.labs.inference.conftest import CLASSES


def write_rows(path, rows, model):
    write_results(path, {str(number): row for number, row in enumerate(rows)}, model, {})


def read_all(path):
    return [row for table in open_tables(path) for row in read_results(table.path)]


def prediction(video, *probabilities, **part):
    values = dict(zip(CLASSES, map(float, np.float32(probabilities)), strict=True))
    embedding = np.float32([0.6, 0.8])
    return Prediction(video, embedding, max(values, key=values.get), values, **part)


ROWS = [prediction("a, b.avi", 0.7, 0.1, 0.2), prediction("ü.avi", 0.1, 0.2, 0.7)]


@pytest.mark.parametrize("name", ["found.csv", "found.parquet"])
def test_tables_have_a_column_per_class(tmp_path, name):
    write_class_table(tmp_path / name, class_table(ROWS))

    read = pd.read_csv if name.endswith("csv") else pd.read_parquet
    table = read(tmp_path / name)
    # A class that is called like another column.
    assert [*table] == ["video", "predicted", "probability", "kick", "punch", "class start"]
    assert table["video"].tolist() == ["a, b.avi", "ü.avi"]
    assert table["probability"].tolist() == [row.probability for row in ROWS]


def test_an_unfamiliar_video_has_a_remark_and_no_class(tmp_path, model):
    rows = [ROWS[0], prediction("new.avi", 0.1, 0.8, 0.1, is_unfamiliar=True)]

    write_class_table(tmp_path / "found.csv", class_table(rows))
    write_rows(tmp_path / "all.parquet", rows, model)

    table = pd.read_csv(tmp_path / "found.csv", keep_default_na=False)
    assert table["predicted"].tolist() == ["kick", ""]
    assert table["probability"][1] == ""
    assert table["remark"].tolist() == ["", rows[1].remark]
    assert read_all(tmp_path / "all.parquet") == rows


def test_a_table_with_corrections_is_kept(tmp_path):
    path, kept = tmp_path / "found.csv", tmp_path / "found.csv.1.bak"
    for _ in range(2):
        write_class_table(path, class_table(ROWS))
    assert not kept.exists()
    corrected = path.read_bytes().replace(b"punch", b"kick")
    path.write_bytes(corrected)
    for _ in range(2):
        write_class_table(path, class_table(ROWS))
    assert kept.read_bytes() == corrected != path.read_bytes()

    path.write_bytes(b"corrected once more")
    write_class_table(path, class_table(ROWS))
    assert kept.read_bytes() == corrected
    assert kept.with_name("found.csv.2.bak").read_bytes() == b"corrected once more"


def test_results_are_found_from_another_folder(tmp_path, model, monkeypatch):
    (tmp_path / "here").mkdir()
    (tmp_path / "there").mkdir()
    monkeypatch.chdir(tmp_path / "here")
    parts = [prediction("a.avi", 0.7, 0.1, 0.2, start=0.0, end=1.0), *ROWS]
    write_rows(tmp_path / "all.parquet", parts, model)

    assert read_all(tmp_path / "all.parquet") == parts
    monkeypatch.chdir(tmp_path / "there")
    found = read_all(tmp_path / "all.parquet")
    assert [Path(row.video).resolve() for row in found] == [
        tmp_path / "here" / row.video for row in parts
    ]
    np.testing.assert_array_equal(found[0].embedding, parts[0].embedding)


def test_results_are_found_where_their_folder_has_moved(tmp_path, model, monkeypatch):
    (tmp_path / "old").mkdir()
    monkeypatch.chdir(tmp_path / "old")
    Path("a.avi").touch()
    write_rows(Path("all.parquet"), [prediction("a.avi", 0.7, 0.1, 0.2)], model)

    (tmp_path / "old").rename(tmp_path / "new")
    monkeypatch.chdir(tmp_path / "new")

    assert [row.video for row in read_all(Path("all.parquet"))] == ["a.avi"]


def test_of_two_sets_of_shards_the_tables_is_read(tmp_path, model):
    folder = tmp_path / "pool"
    for number, row in enumerate(ROWS):
        write_rows(folder / f"shard-000{number}-of-0002.parquet", [row], model)
    write_rows(folder / "shard-0000-of-0001.parquet", ROWS[:1], model)

    with pytest.raises(ConfigError, match="of-0001"):
        read_all(folder)
    write_class_table(tmp_path / "pool.csv", class_table(ROWS))
    assert read_all(folder) == ROWS


def test_metadata_files_of_macos_are_no_shards(tmp_path, model):
    write_rows(tmp_path / "shard-0000-of-0001.parquet", ROWS, model)
    (tmp_path / "._shard-0000-of-0001.parquet").write_bytes(bytes(4096))

    assert read_all(tmp_path) == ROWS


def test_embeddings_of_another_model_are_refused(tmp_path, model):
    write_rows(tmp_path / "all.parquet", ROWS, model)
    (table,) = open_tables(tmp_path / "all.parquet")

    table.check_encoder(replace(model.description, name="moved"))
    for change in ({"digest": "another"}, {"settings": {"members": []}}):
        with pytest.raises(ConfigError):
            table.check_encoder(replace(model.description, **change))


def test_a_classifier_without_background_finds_no_events(tmp_path, model):
    with pytest.raises(ConfigError, match="nothing"):
        find_events(model, write_film(tmp_path / "day.avi", greys(30)))

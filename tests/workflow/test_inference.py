"""A trained model in use, elsewhere and on a whole dataset, says what the workflow's test said."""

import shutil

import pandas as pd
import pytest

from pipelines import load_model
from pipelines.papers.evaluation.prediction_store import read_predictions

pytestmark = pytest.mark.slow

RUN = "results/evaluation/smoke/random/split1/seed0"
TABLE = "results/predictions/smoke/demo_smoke.csv"
COMPARED = {"targets": {"smoke": {"compare": ["random"]}}}


def rows(work):
    """Test video's name -> its probabilities."""
    tested = read_predictions(work.folder / RUN / "test.parquet")
    names = [video_id.rpartition("/")[2] for video_id in tested["video_id"]]
    return dict(zip(names, map(list, tested["probabilities"]), strict=True))


def test_copies_of_test_videos_get_the_same_answers(smoke, tmp_path, monkeypatch):
    expected = rows(smoke)
    videos = list((smoke.folder / "results/data/demo_smoke/videos").rglob("*.avi"))
    copies = [shutil.copy(path, tmp_path) for path in videos if path.stem in expected]
    monkeypatch.chdir(tmp_path)

    model = load_model(smoke.folder / RUN / "model.pt")

    results = model.predict(copies)
    assert len(results) == len(expected) > 1
    for path, result in zip(copies, results, strict=True):
        name = path.rpartition("/")[2].removesuffix(".avi")
        assert list(result.probabilities.values()) == expected[name]


@pytest.fixture(scope="module")
def predicted(smoke, tmp_path_factory):
    """The smoke run with its model's folder and what that says of all videos."""
    work = smoke.copy(tmp_path_factory.mktemp("predicted") / "work")
    answer = work.snakemake(TABLE, "--cores", "2", overlay=COMPARED)
    assert answer.returncode == 0, answer.stdout
    return work


def test_a_dataset_gets_the_same_answers(predicted):
    table = pd.read_csv(predicted.folder / TABLE, float_precision="round_trip")

    classes = list(load_model(predicted.folder / "results/smoke_model").classes)
    names = table["video"].str.extract(r"([^/]+)\.avi$")[0]
    expected = rows(predicted)
    assert len(table) > len(expected)
    for name, probabilities in zip(names, table[classes].to_numpy().tolist(), strict=True):
        assert probabilities == expected.get(name, probabilities)


def test_a_second_run_does_nothing(predicted):
    assert predicted.plan(TABLE, overlay=COMPARED) == []


def test_the_chosen_method_alone_is_trained_on_all_labels(predicted):
    wanted = {"targets": {"smoke": {"compare": ["random"], "final_labels": "all"}}}

    jobs = predicted.counts(TABLE, overlay=wanted)

    assert jobs == {"finetune": 1, "export_model": 1, "predict_videos": 2, "join_predictions": 1}

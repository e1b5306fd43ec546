from pathlib import Path

import numpy as np
import pandas as pd
import pytest
from msgspec.structs import replace
from sklearn import metrics

from pipelines import Model, PipelineError, Prediction, evaluate
from pipelines.io.file_identity import digest_of
from pipelines.labs.datasets.csv_adapter import list_videos
from pipelines.labs.datasets.random_splits import update_annotations
from pipelines.labs.inference.model import DIGEST_LENGTH
from pipelines.settings.datasets import CsvOptions
from tests.unit.labs.inference.conftest import CLASSES, build_model


@pytest.fixture
def add(tmp_path, monkeypatch, make_video):
    """Write different clips below the folder `clips`."""
    monkeypatch.chdir(tmp_path)
    seeds = iter(range(100))

    def write(*names):
        for name in names:
            path = Path(f"clips/{name}.avi")
            path.parent.mkdir(parents=True, exist_ok=True)
            make_video(path, num_frames=6, size=(64, 64), seed=next(seeds))

    return write


def files():
    return {path: path.is_file() and path.read_bytes() for path in Path().rglob("*")}


@pytest.mark.slow
@pytest.mark.parametrize("rejected_share", [0, 0.3, 1])
def test_the_metrics_are_those_of_scikit_learn(add, folder, motion, monkeypatch, rejected_share):
    rng, true_classes = np.random.default_rng(0), ["kick", "punch", "wave"]
    add(*(f"{label}/{number}" for number, label in enumerate(rng.choice(true_classes, 30))))

    def guess(model, video):
        shares = dict(zip(CLASSES, rng.dirichlet([1, 1, 1]), strict=True))
        is_rejected = rng.random() < rejected_share
        return Prediction(
            video, np.ones(1), max(shares, key=shares.get), shares, is_unfamiliar=is_rejected
        )

    monkeypatch.setattr(
        Model, "results", lambda model, paths: (guess(model, str(path)) for path in paths)
    )

    result = evaluate(folder, "clips", "out.csv")

    table = pd.read_csv("out.csv", keep_default_na=False)
    pairs, classes = (table["label"], table["predicted"]), [*result.by_class.index]
    assert result.accuracy == metrics.accuracy_score(*pairs)
    assert result.interval[0] <= result.accuracy < result.interval[1] < 1
    expected = metrics.precision_recall_fscore_support(
        *pairs, labels=classes, average=None, zero_division=0
    )
    assert np.array_equal(result.by_class.T, expected)
    matrix = metrics.confusion_matrix(*pairs, labels=[*classes, ""])
    assert np.array_equal(result.confusion, matrix[:-1])
    assert matrix.sum() == 30
    closest = table[["kick", "punch", "class start"]].idxmax(axis=1)
    assert result.closest_accuracy == metrics.accuracy_score(table["label"], closest)
    assert result.rejected_share == (table["predicted"] == "").mean()
    assert result.unknown_classes == ("wave",)
    assert sum(line.startswith("wave") for line in motion("evaluate", "clips")) == 2


@pytest.mark.slow
@pytest.mark.parametrize("table", ["none", "edited", "own"])
def test_labels_are_those_of_a_training_and_nothing_is_written(add, folder, table):
    add(*(f"{name}/day{day}/1" for name in ("kick", "punch") for day in range(3)), "loose")
    path, dataset = Path("clips/annotations.csv"), {"adapter": "csv", "root": "clips"}
    if table == "edited":
        update_annotations("clips", dataset)
        rows = pd.read_csv(path, index_col="video").drop("kick/day0/1.avi")
        rows.loc["kick/day1/1.avi", "label"] = "punch"
        rows.to_csv(path)
        add("kick/day7/1")
        Path("clips/punch/day0/1.avi").unlink()
    elif table == "own":
        path.write_text(
            "file,class,mouse\nloose.avi,kick,a\ngone.avi,kick,a\nkick/day0/1.avi,punch,a\n"
            "kick/day1/1.avi,punch,b\npunch/day1/1.avi,kick,b\n"
        )
        Path("clips/study.yaml").write_text("independent: mouse")
    before = files()

    scored = evaluate(folder, "clips").predictions[["video", "label", "group"]]

    assert files() == before
    update_annotations("clips", dataset)
    videos = list_videos(Path("clips"), CsvOptions(root="clips")).videos
    expected = [[f"clips/{one.path}", one.label, one.group] for one in videos if one.label]
    assert scored.to_numpy().tolist() == expected


@pytest.mark.slow
@pytest.mark.parametrize("people", [["ann", "bob"], ["mouse9"], ["train/ann", "test/bob"]])
def test_the_models_classes_tell_the_depth_of_the_class_folders(add, people):
    add(*(f"{person}/{label}/1" for person in people for label in ("Kick", "wave")))

    scored = evaluate(build_model(), "clips").predictions

    assert scored["label"].tolist() == ["kick", "wave"] * len(people)
    assert scored["group"].nunique() == len(people)


@pytest.mark.slow
@pytest.mark.parametrize("recordings", [["1"], ["day1/1", "day2/1"]])
def test_val_and_test_are_no_recordings(add, recordings):
    add(*(f"{part}/kick/{clip}" for part in ("val", "test") for clip in recordings))

    groups = evaluate(build_model(), "clips").predictions["group"]

    assert groups.tolist() == [clip.rpartition("/")[0] for clip in recordings] * 2


@pytest.mark.slow
@pytest.mark.parametrize(
    ("column", "groups"), [("note", "aab"), ("group", "pqq"), ("participant", "aab")]
)
def test_subjects_are_groups_beside_a_split(add, column, groups):
    add("1", "2", "3")
    Path("clips/annotations.csv").write_text(
        f"video,label,split,subject,{column}\n"
        "1.avi,kick,test,a,p\n2.avi,kick,test,a,q\n3.avi,kick,test,b,q\n"
    )

    assert "".join(evaluate(build_model(), "clips").predictions["group"]) == groups


@pytest.mark.slow
@pytest.mark.parametrize("name", ["labels.csv", "labels, final.csv"])
def test_the_advice_on_an_unread_table_works_and_names_no_predictions(add, caplog, name):
    add("kick/1")
    evaluate(model := build_model(), "clips", "scored.csv")
    Path("clips", name).write_text("video,label\nkick/1.avi,punch\n")
    Path("budget.csv").write_text("video,label,bin_start,observed\nclips/kick/1.avi,kick,0,1\n")

    evaluate(model, "clips")

    (advice,) = (message for message in caplog.messages if "is not read" in message)
    assert "scored.csv" not in advice
    assert "budget.csv" not in advice
    assert "clips.yaml" in advice
    Path("clips.yaml").write_text(advice.split("`")[1])
    assert evaluate(model, "clips").predictions["label"].tolist() == ["punch"]


@pytest.mark.slow
def test_training_clips_are_known_by_content_and_one_class_suffices(add):
    add("Kick/1", "Kick/2")
    Path("clips/Kick/3.avi").write_text("damaged")
    model = build_model()
    assert evaluate(model, "clips").num_trained_on is None
    digest = digest_of(Path("clips/Kick/2.avi").read_bytes())[:DIGEST_LENGTH]
    model.config = replace(model.config, training_digests=(digest,))

    result = evaluate(model, "clips")

    assert result.predictions["trained_on"].tolist() == [False, True]
    assert (result.num_trained_on, result.unknown_classes) == (1, ())
    assert [*result.skipped] == ["clips/Kick/3.avi"]
    assert result.confusion.to_numpy().sum() == 1

    Path("clips/Kick/2.avi").replace("clips/Kick/1.avi")
    with pytest.raises(PipelineError, match="not trained on"):
        evaluate(model, "clips")
    add("Kick/2")  # a new clip with a training clip's name
    assert evaluate(model, "clips").predictions["trained_on"].tolist() == [True, False]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("clip", "table", "problem"),
    [
        ("1", "", "labelled clips"),
        ("wave/1", "", "wave"),
        ("1", "video,start,end,label\n1.avi,0,0.2,kick\n", "recordings"),
    ],
)
def test_a_folder_that_cannot_be_scored_is_refused(add, folder, clip, table, problem):
    add(clip)
    if table:
        Path("clips/annotations.csv").write_text(table)

    with pytest.raises(PipelineError, match=problem):
        evaluate(folder, "clips")

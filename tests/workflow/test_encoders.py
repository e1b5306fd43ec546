"""A published encoder: looked through once, then compared, trained on, searched and taken away."""

import json
import shutil

import pandas as pd
import pytest

from pipelines import PipelineError, load_model
from tests.encoders import write_encoder
from tests.workflow.workspace import Workspace

pytestmark = pytest.mark.slow

CLIPS = ("hug/a", "hug/b", "hug/c", "kick/d", "kick/e", "kick/f")


@pytest.fixture(scope="module")
def encoded(tmp_path_factory, make_video):
    """A target with an encoder, a pool of unlabelled clips, its model, its page and its table."""
    target = {"preset": "smoke", "encoder": "tiny", "splits": ["split1"]}
    target |= {"source": ["mine", "pool"], "compare": ["encoder_linear"]}
    base = {
        # As large as the encoder wants them, so that they are decoded once.
        "presets": {"smoke": {"frames": {"size": [32, 43]}}},
        "datasets": {"mine": {"root": "clips"}, "pool": {"root": "pool", "labels": "none"}},
        "targets": {"mine": target},
    }
    work = Workspace.create(tmp_path_factory.mktemp("encoded") / "work", base)
    write_encoder(work.folder / "tiny", side_px=28)
    for seed, name in enumerate([f"clips/{clip}" for clip in CLIPS] + ["pool/x", "pool/y"]):
        make_video(work.folder / f"{name}.avi", num_frames=8, seed=seed)
    work.make("results/mine.html", "results/mine_model/README.md", "results/mine_encoders.csv")
    return work


def test_all_probes_are_compared_once(encoded):
    rows = pd.read_csv(encoded.folder / "results/mine.csv")["method"]

    assert sorted(rows) == ["encoder_attentive", "encoder_linear", "encoder_neighbours"]
    assert encoded.plan("results/mine.html") == []


def test_other_splits_labels_probes_and_seeds_need_no_second_look(encoded):
    change = {"splits": ["split2"], "final_labels": "all", "compare": ["encoder_attentive"]}
    change |= {"preset": "demo", "seeds": [1]}
    planned = encoded.counts("results/mine.html", overlay={"targets": {"mine": change}})

    assert planned
    assert "encode_videos" not in planned


def test_the_model_says_the_same_of_new_files_and_of_known_features(encoded):
    index = "results/predictions/mine/mine"
    by_workflow = pd.concat(map(pd.read_parquet, (encoded.folder / index).glob("*.parquet")))
    clips = [f"clips/{name}.avi" for name in CLIPS]

    answer = encoded.execute(
        ["pipelines.cli.main", "predict", "results/mine_model", *clips, "-o", "new.parquet"]
    )

    assert answer.returncode == 0, answer.stdout
    by_command = pd.read_parquet(encoded.folder / "new.parquet").set_index("video")
    for row in by_workflow.to_dict("records"):
        probabilities = by_command.loc[row["video"], ["hug", "kick"]].tolist()
        assert probabilities == pytest.approx(row["probabilities"].tolist(), abs=2e-7)  # float32


def test_a_probe_knows_its_encoder_by_its_weights(encoded, tmp_path):
    model = shutil.copytree(encoded.folder / "results/mine_model", tmp_path / "model")
    config = json.loads((model / "config.json").read_bytes())
    (probe,) = config["members"]

    def predict():
        (model / "config.json").write_text(json.dumps(config))
        return load_model(model, "cpu").predict(encoded.folder / "clips/hug/a.avi")

    before, moved = predict(), tmp_path / "moved"
    probe["encoder"] = str(moved)
    with pytest.raises(PipelineError, match="`encoder` in the model's config"):
        predict()
    shutil.copytree(encoded.folder / "tiny", moved)
    for name in ("README.md", "training_args.bin", "model_old.safetensors"):
        (moved / name).write_text("no weights of this encoder")
    assert predict() == before

    weights = bytearray((moved / "model.safetensors").read_bytes())
    weights[-4] ^= 1
    (moved / "model.safetensors").write_bytes(weights)
    with pytest.raises(PipelineError, match="weights"):
        predict()
    del probe["encoder_digest"]  # as in models of earlier releases
    assert predict().predicted == before.predicted


def test_a_datasets_predictions_are_searched(encoded):
    search = ["search", "results/mine_model", "pool/x.avi", "--in", "results/predictions/mine/pool"]

    answer = encoded.execute(["pipelines.cli.main", *search])

    assert answer.returncode == 0, answer.stdout
    assert "pool/y.avi" in answer.stdout


def test_the_encoder_is_fine_tuned_and_continued_from_one_copy(encoded):
    table = pd.read_csv(encoded.folder / "results/mine_encoders.csv")

    assert table["mean"].notna().all()
    assert table["backbone"].unique().tolist() == ["frozen encoder", "encoder:tiny"]
    assert len(list(encoded.folder.glob("results/pretraining/weights/*/encoder.pt"))) == 1


def test_a_continued_encoder_is_taken_away_without_its_publisher_s_files(encoded):
    run = "results/evaluation/*/motionfit/split1/seed0"
    (model,), (tests,) = (encoded.folder.glob(f"{run}/{f}") for f in ("model.pt", "test.parquet"))
    tested = pd.read_parquet(tests)
    motion = "pipelines.cli.main"

    answer = encoded.execute([motion, "export", str(model), "-o", "taken"])
    assert answer.returncode == 0, answer.stdout
    (encoded.folder / "tiny").rename(encoded.folder / "gone")
    clips = [f"clips/{name}.avi" for name in CLIPS]
    try:
        answer = encoded.execute([motion, "predict", "taken", *clips, "-o", "taken.parquet"])
    finally:
        (encoded.folder / "gone").rename(encoded.folder / "tiny")

    assert answer.returncode == 0, answer.stdout
    by_export = pd.read_parquet(encoded.folder / "taken.parquet").set_index("video")
    for row in tested.to_dict("records"):
        video = row["video_id"].replace("mine/", "clips/")
        seen = by_export.loc[f"{video}.avi", ["hug", "kick"]].tolist()
        assert seen == row["probabilities"].tolist()


def test_an_encoder_that_cannot_be_trained_on_is_compared_frozen(encoded):
    write_encoder(encoded.folder / "pictures", "dinov2")

    change = {"targets": {"mine": {"encoder": "pictures"}}}
    planned = encoded.counts("results/mine_encoders.csv", overlay=change)

    assert planned["encode_videos"] == 1
    assert not {"pretrain", "finetune", "import_weights"} & set(planned)

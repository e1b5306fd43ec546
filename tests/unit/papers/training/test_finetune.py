import pytest
import torch
from sklearn.linear_model import LogisticRegression
from sklearn.pipeline import make_pipeline
from sklearn.preprocessing import StandardScaler

from pipelines.features.clips.clip_dataset import ViewDataset
from pipelines.models.heads import build_classifier, score_video
from pipelines.models.weights import ModelMeta, load_classifier, load_stored_model, save_model
from pipelines.papers.training import finetune as finetune_command
from pipelines.papers.training.history_store import read_history
from pipelines.settings.evaluation import PROBE_VIEWS
from pipelines.settings.training import TransferRecipe
from pipelines.video.datasets.manifest import read_manifest
from pipelines.video.frame_store import FrameStore
from tests.commands import run_command
from tests.tiny_dataset import CLASSES, RECIPE, SPLIT

BACKBONE = "r2plus1d-tiny"


@pytest.fixture
def models(tmp_path):
    """A pretrained network of seven clusters and a motion network, with moved BatchNorm."""
    found = {}
    for name, channels, classes, modality in (
        ("pretrained", 3, 7, "rgb"),
        ("teacher", 2, 2, "flow"),
    ):
        model = build_classifier(BACKBONE, channels, classes, 0.0, seed=8)
        model.backbone.stem[1].running_mean += 0.25
        found[name] = tmp_path / f"{name}.pt"
        meta = ModelMeta(BACKBONE, modality, classes)
        save_model(found[name], meta, model.state_dict(), {})
    return found


@pytest.fixture
def finetune(tiny_dataset, tmp_path):
    def run(name="a", init_from=None, teacher=None, labels=None, **changes):
        run_command(
            finetune_command,
            **tiny_dataset.training(tmp_path / name, **changes),
            **tiny_dataset.stores("rgb", *(["flow"] if teacher else [])),
            manifest=tiny_dataset.manifest,
            split=SPLIT,
            labels=labels or {},
            init_from=init_from,
            teacher=teacher,
        )
        return tmp_path / name / "model.pt"

    return run


@pytest.mark.slow
@pytest.mark.parametrize("is_pretrained", [False, True])
def test_residual_branches_start_at_zero_in_a_random_network_only(tmp_path, is_pretrained):
    path, recipe = tmp_path / "start.pt", TransferRecipe(zero_init_residual=True)
    usual = build_classifier("motion-r50", 3, 2, 0.0, seed=0).state_dict()
    save_model(path, ModelMeta("motion-r50", "rgb", 2), usual, {})

    init_from = path if is_pretrained else None
    state = finetune_command.starting_model("motion-r50", init_from, 2, recipe, 0).state_dict()

    changed = [name for name in usual if not torch.equal(state[name], usual[name])]
    assert changed == [name for name in usual if name.endswith("bn3.weight") and not is_pretrained]
    assert not any(state[name].any() for name in changed)


def test_frozen_stages_stay_as_they_were_pretrained(finetune, models):
    stored = load_stored_model(
        finetune(init_from=models["pretrained"], trainable=["layer3", "fc"]), "rule"
    )
    start = load_stored_model(models["pretrained"], "rule").state

    trained = [name for name in start if name.startswith("backbone.layer3")]
    kept = [name for name in start if name.startswith("backbone") and name not in trained]
    assert {"backbone.stem.0.weight", "backbone.stem.1.running_mean"} <= set(kept)
    assert [name for name in kept if not torch.equal(stored.state[name], start[name])] == []
    assert [name for name in trained if not torch.equal(stored.state[name], start[name])] != []


@pytest.mark.slow
def test_a_linear_probe_keeps_the_backbone_and_its_statistics(finetune, models):
    start = load_stored_model(models["pretrained"], "rule").state
    kept = load_stored_model(
        finetune("a", models["pretrained"], trainable="linear_probe"), "rule"
    ).state
    moved = load_stored_model(
        finetune("b", models["pretrained"], trainable={"freeze": 4}, frozen_statistics="updated"),
        "rule",
    ).state

    backbone = [name for name in start if name.startswith("backbone")]
    assert [name for name in backbone if not torch.equal(kept[name], start[name])] == []
    changed = {name for name in backbone if not torch.equal(moved[name], start[name])}
    assert {name.rpartition(".")[2] for name in changed} == {
        "running_mean",
        "running_var",
        "num_batches_tracked",
    }
    assert not torch.equal(kept["fc.weight"], moved["fc.weight"])


@pytest.mark.slow
def test_few_labels_are_an_epoch_of_their_videos(finetune, tmp_path):
    whole = finetune("a")
    few = finetune("b", labels={"per_class": 1})

    assert load_stored_model(whole, "rule").meta.notes["num_videos"] == "4"
    assert load_stored_model(few, "rule").meta.notes["num_videos"] == "2"
    assert load_stored_model(few, "rule").meta.classes == CLASSES


@pytest.mark.slow
def test_a_teacher_with_weight_adds_to_the_loss(finetune, models):
    def first_loss(name, weight):
        model = finetune(
            name,
            teacher=models["teacher"],
            distillation_weight=weight,
            schedule={**RECIPE["schedule"], "length": 1, "warmup": 0},
        )
        return read_history(model.with_name("history.parquet"))["loss"][0]

    nothing, one, fifty = (first_loss(str(weight), weight) for weight in (0.0, 1.0, 50.0))
    # Linear in the weight: the first step sees the same clips and features.
    assert one > nothing
    assert fifty - nothing == pytest.approx(50 * (one - nothing), rel=1e-3)


@pytest.mark.slow
def test_moved_colours_train_another_model(finetune):
    colour = {"brightness": 0.5, "contrast": 0.5, "saturation": 0.5, "hue": 0.25}
    colour |= {"probability": 1.0, "grey_probability": 0.3, "grey_first": True}

    plain = load_stored_model(finetune("a", colour=None), "rule").state
    moved = load_stored_model(finetune("b", colour=colour), "rule").state

    assert not torch.equal(plain["fc.weight"], moved["fc.weight"])


def test_a_logistic_regression_fits_the_embeddings_of_a_frozen_network(
    finetune, models, tiny_dataset
):
    path = finetune(init_from=models["pretrained"], trainable="logistic_regression")

    stored, start = (load_stored_model(one, "rule") for one in (path, models["pretrained"]))
    backbone = [name for name in start.state if name.startswith("backbone")]
    assert all(torch.equal(stored.state[name], start.state[name]) for name in backbone)
    model, clips = load_classifier(path, "rule")[0], stored.training_clips()
    train = [v for v in read_manifest(tiny_dataset.manifest) if v.roles[SPLIT] == "train"]
    store = FrameStore([tiny_dataset.folder / "frames.h5"])
    views = ViewDataset([v.video_id for v in train], store, None, clips, views=PROBE_VIEWS)
    scores = [score_video(model, views[n]["rgb"], PROBE_VIEWS.average) for n in range(len(train))]
    embeddings = torch.stack([score.embedding for score in scores]).double().numpy()
    peer = make_pipeline(StandardScaler(), LogisticRegression())
    expected = peer.fit(embeddings, [v.label for v in train]).predict_proba(embeddings)
    assert stored.meta.notes["num_videos"] == str(len(train))
    assert torch.stack([s.probabilities for s in scores]).numpy() == pytest.approx(
        expected, abs=0.01
    )

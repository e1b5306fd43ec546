import hashlib

import pytest
import torch

from pipelines.io.errors import ContractError
from pipelines.models.backbones import build_backbone
from pipelines.models.heads import build_classifier, take_backbone
from pipelines.models.weights import load_classifier, load_stored_model
from pipelines.papers.pretraining import import_weights
from tests.commands import run_command


@pytest.fixture
def published(tmp_path):
    """A file in our own layout, and the network that it is of."""
    network = build_backbone("r2plus1d-tiny", 3)
    state = {f"backbone.{key}": value for key, value in network.state_dict().items()}
    torch.save({"state": state | {"fc.weight": torch.zeros(2, 64)}}, tmp_path / "published.pt")
    return tmp_path / "published.pt", network


@pytest.fixture
def take(tmp_path):
    def run(path, backbone="r2plus1d-tiny", layout="ours"):
        out = tmp_path / "out" / "official.pt"
        run_command(import_weights, weights=path, backbone=backbone, layout=layout, out=out)
        return out

    return run


def test_the_backbone_is_that_of_the_file(published, take):
    path, network = published

    found, meta = load_classifier(take(path), "import_weights")

    assert (meta.backbone, meta.modality, meta.num_classes) == ("r2plus1d-tiny", "rgb", 0)
    state = found.backbone.state_dict()
    assert all(torch.equal(value, state[key]) for key, value in network.state_dict().items())
    take_backbone(build_classifier("r2plus1d-tiny", 3, 2, 0.0, seed=0), found)


def test_what_was_skipped_and_the_file_are_on_record(published, take, caplog):
    path, _ = published

    with caplog.at_level("INFO"):
        notes = load_stored_model(take(path), "import_weights").meta.notes

    checksum = hashlib.sha256(path.read_bytes()).hexdigest()
    assert notes == {"layout": "ours", "file_sha256": checksum, "skipped": "fc.weight"}
    assert "fc.weight" in caplog.text


@pytest.mark.parametrize(
    "pattern",
    ["_orig_mod.{}.{}", "model.backbone.{}.{}", "module.0.net.{}.{}", "a.stem.{}._orig_mod.{}"],
)
def test_any_prefix_is_found(pattern):
    source, target = build_backbone("tiny3d", 3).state_dict(), build_backbone("tiny3d", 3)
    state = {pattern.format(*key.split(".", 1)): value + 1 for key, value in source.items()}

    skipped = import_weights.load_weights(target, "tiny3d", state | {"head.bias": 0}, "ours")

    assert skipped == ("head.bias",)
    assert all(torch.equal(value, source[key] + 1) for key, value in target.state_dict().items())


@pytest.mark.parametrize(
    ("prefixes", "shown"), [(["online.", "ema."], "`ema.`.*`online.`"), (["my_"], "my_stem")]
)
def test_two_networks_or_unknown_names_are_shown(prefixes, shown):
    backbone = build_backbone("r2plus1d-tiny", 3)
    state = {one + key: value for one in prefixes for key, value in backbone.state_dict().items()}

    with pytest.raises(ContractError, match=shown):
        import_weights.load_weights(backbone, "r2plus1d-tiny", state, "ours")

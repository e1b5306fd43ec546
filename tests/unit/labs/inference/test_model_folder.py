import pytest

from pipelines import load_model
from pipelines.cli.main import build_parser, main
from pipelines.features.encoders.encoder_names import only_embeds
from pipelines.io.errors import ConfigError, ContractError
from pipelines.io.provenance import written_by
from pipelines.labs.inference import model_folder, trained_run, training_clips
from pipelines.labs.inference.model_folder import (
    CARD,
    CONFIG,
    WEIGHTS,
    check_model_output,
    write_model,
)
from tests.unit.labs.inference.conftest import build_model, build_parts


@pytest.fixture
def folder(tmp_path):
    """A model of two networks in its folder."""
    write_model(tmp_path / "mine_model", *build_parts(num_members=2), "# mine\n")
    return tmp_path / "mine_model"


@pytest.mark.slow
def test_a_folder_gives_the_model_back(folder, videos):
    model = load_model(folder, "cpu")

    expected = build_model(num_members=2).predict(videos / "0.avi")
    assert model.predict(str(videos / "0.avi")) == expected
    assert (folder / CARD).read_text() == f"# mine\n\n{written_by()}\n"


def test_a_network_in_a_models_folder_does_not_hide_the_model(folder):
    (folder / "model.pt").touch()

    assert not only_embeds(str(folder))
    assert only_embeds(str(folder / "model.pt"))


@pytest.mark.parametrize(
    "spoil",
    [
        lambda folder: (folder / WEIGHTS).write_bytes(b"x" + (folder / WEIGHTS).read_bytes()[1:]),
        lambda folder: (folder / WEIGHTS).unlink(),
        lambda folder: (folder / CONFIG).write_text("{}"),
    ],
)
def test_a_damaged_folder_is_refused(folder, spoil):
    spoil(folder)

    with pytest.raises(ContractError):
        load_model(folder)


def test_a_folder_without_a_model_is_refused(tmp_path):
    with pytest.raises(ConfigError):
        load_model(tmp_path)


@pytest.mark.parametrize("name", ["mine", "mine.html"])
def test_the_error_for_a_path_beside_a_model_names_the_model(folder, name):
    folder.with_name("mine.html").touch()
    with pytest.raises(ConfigError, match=r"use .*mine_model"):
        load_model(folder.with_name(name))


def test_an_interrupted_export_may_be_replaced_but_not_foreign_weights(folder):
    (folder / CONFIG).unlink()
    check_model_output(folder)

    (folder / CARD).write_text("# Another model")
    with pytest.raises(ConfigError, match=WEIGHTS):
        check_model_output(folder)


def test_a_second_export_backs_up_only_an_edited_card(tmp_path, monkeypatch):
    monkeypatch.setattr(trained_run, "read_run", str)
    monkeypatch.setattr(trained_run, "test_score", lambda runs: None)
    monkeypatch.setattr(trained_run, "model_card", lambda name, runs, score: f"# {runs}")
    monkeypatch.setattr(model_folder, "joined", lambda runs: build_parts())
    monkeypatch.setattr(training_clips, "with_frame_digests", lambda config, runs: config)

    def export(run):
        main(build_parser().parse_args(["export", run, "-o", str(tmp_path)]))
        return [path.read_text() for path in tmp_path.glob("*.bak")]

    assert export("first") == export("second") == []
    (tmp_path / CARD).write_text("# With my notes")
    assert export("third") == export("fourth") == ["# With my notes"]

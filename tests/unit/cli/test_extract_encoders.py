"""Fisher vectors get another encoder only on request."""

from pathlib import Path

import pytest

from pipelines.cli import extract as command
from pipelines.cli.extract_encoders import RECORD, Encoders
from pipelines.cli.main import build_parser, main
from pipelines.io.atomic import write_bytes
from pipelines.io.errors import ConfigError


@pytest.fixture
def encoder_of(tmp_path, monkeypatch):
    """Function that runs `motion extract fisher` without a workflow, and returns its encoder."""
    monkeypatch.chdir(tmp_path)
    for name in ("train/a.mp4", "train/b.mp4", "test/c.mp4"):
        Path(name).parent.mkdir(exist_ok=True)
        Path(name).write_text(name)
    encoders = []

    def make(index, settings, videos, args):
        index.parent.mkdir(parents=True, exist_ok=True)
        index.touch()
        encoders.append(settings[0].stem.removesuffix("_extract"))

    def run(line):
        main(build_parser().parse_args(["extract", "fisher", *line.split()]))
        return encoders[-1]

    monkeypatch.setattr(command, "_make", make)
    monkeypatch.setattr(command, "_name_problems", lambda *arguments: None)
    return run


@pytest.mark.parametrize("has_record", [True, False])
@pytest.mark.parametrize("choice", ["train", "test"])
def test_a_second_folder_needs_a_choice_once(encoder_of, choice, has_record):
    assert encoder_of("train") == "train"
    if not has_record:
        RECORD.unlink()

    with pytest.raises(ConfigError, match="--fit-on"):
        encoder_of("test")

    assert not Path("test_extract.yaml").exists()
    assert encoder_of("train") == "train"
    assert encoder_of(f"test --fit-on {choice}") == encoder_of("test") == choice
    assert encoder_of("train") == "train"


def test_a_loop_over_files_needs_a_folder_to_fit_on(encoder_of):
    assert encoder_of("train/a.mp4") == encoder_of("train/a.mp4") == "train_files"

    with pytest.raises(ConfigError, match="--fit-on"):
        encoder_of("train/b.mp4")

    assert encoder_of("train/a.mp4 train/b.mp4") == "train_files"
    assert encoder_of("train/b.mp4 --fit-on train") == encoder_of("train/a.mp4") == "train"


def test_another_folders_encoder_needs_its_settings(encoder_of):
    encoder_of("test --fit-on train")
    Path("train_extract.yaml").unlink()

    with pytest.raises(ConfigError, match="--fit-on"):
        encoder_of("test")

    assert encoder_of("test --fit-on train") == encoder_of("test") == "train"


def test_the_tables_of_a_former_encoder_become_backups(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    encoders, fitted = Encoders(), Path("results/encoding/encoder/train/train.all.h5")
    write_bytes(fitted, b"first")
    for name, encoder in ("train", "train"), ("test", "train"), ("other", "other"):
        Path(f"{name}.csv").write_text(name)
        encoders.retire_tables(encoder, Path(f"{name}.csv"))
        encoders.add(name, encoder, Path(f"{name}.csv"))
    fitted.write_bytes(b"second")

    encoders.retire_tables("train", Path("test.csv"))

    assert {path.name: path.read_text() for path in Path().glob("*.csv*")} == {
        "train.csv.1.bak": "train",
        "test.csv": "test",
        "other.csv": "other",
    }

"""Tell which kind of model a name or a path means, without slow imports."""

import re
from contextlib import suppress
from pathlib import Path

from pipelines.io.system import slashed

MODEL_CONFIG = "config.json"
BUILTIN = "builtin"  # Name of the embedding that needs no training.


def predictions_of(run: Path) -> Path:
    """Return the test predictions file of the run in results/evaluation/NAME/METHOD/SPLIT/SEED.

    NAME may be the content hash of a training stage, whose folder has no predictions. They are then
    taken from a test stage whose settings.json contains that hash.
    """
    folder = run.absolute()
    if not (run / "test.parquet").exists() and "evaluation" in folder.parts[-5:-4]:
        stages, rest = folder.parents[3], Path(*folder.parts[-3:])
        for tested in sorted(stages.glob(f"*/{rest}/test.parquet")):
            with suppress(FileNotFoundError):
                if folder.parts[-4] in (tested.parents[3] / "settings.json").read_text("utf-8"):
                    return tested
    return run / "test.parquet"


def is_model_folder(path: str | Path) -> bool:
    """Return whether a folder has a model. A folder of videos may have a config.json too."""
    config = Path(path, MODEL_CONFIG)
    return config.is_file() and (
        any(Path(path).glob("*.safetensors")) or b'"weights_sha256"' in config.read_bytes()
    )


def network_without_test(path: Path) -> Path | None:
    """Return the `model.pt` at or in `path` if it was never tested, as after pretraining."""
    if (path / MODEL_CONFIG).is_file():
        return None
    file = path / "model.pt" if path.is_dir() else path
    if file.suffix == ".pt" and file.is_file() and not predictions_of(file.parent).is_file():
        return file
    return None


def is_published_encoder(name: str) -> bool:
    """Return whether a name is a published encoder's folder or hub name, not a mistyped path."""
    from pipelines.models.encoder_files import LICENCES
    from pipelines.models.hub import NAME_PATTERN

    name = slashed(name)
    if (config := Path(name, MODEL_CONFIG)).is_file():
        content = config.read_bytes()
        return b'"model_type"' in content and b'"weights_sha256"' not in content
    is_name = re.fullmatch(NAME_PATTERN, name) and not Path(Path(name).parts[0]).exists()
    return bool(is_name) and any(family in name.lower() for family in LICENCES)


def is_builtin(name: str) -> bool:
    """Return whether `name` is "builtin", and no model folder of that name exists."""
    return name == BUILTIN and not Path(name, MODEL_CONFIG).is_file()


def only_embeds(name: str) -> bool:
    return is_builtin(name) or bool(network_without_test(Path(name))) or is_published_encoder(name)

"""Read and write self-contained model folders.

- `config.json`: classes and preprocessing, see `ModelConfig`.
- `model.safetensors`: the weights.
- `README.md`: the model card, with training data, accuracy, usage and this package's version.
"""

import os
import re
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import replace
from pathlib import Path
from statistics import median
from typing import TYPE_CHECKING, Any, NamedTuple

import msgspec
import numpy as np
import safetensors.numpy
from numpy.typing import NDArray

from pipelines.features.encoders.encoder_names import MODEL_CONFIG
from pipelines.features.encoders.network_config import NetworkConfig
from pipelines.io.arrays import Arrays
from pipelines.io.atomic import write_bytes
from pipelines.io.code_loading import allowing_backbone
from pipelines.io.errors import ConfigError, ContractError
from pipelines.io.file_identity import digest_of, file_digest
from pipelines.io.provenance import WRITTEN_BY, written_by
from pipelines.io.system import command_line, slashed
from pipelines.io.upgrade.faulty_models import find_fault
from pipelines.io.upgrade.formats import check_format, migrate
from pipelines.io.upgrade.models import FOLDER_MIGRATIONS
from pipelines.io.written_files import check_output
from pipelines.labs.inference.model import DIGEST_LENGTH, Model, ModelConfig
from pipelines.labs.inference.paths import check_model
from pipelines.labs.inference.student_member import StudentMember

if TYPE_CHECKING:
    from pipelines.labs.inference.trained_run import TrainedRun

CONFIG, WEIGHTS, CARD = MODEL_CONFIG, "model.safetensors", "README.md"
ONNX = "model.onnx"  # default output of `motion export --format onnx`


def read_model(path: str | Path, device: str | None = None, backbone: str | None = None) -> Model:
    """Load a classifier or a detector; the arguments are those of `pipelines.load_model`."""
    folder = Path(path)
    check_model(folder)
    if (folder / CONFIG).is_file():
        config, arrays = _read(folder)
    else:
        from pipelines.labs.inference.trained_run import read_run

        config, arrays = joined([read_run(folder)])
    networks = [member for member in config.members if isinstance(member, NetworkConfig)]
    shapes = {one.backbone: (one.clips.num_frames, one.clips.crop_px) for one in networks}
    fault = find_fault(arrays)
    with allowing_backbone(backbone, shapes):
        model = Model(config, arrays, device, fault and _refusal(folder, fault))
    model.folder = folder.absolute()
    model.description = replace(model.description, name=slashed(path)).with_code(backbone)
    return model


def student_of(model: Model, path: Path) -> tuple[Path, StudentMember]:
    """Return the folder and member of a model's distilled student, or of the model if it is one."""
    if isinstance(model.members[0], StudentMember):
        return path, model.members[0]
    folder = path.parent / f"{path.name.removesuffix('_model')}_student"
    member = read_model(folder).members[0] if (folder / CONFIG).is_file() else None
    digest = model.config.weights_sha256
    if isinstance(member, StudentMember) and member.config.teacher_sha256 == digest:
        return folder, member
    if isinstance(member, StudentMember) and not member.config.teacher_sha256:
        raise ConfigError(
            f"{path}: expected a network or a model with a student for ONNX, found that {folder} "
            f"is the student of another method. To use that one, run: motion export {folder} "
            "--format onnx"
        )
    raise ConfigError(
        f"{path}: ONNX needs a neural network, which this model is not, and {folder} "
        f"{'is the student of an earlier model' if member else 'does not exist'}. To train a "
        "student that can be exported, run `motion train` again with --student, or set `student: "
        "true` in the target's settings"
    )


def joined(runs: Sequence[TrainedRun]) -> tuple[ModelConfig, dict[str, NDArray[Any]]]:
    """Combine the classifiers of runs into one ensemble; return its config and weights."""
    first = runs[0]
    for run in runs[1:]:
        if run.classes != first.classes:
            raise ConfigError(
                f"expected models with the same classes, found {', '.join(first.classes)} in "
                f"{first.folder} and {', '.join(run.classes)} in {run.folder}"
            )
    members = [member for run in runs for member in run.members]
    arrays = {
        f"{number}.{name}": array
        for number, member in enumerate(members)
        for name, array in member.weights.items()
    }
    digests = {video.checksum[:DIGEST_LENGTH] for run in runs for video in run.fitted_on}
    config = ModelConfig(
        classes=first.classes,
        clip_seconds=first.clip_seconds,
        members=tuple(member.config for member in members),
        power=first.power if len(runs) == 1 else 1.0,
        least_familiarity=first.least_familiarity if len(runs) == 1 else None,
        weights_sha256=digest_of(packed(arrays)),
        min_side_px=min(min(video.height, video.width) for video in first.train),
        training_date=max(run.training_date for run in runs),
        training_digests=tuple(sorted(digests)),
        clip_fps=median(video.fps for video in first.train),
    )
    return config, arrays


def check_model_output(folder: Path) -> None:
    """Raise a ConfigError if `write_model` would overwrite files that are not a model's."""
    if folder.is_file():
        raise ConfigError(f"-o: expected a folder for the model, found the file {folder}")
    _check_format(folder / CONFIG)
    for name in (CONFIG, WEIGHTS, CARD, ONNX):
        check_output(folder / name, _belongs_to_model)


def _check_format(config: Path) -> None:
    """Refuse a model folder of a newer format, before trying to read its other files."""
    with suppress(OSError, msgspec.DecodeError, TypeError, KeyError):
        stored_format = msgspec.json.decode(config.read_bytes())["format"]
        check_format(config, stored_format, len(FOLDER_MIGRATIONS))


def _belongs_to_model(path: Path) -> bool:
    config, card = path.with_name(CONFIG), path.with_name(CARD)
    if config.is_file():
        return b'"weights_sha256"' in config.read_bytes()
    # An interrupted export has a model card but no config.json yet.
    return card.is_file() and WRITTEN_BY.encode() in card.read_bytes()


def is_exported_onnx(path: Path) -> bool:
    """Return whether a file is the ONNX graph of a network or a student."""
    import onnx
    from google.protobuf.message import DecodeError  # type: ignore[import-untyped]

    if path.stat().st_size > onnx.checker.MAXIMUM_PROTOBUF:
        return False
    try:
        graph = onnx.load_model_from_string(path.read_bytes()).graph
    except DecodeError:
        return False
    names = [value.name for value in (*graph.input, *graph.output)]
    return names in (["frames", "probabilities", "embedding"], ["frames", "embedding"])


def write_model(folder: Path, config: ModelConfig, arrays: Arrays, card: str) -> None:
    """Write a model folder. `config.json` is written last, since it signals a complete model."""
    for name in (CONFIG, ONNX):
        (folder / name).unlink(missing_ok=True)
    weights = packed(arrays)
    write_bytes(folder / CARD, f"{card}\n{written_by()}\n".encode())
    write_bytes(folder / WEIGHTS, weights)
    config = msgspec.structs.replace(config, weights_sha256=digest_of(weights))
    fields = {"format": len(FOLDER_MIGRATIONS), **msgspec.structs.asdict(config)}
    text = msgspec.json.format(msgspec.json.encode(fields), indent=2)
    write_bytes(folder / CONFIG, text + b"\n")


def packed(arrays: Arrays) -> bytes:
    """Serialise weights as safetensors; equal weights give equal bytes."""
    whole = {name: np.asarray(array, order="C") for name, array in arrays.items()}
    return safetensors.numpy.save(whole, {"format": "pt"})


def _read(folder: Path) -> tuple[ModelConfig, dict[str, NDArray[Any]]]:
    path = folder / CONFIG
    _check_format(path)
    with _explaining_damage(path):
        config = msgspec.json.decode(path.read_bytes(), type=dict[str, Any])
        stored_format, stored_digest = config.pop("format", 0), config["weights_sha256"]
    try:
        digest = file_digest(folder / WEIGHTS)
    except FileNotFoundError as error:
        raise ContractError(f"{folder}: {WEIGHTS} is missing; copy the whole folder") from error
    if digest != stored_digest:
        raise ContractError(
            f"{folder / WEIGHTS} is damaged or belongs to another {CONFIG}; copy the whole folder "
            "or export the model again"
        )
    arrays = safetensors.numpy.load_file(folder / WEIGHTS)
    with _explaining_damage(path):
        config, arrays = migrate(path, (config, arrays), stored_format, FOLDER_MIGRATIONS)
        return msgspec.json.decode(msgspec.json.encode(config), type=ModelConfig), arrays


@contextmanager
def _explaining_damage(path: Path) -> Iterator[None]:
    try:
        yield
    except (msgspec.DecodeError, KeyError, TypeError) as error:
        raise ContractError(f"{path} is damaged ({error!r}); export the model again") from error


class TrainingDataset(NamedTuple):
    project: Path
    name: str
    root: Path  # relative to the project, or absolute


def find_training_dataset(folder: Path) -> TrainingDataset | None:
    """Return the dataset that a model was trained on; None if the model was moved elsewhere."""
    import yaml

    # Don't resolve symbolic links: results/ may link to another disk.
    model = Path(os.path.normpath(folder.absolute()))
    project, name = model.parent.parent, re.sub("_(model|student)$", "", model.name)
    with suppress(OSError, KeyError, TypeError, yaml.YAMLError):
        settings = yaml.safe_load((project / f"{name}.yaml").read_bytes())
        return TrainingDataset(project, name, Path(settings["datasets"][name]["root"]).expanduser())
    return None


def _refusal(folder: Path, fault: str) -> str:
    """Explain why a model must not detect events, with the command that trains it again."""
    advice = "In the project that trained it, run `motion train FOLDER` on its training folder"
    if dataset := find_training_dataset(folder):
        project, name, root = dataset
        options = [] if (project / root).resolve().name == name else ["--name", name]
        advice = f"In {project}, run `{command_line(['motion', 'train', root, *options])}`"
    return f"{folder} can't detect events: {fault}. {advice}, and use the new model"

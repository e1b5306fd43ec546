"""Reconstruct a model from the artifacts of a run, and write its model card.

Every artifact's stamp (metadata) records its settings and inputs. A run can therefore be read
without its configuration file, as long as it is still in its project folder.
"""

import json
import re
import shlex
import time
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from statistics import median
from typing import TYPE_CHECKING, NamedTuple

import msgspec
import numpy as np
import pandas as pd
from msgspec.structs import replace

from pipelines.features.descriptors.appearance import read_encoder
from pipelines.features.descriptors.motion_volume import frame_size
from pipelines.features.encoders.encoder_names import predictions_of
from pipelines.features.encoders.network_config import NetworkConfig
from pipelines.features.evaluation.metrics import TestScore, score_tests
from pipelines.io.arrays import Arrays, below
from pipelines.io.errors import ConfigError, ContractError, plural
from pipelines.io.file_identity import file_digest
from pipelines.io.parquet import read_stamp
from pipelines.io.scores import score_text
from pipelines.io.upgrade.models import frames_settings, tested_digest
from pipelines.labs.annotations.timed_events import BACKGROUND
from pipelines.labs.classifiers.familiarity import MAX_REJECTED
from pipelines.labs.classifiers.fit_store import read_fit
from pipelines.labs.datasets.scene_groups import is_divided, lack_groups
from pipelines.labs.inference.members import (
    ENCODER,
    EncoderConfig,
    LooksConfig,
    MotionConfig,
    uses_motion_crop,
)
from pipelines.labs.inference.methods_paragraph import describe_classifier
from pipelines.labs.inference.model import MemberConfig
from pipelines.models.encoder_files import EncoderInput, architecture, licence, weights_digest
from pipelines.papers.evaluation.prediction_store import read_class_names, read_predictions
from pipelines.settings.clips import ClipConfig, FramesConfig
from pipelines.settings.evaluation import ViewsConfig
from pipelines.settings.methods import as_built, method_name
from pipelines.settings.training import LabelsConfig
from pipelines.video.datasets.labelled_videos import read_labelled_videos
from pipelines.video.datasets.manifest import LABELLED_ROLES, WITHHELD, ProbedVideo, read_manifest
from pipelines.video.datasets.splits import videos_in_role

# PyTorch takes seconds to import, and default models don't need it.
if TYPE_CHECKING:
    from pipelines.models.weights import StoredModel

# Name of the file with the appearance encoder's weights.
ENCODER_FILE = "encoder.safetensors"


class StartingWeights(NamedTuple):
    """Published initial weights: a file and its checksum, or an encoder's name."""

    file: str
    sha256: str
    licence: str


class TrainedMember(NamedTuple):
    config: MemberConfig
    weights: Arrays


@dataclass(frozen=True)
class TrainedRun:
    """One run of a method on a split, with its test predictions."""

    folder: Path  # `results/evaluation/{target}/{method}/{split}/seed{seed}`.
    classes: tuple[str, ...]  # Class names, in the order of the probabilities.
    members: tuple[TrainedMember, ...]
    power: float  # Inverse temperature of the probabilities.
    least_familiarity: float | None  # Out-of-distribution threshold, see `ModelConfig`.
    starting_weights: tuple[StartingWeights, ...]
    train: list[ProbedVideo]  # Labelled training videos of the split.
    fitted_on: list[ProbedVideo]  # The labelled videos that the weights were trained on.
    root: Path | None  # The folder of the videos, if the results name it.
    test: list[ProbedVideo]
    withheld: list[ProbedVideo]  # Labelled videos left out of training to prevent leakage.
    predictions: pd.DataFrame  # Test predictions, see `read_predictions`.
    training_date: str
    is_tested: bool = True  # False if the network was retrained after `predictions` were made.

    @property
    def method(self) -> str:
        return self.folder.parts[-3]

    @property
    def method_title(self) -> str:
        config = self.members[0].config
        backbone = config.backbone if isinstance(config, NetworkConfig) else ""
        return as_built(method_name(self.method), backbone)

    @property
    def clip_seconds(self) -> float:
        """Median length of the labelled training videos."""
        return median(video.duration_seconds for video in self.train)


def read_run(path: Path, retrained: Path | None = None) -> TrainedRun:
    """Read a run from its folder, or from a file in it such as `model.pt`.

    `retrained` replaces the weights by those of the same classifier refitted on more labels.
    """
    folder = (path if path.is_dir() else path.parent).resolve()
    tested = predictions_of(folder)
    project = next((item.parent for item in folder.parents if item.name == "results"), None)
    if project is None and folder.is_relative_to(Path("results").resolve()):
        project = Path.cwd()  # results/ links to a folder with another name.
    if project is None or not tested.is_file():
        raise ConfigError(
            f"{path}: expected a model folder, or a model.pt in its project's results with "
            f"{tested.name} beside it. For a pretrained backbone: motion export {path} --format "
            "torchvision -o backbone.pth"
        )
    test_stamp = read_stamp(tested)
    if any(file.suffix == ".pt" for file in _inputs(project, test_stamp)):
        fit = _read_network(path, project, tested, retrained)
    elif tested.with_suffix(".safetensors").is_file():
        fit = _read_feature_classifier(project, tested, retrained)
    else:
        raise ConfigError(
            f"{path}: this method stores no model that can be applied to other videos"
        )
    split = folder.parent.name
    manifest = next(
        file for file in fit.inputs if file.parent.name == "splits" or file.stem == "manifest"
    )
    videos = read_manifest(manifest)
    if retrained:
        fitted_on = videos_in_role(videos, split, LABELLED_ROLES)
    else:
        fitted_on = _fitted_videos(fit, manifest, videos, split)
    return TrainedRun(
        folder=folder,
        classes=fit.classes,
        members=tuple(fit.members),
        power=fit.power,
        least_familiarity=fit.least_familiarity,
        starting_weights=fit.starting_weights,
        train=videos_in_role(videos, split, ["train"]),
        fitted_on=fitted_on,
        root=_dataset_root(project, manifest),
        test=videos_in_role(videos, split, ["test"]),
        withheld=videos_in_role(videos, split, [WITHHELD]),
        predictions=read_predictions(tested),
        training_date=date_of(fit.weights_file),
        is_tested=fit.is_tested,
    )


class _Fit(NamedTuple):
    classes: tuple[str, ...]
    members: Sequence[TrainedMember]
    starting_weights: tuple[StartingWeights, ...]
    weights_file: Path
    inputs: Sequence[Path]
    stamp: Mapping[str, str]  # Metadata written by the training job.
    validation_fraction: float = 0.0
    is_tested: bool = True
    power: float = 1.0
    least_familiarity: float | None = None


def _inputs(project: Path, stamp: Mapping[str, str]) -> list[Path]:
    return [project / name for name in json.loads(stamp["inputs"])]


def _dataset_root(project: Path, manifest: Path) -> Path | None:
    folder = manifest.parents[1 if manifest.parent.name == "splits" else 0]
    with suppress(FileNotFoundError, ContractError, KeyError):
        entry = json.loads(read_stamp(folder / "manifest.parquet")["config"])["entry"]
        return project / Path(entry["root"]).expanduser()
    return None


def _read_network(path: Path, project: Path, tested: Path, retrained: Path | None) -> _Fit:
    from pipelines.models.weights import load_stored_model

    test_stamp, classes = read_stamp(tested), read_class_names(tested)
    inputs, test_settings = _inputs(project, test_stamp), json.loads(test_stamp["config"])
    tested_network = next(file for file in inputs if file.suffix == ".pt")
    network, is_tested = _find_network(path, tested_network, test_stamp)
    model = load_stored_model(retrained or network, "finetune")
    settings = json.loads(model.stamp["config"])
    # The network was retrained after the test, so take its classes, inputs and clip settings from
    # its own metadata.
    if not is_tested:
        if not (classes := model.meta.classes):
            raise ConfigError(f"{path}: expected a fine-tuned network, found no classes in it")
        inputs = _inputs(project, model.stamp)
        test_settings["clips"] = settings["clips"]
    arrays = {key: tensor.numpy() for key, tensor in model.state.items()}
    return _Fit(
        classes,
        [TrainedMember(_network(model, test_settings, inputs), arrays)],
        tuple(_published(model, project)),
        retrained or network,
        inputs,
        model.stamp,
        settings["validation"]["fraction"],
        is_tested,
    )


def _read_feature_classifier(project: Path, tested: Path, retrained: Path | None) -> _Fit:
    stamp, file = read_stamp(tested), retrained or tested.with_suffix(".safetensors")
    (metadata, weights), inputs = read_fit(file), _inputs(project, stamp)
    calibration = {
        name: weights[name].item() for name in ("power", "least_familiarity") if name in weights
    }
    looks = next((path for path in inputs if path.name == ENCODER_FILE), None)
    members, published = _of_features(metadata, weights, project, looks)
    return _Fit(read_class_names(tested), members, published, file, inputs, stamp, **calibration)


def _fitted_videos(
    fit: _Fit, manifest: Path, videos: Sequence[ProbedVideo], split: str
) -> list[ProbedVideo]:
    """Return the labelled videos that a run trained on, excluding its validation set."""
    settings = json.loads(fit.stamp["config"])
    labelled = read_labelled_videos(
        manifest,
        split,
        {video.video_id for video in videos},
        fit.validation_fraction,
        int(fit.stamp["seed"]),
        msgspec.convert(settings["labels"], LabelsConfig),
        settings.get("validation", {}).get("by_group", True),
    )
    fitted_ids = set(labelled.train)
    return [video for video in videos if video.video_id in fitted_ids]


def date_of(weights: Path) -> str:
    """Return a weights file's modification date. To be reproducible, the file stores no date."""
    return time.strftime("%Y-%m-%d", time.localtime(weights.stat().st_mtime))


def _find_network(path: Path, tested: Path, test_stamp: Mapping[str, str]) -> tuple[Path, bool]:
    """Return the network file at `path`, and whether the run's test predictions came from it."""
    network = path / "model.pt" if path.is_dir() else path
    if network.suffix != ".pt" or not network.is_file():
        return tested, True
    return network, file_digest(network) == tested_digest(test_stamp, tested)


def _of_features(
    metadata: Mapping[str, str], weights: Arrays, project: Path, looks: Path | None
) -> tuple[list[TrainedMember], tuple[StartingWeights, ...]]:
    """Return the members of a feature classifier, and the published weights that they use."""
    method, config = metadata["method"], json.loads(metadata["config"])
    if encoder := config.get("encoder"):
        # An absolute path lets the model load from any working directory.
        folder = project / encoder
        frames, side_px = EncoderInput.of(config)
        probe = EncoderConfig(method, encoder, encoder_frames=frames, encoder_px=side_px)
        if folder.is_dir():
            probe = replace(probe, encoder=str(folder), encoder_digest=weights_digest(folder))
        member = TrainedMember(probe, weights)
        return [member], (StartingWeights(encoder, "", licence(encoder)),)
    return members_of_features(method, weights, int(metadata["motion_height"]), looks)


def members_of_features(
    method: str, weights: Arrays, motion_height: int, looks: Path | None
) -> tuple[list[TrainedMember], tuple[StartingWeights, ...]]:
    """Return the motion member, and the appearance member if `looks` is an encoder's file."""
    arrays = weights if looks is None else below("motion.", weights)
    has_crop = uses_motion_crop(arrays)
    motion = MotionConfig(method, frame_size(motion_height), moving_part=has_crop)
    if looks is None:
        return [TrainedMember(motion, weights)], ()
    share = weights["looks_share"].item()
    members = [TrainedMember(replace(motion, method="motion_similarity", weight=1 - share), arrays)]
    if not share:
        return members, ()
    encoder = read_encoder(looks)
    encoder_weights = {f"{ENCODER}{name}": array for name, array in encoder.weights.items()}
    config = LooksConfig(encoder.name, encoder.num_heads, weight=share)
    members.append(TrainedMember(config, below("looks.", weights) | encoder_weights))
    return members, (StartingWeights(encoder.name, "", encoder.licence),)


def test_score(runs: Sequence[TrainedRun]) -> TestScore | None:
    """Score the runs' averaged probabilities on their test videos.

    Returns None if the test sets differ, since a run may have trained on another's test videos.
    """
    if not all(run.is_tested for run in runs):
        return None
    ids = runs[0].predictions["video_id"].tolist()
    if any(run.predictions["video_id"].tolist() != ids for run in runs[1:]):
        return None
    total = sum(np.stack(run.predictions["probabilities"].tolist()) for run in runs)
    predicted = np.array(runs[0].classes)[np.argmax(total, axis=1)]
    is_correct = predicted == runs[0].predictions["label"].to_numpy()
    recordings = {video.video_id: video.group or video.video_id for video in runs[0].test}
    return score_tests(is_correct.tolist(), [recordings[video_id] for video_id in ids])


def _network(
    model: StoredModel, config: Mapping[str, object], inputs: Sequence[Path]
) -> NetworkConfig:
    """Recover a network's test preprocessing from the test's settings and inputs."""
    if model.meta.modality != "rgb":
        raise ConfigError("expected a network with RGB input, found one with optical flow input")
    # The file of decoded frames may have been deleted. The table of skipped videos has the same
    # decoding settings in its metadata.
    shard = next(file for file in inputs if file.suffix == ".h5")
    skipped = read_stamp(shard.parent / "skipped" / f"{shard.stem}.parquet")
    decoded = json.loads(skipped["config"])
    test = msgspec.convert(config["test"], ViewsConfig)
    return NetworkConfig(
        backbone=model.meta.backbone,
        architecture=architecture(model.meta.backbone),
        frames=msgspec.convert(frames_settings(decoded), FramesConfig),
        clips=msgspec.convert(config["clips"], ClipConfig),
        # Space the test clips evenly: random positions need a video id as seed.
        test=replace(test, placement="uniform"),
    )


def _published(model: StoredModel, project: Path) -> Iterator[StartingWeights]:
    """Yield the published weights that a model or its parent checkpoints were initialised from."""
    from pipelines.models.weights import load_stored_model

    inputs = json.loads(model.stamp["inputs"])
    if encoder := model.meta.notes.get("encoder"):
        yield StartingWeights(encoder, "", model.meta.notes["licence"])
        return
    if checksum := model.meta.notes.get("file_sha256"):
        yield StartingWeights(inputs[0], checksum, model.meta.notes.get("licence", ""))
        return
    for name in inputs:
        if name.endswith(".pt"):
            yield from _published(load_stored_model(project / name, "pretrain"), project)


USAGE = """\
## Usage

```sh
motion predict {quoted} new_clips/ -o predictions.csv  # a class for each video
motion predict {quoted} recording.mp4 --every 1s       # a class for each second
motion evaluate {quoted} test_clips/                   # the accuracy on labelled clips
motion embed {quoted} clips/ -o clips.parquet          # an embedding for each video
motion search {quoted} query.mp4 --in clips.parquet    # the videos most similar to a query
```

```python
from pipelines import load_model

model = load_model({text})
print(model.predict("clip.mp4"))
```
"""


class Speed(NamedTuple):
    clip_seconds: float
    core_seconds: float  # processor time on one core


def model_card(
    name: str,
    runs: Sequence[TrainedRun],
    score: TestScore | None,
    is_refitted: bool = False,
    speed: Speed | None = None,
    notes: Mapping[str, str] | None = None,
) -> str:
    """Return the model card as Markdown.

    `score` is the accuracy on held-out test clips, or None if it was not measured.
    `is_refitted` is true if the model was afterwards refitted with those clips. `notes` are
    further lines by heading; empty ones are omitted.
    """
    first = runs[0]
    fitted_on = [*first.train, *first.test, *first.withheld] if is_refitted else first.fitted_on
    counts = Counter(str(video.label) for video in fitted_on)
    methods = dict.fromkeys(run.method_title for run in runs)
    weights = dict.fromkeys(weights for run in runs for weights in run.starting_weights)
    lines = [
        f"# {as_text(name)}",
        "",
        f"Classifies video clips into {len(counts)} classes.{_novelty_note(counts, runs)}",
        "",
        f"- **Accuracy:** {_accuracy(score, is_refitted)}{_scope(first)}",
        f"- **Training data:** {len(fitted_on)} labelled clips: "
        f"{', '.join(f'{as_text(label)} {count}' for label, count in sorted(counts.items()))}"
        f"{'; this includes the test clips' if is_refitted else ''}",
        f"- **Method:** {', '.join(methods)}{f', {len(runs)} averaged' if len(runs) > 1 else ''}",
    ]
    lines += [f"- **{heading}:** {text}" for heading, text in (notes or {}).items() if text]
    if speed:
        lines.append(
            f"- **Time:** {speed.core_seconds:.2g} s on one CPU core for a clip of "
            f"{speed.clip_seconds:.2g} s, measured on the machine that trained it"
        )
    for file, sha256, terms in weights:
        licence_note = (
            f"licence {terms}" if terms else "check its licence before sharing this model"
        )
        checksum = f" (sha256 {sha256[:12]})" if sha256 else ""
        lines.append(f"- **Pretrained weights:** {as_text(file)}{checksum}, {licence_note}")
    paragraph = describe_classifier([member.config for run in runs for member in run.members])
    paragraph += f" Training used {len(fitted_on)} labelled clips of {len(counts)} classes."
    lines += [
        "",
        "## Methods",
        "",
        as_text(f"{paragraph} Accuracy was {_accuracy(score, is_refitted)}."),
    ]
    return "\n".join([*lines, "", USAGE.format(quoted=shlex.quote(name), text=json.dumps(name))])


def _novelty_note(classes: Iterable[str], runs: Sequence[TrainedRun]) -> str:
    if len(runs) == 1 and runs[0].least_familiarity is not None:
        return (
            " Out-of-distribution videos get no class, at the cost of rejecting about "
            f"{100 * MAX_REJECTED:.0f} % of valid ones. Some unrelated videos still get a class."
        )
    if {*BACKGROUND} & {*map(str.casefold, classes)}:
        return ""
    return " Every video gets one of them, unless you add a background class called *nothing*."


def as_text(name: str) -> str:
    r"""Escape a name for use within a line of Markdown.

    >>> as_text("<b>bold"), as_text("hand_shake"), as_text("a\nb")
    ('\\<b\\>bold', 'hand_shake', 'a b')
    """
    return re.sub(r"([\\`*~$|&<>\[\]]|\b_|_\b)", r"\\\1", " ".join(name.split()))


def _scope(run: TrainedRun) -> str:
    groups = [video.group for video in (*run.train, *run.test)]
    if not lack_groups(groups) and not any(map(is_divided, groups)):
        return ""
    return ". Test clips may share recordings with training clips, so expect less on new recordings"


def _accuracy(score: TestScore | None, is_refitted: bool) -> str:
    if score is None:
        return "not measured, since its networks were not tested, or not on the same clips"
    groups = f"of {plural(score.groups, 'group')} " if score.groups else ""
    text = (
        f"{score_text(score.top1, 1)} % on {score.clips} held-out clips {groups}"
        f"(95 % confidence interval: {score_text(score.low)} to {score_text(score.high)} %)"
    )
    if is_refitted:
        text += ", measured before refitting with the test clips"
    return text

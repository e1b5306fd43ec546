"""What a trained model of the workflow was shown and taught, and the card that says so.

Every artifact holds the config and the inputs it was made with. So nothing has to be told again,
and a model of long ago is understood, too, as long as it lies where it was made.
"""

import json
import re
import shlex
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from statistics import median
from typing import TYPE_CHECKING, NamedTuple

import msgspec
import numpy as np
import pandas as pd
import safetensors.numpy
from msgspec.structs import replace

from pipelines.annotations.timed_events import BACKGROUND
from pipelines.classifiers.familiarity import MOST_LOST
from pipelines.data.labelled_videos import read_labelled_videos
from pipelines.data.manifest import ProbedVideo, read_manifest
from pipelines.data.splits import videos_in_role
from pipelines.evaluation.metrics import TestScore, score_tests
from pipelines.evaluation.prediction_store import read_class_names, read_predictions
from pipelines.features.appearance import read_encoder
from pipelines.features.motion_volume import frame_size
from pipelines.inference.members import (
    ENCODER,
    EncoderConfig,
    LooksConfig,
    MotionConfig,
    NetworkConfig,
    knows_moving_part,
)
from pipelines.inference.model import MemberConfig
from pipelines.inference.paths import predictions_of
from pipelines.io.arrays import Arrays, below
from pipelines.io.errors import ConfigError
from pipelines.io.parquet import read_stamp
from pipelines.models.encoder_files import EncoderInput, architecture, licence
from pipelines.settings.clips import ClipConfig, FramesConfig
from pipelines.settings.evaluation import ViewsConfig
from pipelines.settings.training import LabelsConfig
from pipelines.settings.values import LEGACY_MOTION_HEIGHT
from pipelines.tables.compare_methods import method_name

# PyTorch takes seconds to import, and the default's models do without.
if TYPE_CHECKING:
    from pipelines.models.weights import StoredModel

# Of the encoder that has seen how videos look.
ENCODER_FILE = "encoder.safetensors"


class StartingWeights(NamedTuple):
    """Weights that others published: a file with its checksum, or an encoder's name without one."""

    file: str
    sha256: str
    licence: str


class TrainedMember(NamedTuple):
    config: MemberConfig  # what it is shown
    weights: Arrays


@dataclass(frozen=True)
class TrainedRun:
    """One run of a method on a split, and how it did on the test videos."""

    folder: Path  # `results/evaluation/{target}/{method}/{split}/seed{seed}`
    classes: tuple[str, ...]  # names in the order of the probabilities
    members: tuple[TrainedMember, ...]  # whose probabilities are averaged
    power: float  # to which their mean is raised
    least_familiarity: float | None  # See `ModelConfig`.
    starting_weights: tuple[StartingWeights, ...]
    train: list[ProbedVideo]  # labelled training videos of the split
    taught: list[ProbedVideo]  # those of them whose labels it has learned
    test: list[ProbedVideo]
    predictions: pd.DataFrame  # of the test videos, as `read_predictions` gives them

    @property
    def method(self) -> str:
        """The row of the comparison that it belongs to."""
        return self.folder.parts[-3]

    @property
    def clip_seconds(self) -> float:
        """Median length of the labelled training videos."""
        return median(video.duration_seconds for video in self.train)


def read_run(path: Path, retrained: Path | None = None) -> TrainedRun:
    """Read a run.

    `path` is its folder, or a file in it such as `model.pt`. `retrained` has other weights of the
    same classifier, which was taught more labels.
    """
    folder = (path if path.is_dir() else path.parent).resolve()
    tested = predictions_of(folder)
    project = next((item.parent for item in folder.parents if item.name == "results"), None)
    if project is None or not tested.is_file():
        raise ConfigError(
            f"{path}: expected a model's folder, or a model.pt where the workflow made it, with "
            f"{tested.name} beside it. For a pretrained backbone: motion export {path} --format "
            "torchvision -o backbone.pth"
        )
    test_stamp = read_stamp(tested)
    inputs = [project / name for name in json.loads(test_stamp["inputs"])]
    networks = [file for file in inputs if file.suffix == ".pt"]
    arrays = tested.with_suffix(".safetensors")
    power, least_familiarity = 1.0, None
    if networks:
        from pipelines.models.weights import load_stored_model

        model = load_stored_model(retrained or networks[0], "finetune")
        config = _network(model, json.loads(test_stamp["config"]), inputs)
        members = [TrainedMember(config, {key: item.numpy() for key, item in model.state.items()})]
        published = tuple(_published(model, project))
    elif arrays.is_file():
        weights = safetensors.numpy.load((retrained or arrays).read_bytes())
        power = weights["power"].item() if "power" in weights else power
        if "least_familiarity" in weights:
            least_familiarity = weights["least_familiarity"].item()
        looks = next((file for file in inputs if file.name == ENCODER_FILE), None)
        members, published = _of_features(
            folder.parts[-3], weights, test_stamp["config"], project, looks
        )
    else:
        raise ConfigError(f"{path}: its method keeps no model that could be used on other videos")
    split = folder.parent.name
    manifest = next(
        file for file in inputs if file.parent.name == "splits" or file.stem == "manifest"
    )
    videos = read_manifest(manifest)
    trained = model.stamp if networks else test_stamp
    config = json.loads(trained["config"])
    learned = read_labelled_videos(
        manifest,
        split,
        {video.video_id for video in videos},
        config["validation"]["fraction"] if networks else 0.0,
        int(trained["seed"]),
        msgspec.convert(config["labels"], LabelsConfig),
    ).train
    return TrainedRun(
        folder=folder,
        classes=read_class_names(tested),
        members=tuple(members),
        power=power,
        least_familiarity=least_familiarity,
        starting_weights=published,
        train=videos_in_role(videos, split, ["train"]),
        taught=[video for video in videos if video.video_id in set(learned)],
        test=videos_in_role(videos, split, ["test"]),
        predictions=read_predictions(tested),
    )


def _of_features(
    method: str, weights: Arrays, settings: str, project: Path, looks: Path | None
) -> tuple[list[TrainedMember], tuple[StartingWeights, ...]]:
    """Classifiers of features, and the encoder that they need, whose weights `looks` may hold."""
    config = json.loads(settings)
    if encoder := config.get("encoder"):
        # With its whole path a folder is found from elsewhere, too.
        place = str(project / encoder) if (project / encoder).is_dir() else encoder
        member = TrainedMember(
            EncoderConfig(method, place, **EncoderInput.of(config).settings()), weights
        )
        return [member], (StartingWeights(encoder, "", licence(encoder)),)
    height = config.get("motion_height", LEGACY_MOTION_HEIGHT)
    return members_of_features(method, weights, height, looks)


def members_of_features(
    method: str, weights: Arrays, motion_height: int, looks: Path | None
) -> tuple[list[TrainedMember], tuple[StartingWeights, ...]]:
    """The members for a classifier of motion, and of looks if `looks` is an encoder."""
    arrays = weights if looks is None else below("motion.", weights)
    has_part = knows_moving_part(arrays)
    motion = MotionConfig(
        method, frame_size(motion_height), moving_part=has_part, shared_pictures=has_part
    )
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
    """How many test videos the runs' averaged probabilities are right about.

    None where the runs were tested on different videos: one's test videos taught another.
    """
    ids = runs[0].predictions["video_id"].tolist()
    if any(run.predictions["video_id"].tolist() != ids for run in runs[1:]):
        return None
    total = sum(np.stack(run.predictions["probabilities"].tolist()) for run in runs)
    predicted = np.array(runs[0].classes)[np.argmax(total, axis=1)]
    right = predicted == runs[0].predictions["label"].to_numpy()
    recordings = {video.video_id: video.group or video.video_id for video in runs[0].test}
    return score_tests(right.tolist(), [recordings[video_id] for video_id in ids])


def _network(
    model: "StoredModel", config: Mapping[str, object], inputs: Sequence[Path]
) -> NetworkConfig:
    """What the test showed a network, from its config and the files that it read."""
    if model.meta.modality != "rgb":
        raise ConfigError("expected a network that sees RGB frames, found one that sees flow")
    # Frames may be gone; what was said of those that could not be decoded is kept.
    shard = next(file for file in inputs if file.suffix == ".h5")
    skipped = read_stamp(shard.parent / "skipped" / f"{shard.stem}.parquet")
    decoded = json.loads(skipped["config"])
    test = msgspec.convert(config["test"], ViewsConfig)
    return NetworkConfig(
        backbone=model.meta.backbone,
        architecture=architecture(model.meta.backbone),
        # Legacy (0.1): the stamp holds the section alone.
        frames=msgspec.convert(decoded.get("frames", decoded), FramesConfig),
        clips=msgspec.convert(config["clips"], ClipConfig),
        # Random clips would depend on a video's name in its dataset.
        test=replace(test, placement="uniform"),
    )


def _published(model: "StoredModel", project: Path) -> Iterator[StartingWeights]:
    """Files of published weights that a model goes back to."""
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


USE = """\
## Use it

```sh
motion predict {quoted} new_clips/ -o predictions.csv  # a class for each video
motion predict {quoted} recording.mp4 --every 1s       # a class for each second
motion embed {quoted} clips/ -o clips.parquet          # vectors of many videos, and among them
motion search {quoted} query.mp4 --in clips.parquet    # those that look like another one
```

```python
from pipelines import load_model

model = load_model({text})
print(model.predict("clip.mp4"))
```

`config.json` says what the model is shown: size and rate of the frames, length and number of clips.
"""


class Speed(NamedTuple):
    """What an answer costs."""

    clip_seconds: float  # length of the clip
    core_seconds: float  # that one core of a processor works on it


def model_card(
    name: str,
    runs: Sequence[TrainedRun],
    score: TestScore | None,
    knows_test_clips: bool = False,
    speed: Speed | None = None,
) -> str:
    """Markdown text.

    `score` is of test clips, each classified by a model that was not taught with it; None if it was
    not measured.
    `knows_test_clips` tells a model that was trained once more, with them.
    """
    first = runs[0]
    taught = [*first.train, *first.test] if knows_test_clips else first.taught
    counts = Counter(str(video.label) for video in taught)
    methods = dict.fromkeys(method_name(run.method) for run in runs)
    weights = dict.fromkeys(weights for run in runs for weights in run.starting_weights)
    lines = [
        f"# {as_text(name)}",
        "",
        f"Tells {len(counts)} kinds of video clips apart.{_unknown(counts, runs)}",
        "",
        f"- **Accuracy:** {_accuracy(score, knows_test_clips)}",
        f"- **Taught by:** {len(taught)} labelled clips: "
        f"{', '.join(f'{as_text(label)} {count}' for label, count in sorted(counts.items()))}"
        f"{'; the test clips are among them' if knows_test_clips else ''}",
        f"- **Method:** {', '.join(methods)}{f', {len(runs)} averaged' if len(runs) > 1 else ''}",
    ]
    if speed:
        lines.append(
            f"- **Time:** {speed.core_seconds:.2g} s of one processor core for a clip of "
            f"{speed.clip_seconds:.2g} s, measured where this model was made"
        )
    for file, sha256, terms in weights:
        licence_note = (
            f"licence {terms}" if terms else "look up its licence before you pass this on"
        )
        mark = f" (sha256 {sha256[:12]})" if sha256 else ""
        lines.append(f"- **Started from:** {as_text(file)}{mark}, {licence_note}")
    return "\n".join([*lines, "", USE.format(quoted=shlex.quote(name), text=json.dumps(name))])


def _unknown(classes: Iterable[str], runs: Sequence[TrainedRun]) -> str:
    """What it says of videos of no class that it knows."""
    if len(runs) == 1 and runs[0].least_familiarity is not None:
        return (
            " A video that is unlike anything it has learned gets no class, and so do about "
            f"{100 * MOST_LOST:.0f} % of the others. Some videos of other kinds still get one."
        )
    if {*BACKGROUND} & {*map(str.casefold, classes)}:
        return ""
    return " Any other video is taken for one of them, too, unless you add a class *nothing*."


def as_text(name: str) -> str:
    r"""A name within a line of Markdown, where it would mean something else.

    >>> as_text("<b>bold"), as_text("hand_shake"), as_text("a\nb")
    ('\\<b\\>bold', 'hand_shake', 'a b')
    """
    return re.sub(r"([\\`*~$|&<>\[\]]|\b_|_\b)", r"\\\1", " ".join(name.split()))


def _accuracy(score: TestScore | None, knows_test_clips: bool) -> str:
    if score is None:
        return "not measured, since its parts were tested on different clips"
    text = (
        f"{score.top1:.1f} % of {score.clips} clips that were kept out of its training "
        f"(95 % interval: {score.low:.0f} to {score.high:.0f} %)"
    )
    if knows_test_clips:
        text += ", measured before it was trained once more with the test clips"
    return text

"""config.yaml: targets, datasets, sweeps and the machine."""

import json
import logging
from contextlib import suppress
from pathlib import Path
from typing import Annotated, Any, Literal

import msgspec
import yaml
from msgspec import Meta

from pipelines.io.atomic import decoded
from pipelines.io.errors import ConfigError, listed, nearest
from pipelines.settings.datasets import AnyDataset
from pipelines.settings.evaluation import EvaluationConfig
from pipelines.settings.values import (
    MAX_SKIPPED_FRACTION,
    Config,
    Count,
    Name,
    Positive,
    Seed,
    Share,
    SplitName,
)

log = logging.getLogger(__name__)

Rows = Annotated[tuple[Name, ...], Meta(min_length=1)]
Seeds = Annotated[tuple[Seed, ...], Meta(min_length=1)]
Splits = Annotated[tuple[SplitName, ...], Meta(min_length=1)]


class LabelSource(Config):
    """Whose labels train the network that makes pseudo-labels."""

    dataset: str
    # `same` means the tested split, so that no label of a test video is ever seen. A split's name
    # trains one network for all splits, as in MotionFit's Table 4; on Kinetics that is far cheaper.
    split: str = "same"


class TargetConfig(Config):
    """What to make: results/{target}.html, results/{target}_table5.csv ...

    A dataset of your own labelled videos is a target already, and needs no entry here.
    """

    preset: str = "cpu"  # How to train and test: a file of workflow/presets/.
    # The dataset to fine-tune and test on. With null it has the target's name.
    dataset: str | None = None
    splits: Splits | None = None  # The splits that tables average over; null means all.
    seeds: Seeds = (0,)  # Every run is repeated with each seed.
    # Unlabelled videos for self-training: names of datasets or `views`; null means the dataset
    # itself. The training and unlabelled videos of the same split are used, and only the row
    # supervised reads their labels. `dataset:split` picks a split if the source has several and
    # none is named like the target's. `dataset/unlabelled` leaves out the training videos, whose
    # labels fine-tuning learns. `dataset@57%` takes a share of the videos by their ids; a larger
    # share contains every smaller one.
    source: Annotated[tuple[str, ...], Meta(min_length=1)] | None = None
    teacher_labels: LabelSource | None = None  # With null it is the dataset and the same split.
    # The labels that results/{target}_model learns from. With `all` the chosen method is trained
    # once more, on the test clips too.
    final_labels: Literal["train", "all"] = "train"
    # A published encoder to compare with, frozen and under small classifiers: a name on
    # huggingface.co (facebook/vjepa2-vitl-fpc64-256) or a folder with its files.
    encoder: str = ""
    # Frames of a clip that the frozen `encoder` sees, spread evenly; null means its publisher's.
    # V-JEPA 2 and DINO take other values, VideoMAE and X-CLIP don't.
    encoder_frames: Annotated[int, Meta(ge=1, le=256)] | None = None
    # Side of these frames in px, a multiple of the encoder's patches; null means its publisher's.
    encoder_px: Annotated[int, Meta(ge=1, le=1024)] | None = None
    # Methods that results/{target}.csv compares; null means the preset's `compare`.
    compare: Rows | None = None
    # Rows of results/{target}_table5.csv.
    methods: Rows = ("random", "appearance", "mers", "mars", "supervised", "motionfit")
    # Rows of results/{target}_leaderboard.csv. With null it has all rows, including the preset's
    # `pretraining` recipes and `weights`.
    leaderboard: Rows | None = None

    def __post_init__(self) -> None:
        if (self.encoder_frames or self.encoder_px) and not self.encoder:
            raise ValueError("encoder_frames and encoder_px: expected an `encoder`, found none")
        for name in ("splits", "seeds", "source", "compare", "methods", "leaderboard"):
            values = getattr(self, name) or ()
            if len(set(values)) < len(values):
                raise ValueError(f"{name}: expected different values, found {list(values)}")


class ViewConfig(Config):
    """A part of a dataset as a source: write its name in a target's `source`.

    Its results are stored under its name, but it shares the dataset's frames, flow and features.
    As a target's `dataset` it is a dataset of its own, with `exclude_classes`.
    """

    dataset: str
    # Classes to leave out, or a text file with one per line; labels are read only for this. The
    # view kinetics400_without_ucf101 is built in (MotionFit, section 4.4).
    exclude_classes: Annotated[str, Meta(min_length=1)] | tuple[str, ...]


class SweepConfig(Config):
    """A search for hyper-parameters: results/{sweep}_sweep.csv.

    Every row of `grids` is tried with every combination of its values and scored on validation
    videos; no test video is touched. Keys are paths in a preset.
    """

    target: str  # The target whose dataset and preset are used.
    # For each row, this maps paths in the preset to the values to try.
    grids: dict[Name, dict[str, Annotated[tuple[Any, ...], Meta(min_length=1)]]]
    overrides: dict[str, Any] = {}  # Values by path that all trials share.
    seeds: Seeds | None = None  # With null the target's seeds are used.
    splits: Splits | None = None  # With null the target's splits are used.


class LimitsConfig(Config):
    """What stops a run."""

    # A stage stops if a larger share of its videos is unusable. A dataset with fewer than 100
    # videos may lose as many as a dataset of 100 may, but at most a fifth. Changing the limit
    # re-runs nothing that is finished.
    max_skipped_fraction: Share = MAX_SKIPPED_FRACTION


class ComputeConfig(Config):
    """The machine. Changing these settings re-runs nothing."""

    # Processes per training, which torchrun joins. On GPUs, give the number of GPUs of a job.
    num_processes: Count = 1
    # Threads per process. On one machine, equal numbers of threads and processes give bit-identical
    # results.
    num_threads: Count = 1
    # Loader processes per training process; 8 suits a GPU with 16 cores.
    num_workers: Annotated[int, Meta(ge=0)] = 0
    device: Literal["auto", "cpu", "cuda"] = "auto"  # `auto` takes a GPU if there is one.
    # Without Slurm each job has a GPU of its own; 2 lets two small jobs share one.
    jobs_per_gpu: Count = 1
    checkpoint_seconds: Positive = 60.0  # A killed training loses at most this much work.
    # Decoded frames are removed after the last job of a run that reads them. Ask for all tables in
    # one command: a later run that needs frames decodes them again, and then repeats every job
    # of its tables that reads them, even finished trainings.
    temporary_frames: bool = False
    tensorboard: bool = False  # Whether to write event files beside each history.parquet.
    # Whether batch norm uses the samples of all processes of a training, or each process only its
    # own. `auto` uses all on GPUs but not on a CPU, where `always` is refused.
    sync_batch_norm: Literal["auto", "always", "never"] = "auto"
    # PyTorch compiles networks when a training begins. That takes half a minute, and gives up to
    # 50 % more clips per second on a GPU in bfloat16 (docs/speed.md). Rounding errors differ.
    compile_networks: bool = False


class ProtocolConfig(Config, kw_only=True):
    """How a network is judged."""

    # What is measured: accuracy, or retrieval with the pretrained network.
    measures: Literal["accuracy", "retrieval"] = "accuracy"
    evaluation: EvaluationConfig  # What it sets in a preset's `evaluation`.


class ConfigFile(Config):
    """config.yaml, or a file of your own: `snakemake ... --configfile mine.yaml`."""

    targets: dict[Name, TargetConfig] = {}
    datasets: dict[Name, AnyDataset] = {}  # Where the videos are. Your own need only `root`.
    views: dict[Name, ViewConfig] = {}  # Parts of datasets.
    presets: dict[Name, dict[str, Any]] = {}  # Changes to presets, and presets of your own.
    # Ways to judge networks, beside those of workflow/protocols.yaml.
    protocols: dict[Name, ProtocolConfig] = {}
    sweeps: dict[Name, SweepConfig] = {}
    limits: LimitsConfig = LimitsConfig()
    compute: ComputeConfig = ComputeConfig()
    # Changes to all presets, for the command line: `--config
    # set=evaluation.finetuning.optimizer.learning_rate=0.01`.
    set: str = ""


# The functions below check the text of configuration files before Snakemake reads them.


def is_own_config(path: Path) -> bool:
    """Whether a file exists and is meant for this project; many programs read a config.yaml."""
    if not path.exists():
        return False
    check_config_file(path)
    keys = list(yaml.load(path.read_bytes(), Loader=yaml.CSafeLoader) or {})
    sections = [field.name for field in msgspec.structs.fields(ConfigFile)]
    if not keys or any(key in sections or nearest(key, sections) for key in keys):
        return True
    log.warning(f"{path} is another program's and not read: it has {listed(keys)}")
    return False


def check_config_file(path: Path) -> None:
    """Check that a file is there, that it is YAML or JSON, and that no section has a key twice."""
    try:
        content = path.read_bytes()
    except FileNotFoundError as error:
        hint = "; write what to make before --configfile" if path.parts[:1] == ("results",) else ""
        raise ConfigError(f"{path}: there is no such configuration file{hint}") from error
    except OSError as error:
        raise ConfigError(
            f"{path}: expected a configuration file, found {error.strerror}"
        ) from error
    text, _ = decoded(path, content, ConfigError)
    with suppress(ValueError):
        # JSON may contain tabs, which YAML forbids.
        if isinstance(json.loads(text), dict):
            return
    try:
        root = yaml.compose(text, Loader=yaml.CSafeLoader)
    except yaml.YAMLError as error:
        raise ConfigError(f"{path}{_reason(error, text)}") from error
    if root is not None and not isinstance(root, yaml.MappingNode):
        value = repr(root.value) if isinstance(root, yaml.ScalarNode) else "a list"
        raise ConfigError(f"{path}: expected sections such as `datasets:`, found {value}")
    _check_repeated_keys(path, root)


def _reason(error: yaml.YAMLError, text: str) -> str:
    """Where a text stops being YAML, why, and what helps."""
    if not isinstance(error, yaml.MarkedYAMLError) or error.problem_mark is None:
        return f": {error}"
    number = error.problem_mark.line
    line = "".join(text.splitlines()[number : number + 1])
    message = f" line {number + 1} ({line.strip()[:60]!r}): {error.problem}"
    if error.context and error.context_mark:
        message += f" {error.context}, which begins in line {error.context_mark.line + 1}"
    if "\t" in line:
        return f"{message}; put blanks where there are tabs"
    return message + (
        "; write paths with / and without quotes" if '"' in line and "\\" in line else ""
    )


def _check_repeated_keys(path: Path, root: yaml.Node | None) -> None:
    """Refuse a file that has a key twice: YAML would silently drop the first."""
    waiting = [root]
    while waiting:
        node = waiting.pop()
        if isinstance(node, yaml.SequenceNode):
            waiting += node.value
        if not isinstance(node, yaml.MappingNode):
            continue
        lines: dict[str, int] = {}
        for key, value in node.value:
            waiting.append(value)
            name, line = str(key.value), key.start_mark.line + 1
            if name in lines:
                raise ConfigError(
                    f"{path}: `{name}` stands in line {lines[name]} and again in line {line}; put "
                    "what belongs to it under one of them"
                )
            lines[name] = line

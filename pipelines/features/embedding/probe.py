"""Score features by a linear probe, and compare them with baselines on the same clips."""

import tempfile
from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from statistics import fmean
from typing import Any, NamedTuple

import numpy as np
import pandas as pd

from pipelines.features.embedding.embed_videos import Request
from pipelines.features.encoders.encoder import Encoder, Unusable
from pipelines.features.encoders.encoder_description import Description
from pipelines.features.evaluation.metrics import paired_difference, score_tests
from pipelines.io.arrays import FloatArray
from pipelines.io.atomic import atomic_path
from pipelines.io.csv_rows import beginning_of, has_columns
from pipelines.io.errors import (
    DatasetError,
    MachineError,
    PipelineError,
    UnreadableVideoError,
    warn_of_skipped,
)
from pipelines.io.parquet import read_columns
from pipelines.io.progress import Progress
from pipelines.io.threads import in_chunks
from pipelines.models.logistic_probe import fit_probe
from pipelines.video.cut_segment import cut_segment
from pipelines.video.datasets.manifest import ProbedVideo
from pipelines.video.segments import MARKER, frames_of

CACHE = Path("scratch/probe")  # An embedding for each encoder and clip.
NUM_CUT_EVENTS = 32  # Maximum number of temporary event clips on disk.


@dataclass(frozen=True, eq=False)
class ProbeEvaluation:
    """The scores of a linear probe on a model's embeddings and on baselines. Shares are 0 to 1.

    Attributes:
        accuracy: Share of correct predictions from the model's embeddings.
        interval: Its 95 % confidence interval, which allows for the clips' groups.
        scores: A row for the model, then `untrained` for a pretrained network's backbone with
            random weights, and `builtin`. Beside `accuracy`, `low` and `high`, a baseline has the
            model's `gain` over it, with the paired interval `gain_low` to `gain_high`.
        predictions: A row for each of those `features`, `split` and test clip, with its `video`,
            `label`, `group` and `predicted` class. Events also have a `start_frame` and an
            exclusive `end_frame`.
        num_pretrained_on: Number of test clips that are in no score, as they share their origin
            with a pretraining video; None if the model does not record those videos.
        skipped: The reason for each unreadable clip, by its path. These are in no score.
        untested_classes: The classes without a test clip, of which the scores say nothing.
    """

    accuracy: float
    interval: tuple[float, float]
    scores: pd.DataFrame = field(repr=False)
    predictions: pd.DataFrame = field(repr=False)
    num_pretrained_on: int | None
    skipped: Mapping[str, str]
    untested_classes: Sequence[str] = ()


class ProbeClips(NamedTuple):
    root: Path
    clips: Sequence[ProbedVideo]  # The labelled, readable clips with their role in each split.
    splits: Sequence[str]
    seen: Collection[str]  # Ids of clips that share footage, group or subject with pretraining.
    skipped: dict[str, str]  # The reason for each unreadable clip.

    def used_clips(self) -> list[ProbedVideo]:
        """Return the clips that a split trains or tests on."""
        is_used = {"train", "test"}.intersection
        return [clip for clip in self.clips if is_used(map(clip.roles.get, self.splits))]

    def tested_ids(self) -> set[str]:
        return {clip.video_id for clip in self.clips if "test" in map(clip.roles.get, self.splits)}


def probe_encoders(
    encoders: Sequence[Encoder[Any]], dataset: ProbeClips, by: str | None = None
) -> ProbeEvaluation:
    """Fit and test a probe on each split, for the first encoder and for its baselines."""
    embeddings, skipped = embed_clips(encoders, dataset.root, dataset.used_clips())
    embeddings = with_half(embeddings, encoders[0].description, by)
    return probe_embeddings(embeddings, dataset._replace(skipped=dataset.skipped | skipped))


def with_half(
    embeddings: dict[str, dict[str, FloatArray]], description: Description, by: str | None
) -> dict[str, dict[str, FloatArray]]:
    """Put one half of the first features in front, so that the whole becomes a baseline."""
    name, vectors = next(iter(embeddings.items()))
    halves = {key: description.half_of(vector, by) for key, vector in vectors.items()}
    return {f"{name}:{by}": halves} | embeddings if by else embeddings


def probe_embeddings(
    embeddings: Mapping[str, Mapping[str, FloatArray]], dataset: ProbeClips
) -> ProbeEvaluation:
    """Score several kinds of features, each given by video id, on the clips that have them all."""
    warn_of_skipped(dataset.skipped.values())
    num_pretrained_on = len(dataset.tested_ids().intersection(dataset.seen))
    clips, classes = dataset.used_clips(), {str(clip.label) for clip in dataset.clips}
    readable = [clip for clip in clips if all(clip.video_id in e for e in embeddings.values())]
    dataset = dataset._replace(clips=readable)
    rows = [row for name in embeddings for row in _predict(name, embeddings[name], dataset)]
    if not rows:
        raise DatasetError(f"{dataset.root}: expected readable test clips, found none")
    predictions = pd.DataFrame(rows)
    scores = _score(predictions)
    accuracy, low, high = map(float, scores.iloc[0][["accuracy", "low", "high"]])
    predictions = predictions.drop(columns="video_id")
    untested = sorted(classes.difference(predictions["label"]))
    return ProbeEvaluation(
        accuracy, (low, high), scores, predictions, num_pretrained_on, dataset.skipped, untested
    )


def is_probe_table(path: Path) -> bool:
    """Return whether a file has the `predictions` of a `ProbeEvaluation`."""
    columns = ["features", "split", "video", "predicted"]
    if path.suffix == ".csv":
        return has_columns(beginning_of(path), columns)
    return {*columns} <= {*read_columns(path)}


def embed_clips(
    encoders: Sequence[Encoder[Any]], root: Path, clips: Sequence[ProbedVideo]
) -> tuple[dict[str, dict[str, FloatArray]], dict[str, str]]:
    """Return each encoder's embeddings by video id, and the error of each unreadable clip."""
    embeddings, skipped = dict[str, dict[str, FloatArray]](), dict[str, str]()
    has_events = any(MARKER in clip.video_id for clip in clips)
    for encoder in encoders:
        paths = {clip.video_id: _cache_path(encoder, clip) for clip in clips}
        vectors = embeddings[encoder.description.name] = {}
        for key, path in paths.items():
            with suppress(OSError, ValueError, EOFError):
                vectors[key] = np.load(path)
        pending = [clip for clip in clips if clip.video_id not in vectors]
        with Progress(f"embed with {encoder.description.name}", len(pending), "clips") as progress:
            for chunk in in_chunks(pending, NUM_CUT_EVENTS) if has_events else [pending]:
                with tempfile.TemporaryDirectory() as folder:
                    files = dict(_as_files(root, chunk, Path(folder), skipped))
                    for key, result in zip(files, encoder.results(files.values()), strict=True):
                        if not isinstance(result, Unusable):
                            vectors[key] = result.embedding
                            _save(paths[key], result.embedding)
                        elif isinstance(result.error, MachineError):
                            raise result.error
                        else:
                            skipped[key if has_events else result.video] = str(result.error)
                        progress.advance()
    return embeddings, skipped


def _cache_path(encoder: Encoder[Any], clip: ProbedVideo) -> Path:
    content = f"{clip.checksum} {frames_of(clip.video_id)}"
    return CACHE / f"{Request(encoder).key(content)}.npy"


def _save(path: Path, vector: FloatArray) -> None:
    with suppress(PipelineError), atomic_path(path) as partial:  # The folder may be read-only.
        np.save(partial, vector)


def _as_files(
    root: Path, clips: Sequence[ProbedVideo], folder: Path, skipped: dict[str, str]
) -> Iterator[tuple[str, Path]]:
    """Yield each clip's id and file. Events are first extracted as video files into `folder`."""
    for number, clip in enumerate(clips):
        if MARKER not in clip.video_id:
            yield clip.video_id, root / clip.path
            continue
        try:
            cut_segment(root, clip, path := folder / f"{number}.mp4")
            yield clip.video_id, path
        except UnreadableVideoError as error:
            skipped[clip.video_id] = str(error)


def _predict(
    name: str, embeddings: Mapping[str, FloatArray], dataset: ProbeClips
) -> Iterator[dict[str, object]]:
    """Fit a probe for each split; yield a row for each test clip not seen in pretraining."""
    classes = sorted({str(clip.label) for clip in dataset.clips})
    for split in dataset.splits:
        by_role = defaultdict(list)
        for clip in dataset.clips:
            by_role[clip.roles.get(split)].append(clip)
        if not (tests := [clip for clip in by_role["test"] if clip.video_id not in dataset.seen]):
            continue
        features = np.array([embeddings[clip.video_id] for clip in by_role["train"]])
        labels = [classes.index(str(clip.label)) for clip in by_role["train"]]
        weights, bias = fit_probe(features, labels, len(classes))
        for clip in tests:
            frames = frames_of(clip.video_id)
            interval = {"start_frame": frames.start, "end_frame": frames.stop}
            yield {
                "features": name,
                "split": split,
                "video_id": clip.video_id,
                "video": (dataset.root / clip.path).as_posix(),
                **(interval if MARKER in clip.video_id else {}),
                "label": clip.label,
                "group": clip.group or "",
                "predicted": classes[int(np.argmax(weights @ embeddings[clip.video_id] + bias))],
            }


def _score(predictions: pd.DataFrame) -> pd.DataFrame:
    """Tabulate each embedding's accuracy. A clip that several splits test counts once."""
    is_correct = predictions["predicted"] == predictions["label"]
    by_clip = is_correct.groupby([predictions["video_id"], predictions["features"]]).mean()
    table = by_clip.unstack()[predictions["features"].unique()]
    group_of = dict(zip(predictions["video_id"], predictions["group"], strict=True))
    groups = [group_of[video_id] or video_id for video_id in table.index]
    rows = {}
    for name, correct in table.items():
        score = score_tests(correct.tolist(), groups)
        rows[name] = {"accuracy": score.top1, "low": score.low, "high": score.high}
        if name != table.columns[0]:
            gains = (table.iloc[:, 0] - correct).tolist()
            low, high = paired_difference(gains, groups)
            rows[name] |= {"gain": 100 * fmean(gains), "gain_low": low, "gain_high": high}
    columns = ["accuracy", "low", "high", "gain", "gain_low", "gain_high"]
    return pd.DataFrame([*rows.values()], index=[*rows], columns=columns) / 100

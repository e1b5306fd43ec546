"""Command: train a classifier of cached features and predict test or validation videos."""

from collections.abc import Callable, Container, Iterable, Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

import msgspec
import numpy as np
from numpy.typing import NDArray

from pipelines.features.descriptors.motion_grid import SHAPE
from pipelines.io.command import Arguments, Files, Output, log, run
from pipelines.io.features_store import FeatureStore, VideoFeatures, read_features
from pipelines.io.file_identity import digest_of
from pipelines.io.scores import score_text
from pipelines.labs.classifiers.feature_classifier import (
    FeaturePair,
    TrainedClassifier,
    TrainingVideos,
)
from pipelines.labs.classifiers.fit_store import write_fit
from pipelines.labs.classifiers.methods import fit
from pipelines.labs.classifiers.motion_match import COMPARISONS
from pipelines.labs.classifiers.unlabelled_clips import ClipFolder, UnlabelledUse, screen
from pipelines.papers.evaluation.prediction_store import (
    PredictionRow,
    top1_percent,
    write_predictions,
)
from pipelines.settings.evaluation import ScoredRole
from pipelines.settings.training import LabelsConfig, ValidationConfig
from pipelines.settings.values import MOTION_HEIGHT
from pipelines.video.datasets.labelled_videos import (
    LabelledVideos,
    read_labelled_videos,
    scored_videos,
)
from pipelines.video.datasets.manifest import LABELLED_ROLES, ProbedVideo, read_manifest
from pipelines.video.datasets.select_source import read_source

ByVideo = dict[str, NDArray[np.floating]]  # features by video id


class ClassifyVideos(Arguments):
    features: Files
    manifest: Path
    split: str
    role: ScoredRole
    method: str  # A key of `FEATURE_METHODS`.
    validation: ValidationConfig
    labels: LabelsConfig
    encoder: str  # Name of the frozen encoder; "" if the features are motion volumes.
    seed: int
    out: Output
    model: Output
    source: Path | None = None  # Unlabelled videos for self-training.
    source_features: Files = ()
    clip_folders: tuple[ClipFolder, ...] = ()  # The labelled dataset, then the other sources.
    # The encoder's input size, which the exported model must reproduce.
    encoder_frames: int | None = None
    encoder_px: int | None = None
    motion_height: int = MOTION_HEIGHT  # Frame height for optical flow, in px.
    looks: Files = ()  # Appearance features of the labelled videos, if the method uses them.
    looks_encoder: Path | None = None  # Appearance encoder, which is included in the model.
    matches: Path | None = None  # Output of `compare_motion`.


class UnlabelledPool(NamedTuple):
    """The clips of the unlabelled source datasets that a run may use for self-training."""

    args: ClassifyVideos
    manifest: Sequence[ProbedVideo]
    video_ids: set[str]
    held_out: set[str]  # Ids of the test and validation clips.
    labelled_digests: set[str]  # Digests of the labelled clips' motion features.

    def screened(self, sample: set[str]) -> tuple[set[str], UnlabelledUse]:
        """Drop held-out recordings' clips from an unlabelled `sample`; also return the counts."""
        excluded, unverified = screen(
            sample, self.manifest, self.args.split, self.held_out, self.args.clip_folders
        )
        use = UnlabelledUse(len(self.video_ids), len(sample), len(excluded), len(unverified))
        return sample - excluded, use

    def volumes(
        self, videos: Iterable[VideoFeatures], wanted: set[str]
    ) -> Iterator[tuple[str, NDArray[np.float32]]]:
        """Yield the id and motion volume of each `wanted` clip, except copies of labelled clips."""
        for video in videos:
            if video.video_id not in wanted:
                continue
            if digest_of(video.features.tobytes()) not in self.labelled_digests:
                yield video.video_id, video.features.reshape(-1, *SHAPE)


def main(args: ClassifyVideos) -> None:
    classify(args)


def classify(
    args: ClassifyVideos, read: Callable[..., Iterable[VideoFeatures]] = read_features
) -> tuple[TrainedClassifier, LabelledVideos, UnlabelledPool]:
    """Train and predict. Callers with many runs can pass a caching `read`."""
    manifest = read_manifest(args.manifest, "select_split")
    groups = {
        video.video_id: video.group or video.video_id
        for video in manifest
        if video.roles.get(args.split) in LABELLED_ROLES
    }
    volumes, looks = _read_inputs(args, read, groups)
    held_out = args.validation.fraction if args.role == "validation" else 0.0
    videos = read_labelled_videos(
        args.manifest,
        args.split,
        volumes,
        held_out,
        args.seed,
        args.labels,
        args.validation.by_group,
    )
    labelled = {*videos.train, *videos.validation, *videos.test}
    pool_ids, digests = set[str](), set[str]()
    if args.source:
        unreadable = groups.keys() - volumes.keys()
        pool_ids = {*read_source(args.source)} - labelled - unreadable
    if pool_ids:
        digests = {digest_of(volumes[key].tobytes()) for key in labelled}
    pool = UnlabelledPool(args, manifest, pool_ids, labelled - {*videos.train}, digests)
    usable, use = pool.screened(pool_ids & FeatureStore(args.source_features).video_ids)
    unlabelled = dict(pool.volumes(read(*args.source_features), usable)) if usable else {}
    training = TrainingVideos(
        np.stack([volumes[key] for key in videos.train]),
        np.array([videos.label[key] for key in videos.train]),
        [groups[key] for key in videos.train],
        len(videos.classes),
        args.seed,
        [*unlabelled.values()],
        np.stack([looks[key] for key in videos.train]) if looks else None,
        _read_matches(args.matches, [*videos.train, *unlabelled]) if args.matches else None,
    )
    classifier = fit(args.method, training)
    predictions = _predict(args, classifier, videos, volumes, looks)
    if args.labels.test_clips:
        log.info("trained on the test videos too, so no accuracy is reported")
    else:
        accuracy = top1_percent(predictions)
        log.info(
            "top-1 %s %% on %d %s videos", score_text(accuracy, 2), len(predictions), args.role
        )
    arrays = classifier.arrays()
    self_trained = arrays.get("motion.unlabelled_scores" if looks else "unlabelled_scores", ())
    stamp = args.stamp() | msgspec.structs.replace(use, num_used=len(self_trained)).as_stamp()
    metadata = {"method": args.method, "classes": msgspec.json.encode(videos.classes).decode()}
    metadata["motion_height"] = str(args.motion_height)
    write_fit(args.model, stamp | metadata, arrays)
    write_predictions(args.out, predictions, stamp, videos.classes)
    return classifier, videos, pool


def _read_inputs(
    args: ClassifyVideos, read: Callable[..., Iterable[VideoFeatures]], video_ids: Container[str]
) -> tuple[ByVideo, ByVideo]:
    """Return the motion and the appearance features; omit videos that lack a needed kind."""
    volumes = {
        video.video_id: video.features if args.encoder else video.features.reshape(-1, *SHAPE)
        for video in read(*args.features)
        if video.video_id in video_ids
    }
    looks = {video.video_id: video.features for video in read(*args.looks)}
    if looks:
        volumes = {key: volume for key, volume in volumes.items() if key in looks}
    return volumes, looks


def _predict(
    args: ClassifyVideos,
    classifier: TrainedClassifier,
    videos: LabelledVideos,
    volumes: ByVideo,
    looks: ByVideo,
) -> list[PredictionRow]:
    predictions = []
    for key in scored_videos(videos, args.role, args.manifest, args.split):
        features = FeaturePair(volumes[key], looks[key]) if looks else volumes[key]
        probabilities = classifier.score(features).probabilities
        label = videos.classes[videos.label[key]]
        predicted = videos.classes[int(probabilities.argmax())]
        predictions.append(PredictionRow(key, label, predicted, probabilities.tolist()))
    return predictions


def _read_matches(path: Path, wanted: Sequence[str]) -> NDArray[np.float32]:
    """Read the pairwise motion similarities of the `wanted` videos from `compare_motion`."""
    by_video = {video.video_id: video.features for video in read_features(path)}
    columns = {key: column for column, key in enumerate(by_video)}
    indices = [columns[key] for key in wanted]
    rows = np.stack([by_video[key][:, indices] for key in wanted], axis=1)
    return rows.reshape(-1, 2, 2 * len(COMPARISONS), *rows.shape[1:])


if __name__ == "__main__":
    run(main, ClassifyVideos)

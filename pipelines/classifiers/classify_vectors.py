"""Command: classify held-out videos by their trajectories' vectors, with a linear SVM.

The papers' row "IDT": no network is trained. The encoder was fitted to the source's videos;
rule encode_fisher applies it to all videos of the target, those of the test among them.

Wang and Schmid, "Action Recognition with Improved Trajectories", ICCV 2013, classify Fisher
vectors with linear SVMs, one class against the rest, C = 100; Video LA's row "IDT" is theirs.
Solver and loss are scikit-learn's (liblinear, squared hinge), theirs are not stated.
"""

import warnings
from collections.abc import Mapping, Sequence
from pathlib import Path

import numpy as np
from numpy.typing import NDArray
from sklearn.exceptions import ConvergenceWarning
from sklearn.svm import LinearSVC

from pipelines.classifiers.feature_classifier import as_probabilities, class_margins
from pipelines.data.labelled_videos import read_labelled_videos, scored_videos
from pipelines.evaluation.prediction_store import PredictionRow, top1_percent, write_predictions
from pipelines.io.arrays import FloatArray
from pipelines.io.command import Arguments, Files, Output, log, run
from pipelines.io.errors import DatasetError
from pipelines.settings.evaluation import ScoredRole, SvmConfig
from pipelines.settings.training import LabelsConfig, ValidationConfig
from pipelines.training.clip_sources import open_clip_source
from pipelines.trajectories.encode_fisher import stream_vectors

MAX_ITERATIONS = 10000


class ClassifyVectors(Arguments):
    manifest: Path
    split: str
    role: ScoredRole
    index: Files
    vectors: Files
    validation: ValidationConfig
    labels: LabelsConfig
    svm: SvmConfig
    seed: int
    out: Output


def main(args: ClassifyVectors) -> None:
    """Fit to the split's training videos, predict every video of the role.

    Videos are those that the networks of the other rows see. A training video without a vector is
    left out; a held-out one gets the vector of no motion, zero, so that rows stay comparable.
    """
    source = open_clip_source(args.index)
    videos = read_labelled_videos(
        args.manifest,
        args.split,
        source.num_frames,
        args.validation.fraction if args.role == "validation" else 0.0,
        args.seed,
        args.labels,
    )
    kind = "vectors" if args.svm.vectors == "sketched" else "fisher_vectors"
    vectors = {
        key: vector
        for part in stream_vectors(args.vectors, kind)
        for key, vector in zip(part.video_ids, part.vectors, strict=True)
    }
    scored = scored_videos(videos, args.role, args.manifest, args.split)
    train = _with_vector(videos.train, vectors, "left out of training")
    _with_vector(scored, vectors, "predicted as videos without motion")
    nothing = np.zeros_like(vectors[train[0]])
    all_margins = svm_margins(
        np.stack([vectors[key] for key in train]),
        [videos.label[key] for key in train],
        np.stack([vectors.get(key, nothing) for key in scored]),
        len(videos.classes),
        args.svm.cost,
        args.seed,
    )
    names = videos.classes
    predictions = [
        PredictionRow(key, names[videos.label[key]], names[int(margins.argmax())], shares.tolist())
        for key, margins, shares in zip(
            scored, all_margins, as_probabilities(all_margins), strict=True
        )
    ]
    top1 = top1_percent(predictions)
    log.info("top-1 %.2f %% on %d %s videos", top1, len(predictions), args.role)
    write_predictions(args.out, predictions, args.stamp(), videos.classes)


def _with_vector(
    ids: Sequence[str], vectors: Mapping[str, FloatArray], consequence: str
) -> list[str]:
    """Videos that have a vector; the others are named."""
    usable = [key for key in ids if key in vectors]
    missing = [key for key in ids if key not in vectors]
    if not usable:
        raise DatasetError(
            f"none of {len(ids)} videos has a vector; expected vectors of the target's dataset"
        )
    if missing:
        message = f"{len(missing)} of {len(ids)} videos have no vector and are {consequence}"
        log.warning(f"{message}: {', '.join(missing)}")
    return usable


def svm_margins(
    vectors: FloatArray,
    labels: Sequence[int],
    unseen: FloatArray,
    num_classes: int,
    cost: float,
    seed: int,
) -> NDArray[np.float64]:
    """Fit a linear SVM for each of K classes against the rest and apply them.

    Labels are in [0, K). Of unseen vectors (N, S) the decision values are (N, K); minus infinity
    for a class without a training video.
    """
    if len(set(labels)) < 2:
        raise DatasetError(
            f"the {len(labels)} training videos with a vector are of {len(set(labels))} class; "
            "expected two or more, look into the skipped tables beside the vectors"
        )
    model = LinearSVC(C=cost, random_state=seed, max_iter=MAX_ITERATIONS)
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always", ConvergenceWarning)
        model.fit(vectors.astype(np.float64), np.asarray(labels))
    if caught:
        log.warning("the SVM did not converge in %d iterations", MAX_ITERATIONS)
    return class_margins(model, unseen.astype(np.float64), num_classes)


if __name__ == "__main__":
    run(main, ClassifyVectors)

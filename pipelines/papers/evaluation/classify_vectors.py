"""Command: classify videos by their Fisher vectors with a linear SVM (the papers' row "IDT").

The Fisher encoder is fitted to the source videos and applied to all target videos.

Follows Wang and Schmid, "Action Recognition with Improved Trajectories", ICCV 2013: one-vs-rest
linear SVMs with C = 100. They do not state solver and loss; we use scikit-learn's defaults
(liblinear, squared hinge).
"""

import warnings
from collections.abc import Mapping, Sequence
from pathlib import Path

import numpy as np
from numpy.typing import NDArray
from scipy.linalg import eigh
from sklearn.exceptions import ConvergenceWarning
from sklearn.svm import LinearSVC

from pipelines.features.trajectories.encode_fisher import stream_vectors
from pipelines.io.arrays import FloatArray
from pipelines.io.command import Arguments, Files, Output, log, run
from pipelines.io.errors import DatasetError
from pipelines.io.scores import score_text
from pipelines.papers.evaluation.margins import as_probabilities, class_margins
from pipelines.papers.evaluation.prediction_store import (
    PredictionRow,
    top1_percent,
    write_predictions,
)
from pipelines.papers.training.clip_sources import open_clip_source
from pipelines.settings.evaluation import ScoredRole, SvmConfig
from pipelines.settings.training import LabelsConfig, ValidationConfig
from pipelines.video.datasets.labelled_videos import read_labelled_videos, scored_videos

MAX_ITERATIONS = 10000
# Number of Fisher vector dimensions that are converted to float64 at a time, to bound memory.
BLOCK_COLUMNS = 2048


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
    """Fit on the split's training videos and predict the videos of `role`.

    The split's videos are the same as those that the neural networks use. Training videos without a
    vector are dropped; test or validation videos without one get the zero vector, so that table
    rows stay comparable.
    """
    source = open_clip_source(args.index)
    videos = read_labelled_videos(
        args.manifest,
        args.split,
        source.num_frames,
        args.validation.fraction if args.role == "validation" else 0.0,
        args.seed,
        args.labels,
        args.validation.by_group,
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
    zeros = np.zeros_like(vectors[train[0]])
    train_vectors = np.stack([vectors[key] for key in train])
    scored_vectors = np.stack([vectors.get(key, zeros) for key in scored])
    vectors.clear()  # UCF101's Fisher vectors take 3 GB.
    all_margins = svm_margins(
        train_vectors,
        [videos.label[key] for key in train],
        scored_vectors,
        len(videos.classes),
        args.svm.cost,
        args.seed,
    )
    names = videos.classes
    predictions = [
        PredictionRow(
            key, names[videos.label[key]], names[int(margins.argmax())], probabilities.tolist()
        )
        for key, margins, probabilities in zip(
            scored, all_margins, as_probabilities(all_margins), strict=True
        )
    ]
    top1 = top1_percent(predictions)
    log.info("top-1 %s %% on %d %s videos", score_text(top1, 2), len(predictions), args.role)
    write_predictions(args.out, predictions, args.stamp(), videos.classes)


def _with_vector(
    ids: Sequence[str], vectors: Mapping[str, FloatArray], consequence: str
) -> list[str]:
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
    vectors: NDArray[np.floating],
    labels: Sequence[int],
    unseen: NDArray[np.floating],
    num_classes: int,
    cost: float,
    seed: int,
) -> NDArray[np.float64]:
    """Fit one-vs-rest linear SVMs and return decision values (N, K) for `unseen` (N, S).

    Labels are in [0, K). Classes without training videos get minus infinity.
    """
    if len(set(labels)) < 2:
        raise DatasetError(
            f"the {len(labels)} training videos with a vector are of {len(set(labels))} class; "
            "expected two or more, see the tables of skipped videos next to the vectors"
        )
    is_dual = len(vectors) < vectors.shape[1]  # scikit-learn's rule for dual="auto".
    if vectors.shape[1] > max(len(vectors), BLOCK_COLUMNS):
        vectors, unseen = _in_span(vectors, unseen)
    model = LinearSVC(C=cost, dual=is_dual, random_state=seed, max_iter=MAX_ITERATIONS)
    with warnings.catch_warnings(action="ignore", category=ConvergenceWarning):
        model.fit(vectors, labels)
    if model.n_iter_ >= MAX_ITERATIONS:  # Similar vectors slow the dual solver, not the primal one.
        model.set_params(dual=False).fit(vectors, labels)
    return class_margins(model, unseen.astype(np.float64), num_classes)


def _in_span(
    vectors: NDArray[np.floating], unseen: NDArray[np.floating]
) -> tuple[NDArray[np.float64], NDArray[np.float64]]:
    """Project training and test vectors onto the span of `vectors`, by uncentred kernel PCA.

    Inner products with `vectors` are preserved, so the SVM is unchanged. This saves memory, since
    fitting takes 24 bytes per value and Fisher vectors have more dimensions than there are videos.
    """
    gram, products = np.zeros((len(vectors), len(vectors))), np.zeros((len(unseen), len(vectors)))
    for start in range(0, vectors.shape[1], BLOCK_COLUMNS):
        columns = slice(start, start + BLOCK_COLUMNS)
        block = vectors[:, columns].astype(np.float64)
        gram += block @ block.T
        products += unseen[:, columns] @ block.T
    eigenvalues, eigenvectors = eigh(gram)
    # Identical videos leave eigenvalues that are only rounding errors.
    lengths = np.sqrt(np.maximum(eigenvalues, 1e-14 * max(eigenvalues[-1], 1)))
    return np.multiply(eigenvectors, lengths, order="C"), products @ eigenvectors / lengths


if __name__ == "__main__":
    run(main, ClassifyVectors)

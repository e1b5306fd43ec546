"""Command: fit the teacher as `classify_videos` does, and pseudo-label the unlabelled clips."""

from collections import defaultdict
from collections.abc import Iterable
from pathlib import Path
from typing import NamedTuple

import numpy as np
from msgspec.structs import replace

from pipelines.io.command import Files, Output, log, run
from pipelines.io.features_store import FeatureStore, read_features
from pipelines.io.parquet import write_rows
from pipelines.io.progress import counted
from pipelines.labs.classifiers.classify_videos import ClassifyVideos, classify
from pipelines.labs.classifiers.feature_classifier import FeaturePair, raised
from pipelines.labs.classifiers.methods import MOTION_CLASSIFIERS
from pipelines.papers.tables.compare_methods import read_comparison
from pipelines.settings.methods import MAX_STUDENT_CLIPS
from pipelines.video.datasets.splits import percent_of

INVERSE_TEMPERATURE = 2.0  # Sharpens the teacher's probabilities.
RESULTS_VERSION = 2


class StudentTarget(NamedTuple):
    """The student's training clips.

    The file's stamp (metadata) also has `is_mirrored`, whether horizontal flips preserve the class;
    `unlabelled`, counts of the unlabelled clips; and `screened_by`, how they were checked for
    leakage.
    """

    video_id: str
    is_labelled: bool  # False for a pseudo-label.
    probabilities: list[float]  # One-hot label, or the teacher's sharpened probabilities.


class LabelWithTeacher(ClassifyVideos, kw_only=True):
    # Features of the clips to pseudo-label. The teacher self-trains on only a subset of them.
    source_motion: Files = ()
    source_looks: Files = ()
    # Output of `compare_methods`; a motion classifier that it selects replaces `method`.
    comparison: Path | None = None
    targets: Output


def main(args: LabelWithTeacher) -> None:
    if args.comparison:
        (selected,) = (row.method for row in read_comparison(args.comparison) if row.chosen)
        if selected in MOTION_CLASSIFIERS:
            args = replace(args, method=selected, looks=(), looks_encoder=None, source_looks=())
    teacher, videos, pool = classify(args)
    looks = {video.video_id: video.features for video in read_features(*args.source_looks)}
    readable = pool.video_ids & FeatureStore(args.source_motion).video_ids
    if args.looks:
        readable &= looks.keys()
    usable, use = pool.screened(within_limit(readable))

    one_hot = np.eye(len(videos.classes)).tolist()
    rows = [StudentTarget(key, True, one_hot[videos.label[key]]) for key in videos.train]
    volumes = pool.volumes(read_features(*args.source_motion), usable)
    for key, volume in counted(volumes, len(usable), "pseudo-label"):
        score = teacher.score(FeaturePair(volume, looks[key]) if args.looks else volume)
        sharpened = raised(score.probabilities, INVERSE_TEMPERATURE)
        rows.append(StudentTarget(key, False, sharpened.tolist()))
    use = replace(use, num_used=len(rows) - len(videos.train))
    log.info("pseudo-labelled %d of %d unlabelled clips", use.num_used, use.num_given)
    is_mirrored = bool(teacher.arrays().get("motion.is_mirrored" if args.looks else "is_mirrored"))
    stamp = args.stamp() | use.as_stamp() | {"is_mirrored": str(is_mirrored)}
    write_rows(args.targets, rows, StudentTarget, stamp)


def within_limit(video_ids: Iterable[str]) -> set[str]:
    """Keep at most `MAX_STUDENT_CLIPS` per dataset, the same ones as the workflow's plan does.

    Other clips can have features too, such as labelled ones that a label budget leaves unused.
    """
    by_dataset = defaultdict(list)
    for key in sorted(video_ids, key=percent_of):
        by_dataset[key.partition("/")[0]].append(key)
    return {key for keys in by_dataset.values() for key in keys[:MAX_STUDENT_CLIPS]}


if __name__ == "__main__":
    run(main, LabelWithTeacher)

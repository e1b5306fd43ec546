"""Record a model's labelled training clips, and recognise their copies in any container."""

from collections.abc import Sequence
from contextlib import closing, suppress
from pathlib import Path
from typing import TYPE_CHECKING

import numpy as np
from msgspec.structs import replace

from pipelines.io.arrays import FloatArray
from pipelines.io.errors import UnreadableVideoError
from pipelines.io.threads import in_order, num_processors
from pipelines.labs.classifiers.feature_classifier import unit
from pipelines.labs.inference.members import Motion
from pipelines.labs.inference.model import DIGEST_LENGTH, Model, ModelConfig
from pipelines.video.container import VideoContainer
from pipelines.video.identical_clips import frames_digest

if TYPE_CHECKING:
    from pipelines.labs.inference.trained_run import TrainedRun

# Of unit embeddings; it allows only for rounding. Re-encoding moves a clip by up to 0.27, which
# is further than two pitches from a fixed camera are apart (0.15).
MAX_DISTANCE = 0.002


def clip_digests(paths: Sequence[Path]) -> list[tuple[str, ...]]:
    """Return the digests of each clip's file and of its frames; none for an unreadable clip."""

    def digests(path: Path) -> tuple[str, ...]:
        with suppress(UnreadableVideoError), closing(VideoContainer(path)) as video:
            both = video.checksum(), frames_digest(path, None)
            return tuple(digest[:DIGEST_LENGTH] for digest in both if digest)
        return ()

    return [*in_order(digests, paths, num_processors())]


def with_frame_digests(config: ModelConfig, runs: "Sequence[TrainedRun]") -> ModelConfig:
    """Add the digests of the frames of the training clips that are still there, unchanged."""
    paths = {run.root / video.path for run in runs if run.root for video in run.fitted_on}
    checksums = {*config.training_digests}
    unchanged = [both for both in clip_digests([*paths]) if checksums.intersection(both)]
    return replace(config, training_digests=tuple(sorted(checksums.union(*unchanged))))


def has_training_motion(model: Model, embedding: FloatArray) -> bool:
    """Return whether a prediction's embedding is that of a labelled clip that the model stores.

    This needs no digest of the frames, which a model may lack.
    """
    member = model.members[0]
    if not isinstance(member, Motion) or not len(references := member.labelled_embeddings):
        return False
    motion = unit(embedding[: references.shape[1]])
    return bool(motion.any() and np.linalg.norm(references - motion, axis=1).min() < MAX_DISTANCE)

"""Record a model's labelled training clips, and recognise copies of them."""

from collections.abc import Sequence
from contextlib import closing, suppress
from pathlib import Path
from typing import TYPE_CHECKING

from msgspec.structs import replace

from pipelines.io.errors import UnreadableVideoError
from pipelines.io.threads import in_order, num_processors
from pipelines.labs.datasets.withheld_clips import find_shared, read_states
from pipelines.labs.inference.model import DIGEST_LENGTH, Model, ModelConfig
from pipelines.labs.inference.model_folder import find_training_dataset
from pipelines.video.container import VideoContainer
from pipelines.video.datasets.listing import nameable_files
from pipelines.video.identical_clips import frames_digest
from pipelines.video.video_files import path_from

if TYPE_CHECKING:
    from pipelines.labs.inference.trained_run import TrainedRun


def clip_digests(paths: Sequence[Path]) -> list[tuple[str, ...]]:
    """Return the digests of each clip's file and of its frames; () for an unreadable clip."""

    def digests(path: Path) -> tuple[str, ...]:
        with suppress(UnreadableVideoError), closing(VideoContainer(path)) as video:
            both = video.checksum(), frames_digest(path, None)
            return tuple(digest[:DIGEST_LENGTH] for digest in both if digest)
        return ()

    return [*in_order(digests, paths, num_processors())]


def with_frame_digests(config: ModelConfig, runs: Sequence[TrainedRun]) -> ModelConfig:
    """Add digests of the decoded frames of those training clips whose files are unchanged."""
    paths = {run.root / video.path for run in runs if run.root for video in run.fitted_on}
    checksums = {*config.training_digests}
    unchanged = [both for both in clip_digests([*paths]) if checksums.intersection(both)]
    return replace(config, training_digests=tuple(sorted(checksums.union(*unchanged))))


def find_converted_copies(model: Model, paths: Sequence[Path]) -> set[Path]:
    """Return the `paths` that share footage with clips in the model's training folder.

    The training clips must be decoded, so the result is empty if the model was moved out of the
    project that trained it.
    """
    if not model.folder or not (dataset := find_training_dataset(model.folder)):
        return set()
    root = dataset.project / dataset.root
    if not root.is_dir():
        return set()
    # Caches are relative to the working directory, so use them only from within the project.
    name = dataset.name if dataset.project.samefile(".") else ""
    # Training cached the thumbnails by path relative to the dataset's root, so use the same keys.
    by_key = {path_from(root, str(path)): path for path in paths}
    states = read_states(root, [*dict.fromkeys([*nameable_files(root)[0], *by_key])])
    converted, training_digests = set[Path](), {*model.config.training_digests}
    shared = find_shared(name, str(root), states)
    for copies in shared.linked():
        if not (given := [by_key[key] for key in copies if key in by_key]):
            continue
        if any(map(training_digests.intersection, clip_digests([root / key for key in copies]))):
            converted.update(given)
    return converted

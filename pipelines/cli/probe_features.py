"""Choose the clips and the baselines for a linear probe, leaving out what pretraining saw."""

import logging
from collections import deque
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

from pipelines.cli.probe_clips import (
    MAX_SEARCHED_VIDEOS,
    list_probe_clips,
    unchecked_clips,
    unsearchable_files,
)
from pipelines.features.embedding.clip_vectors import read_clip_vectors
from pipelines.features.embedding.probe import (
    ProbeClips,
    ProbeEvaluation,
    embed_clips,
    probe_embeddings,
    probe_encoders,
    with_half,
)
from pipelines.features.embedding.table_store import FeatureTable, has_embeddings
from pipelines.features.encoders.builtin import Builtin
from pipelines.features.encoders.encoder import Encoder
from pipelines.features.encoders.encoder_description import Description
from pipelines.features.encoders.encoder_names import (
    BUILTIN,
    is_published_encoder,
    network_without_test,
)
from pipelines.io.errors import ConfigError, DatasetError, UnreadableVideoError, listed, option
from pipelines.io.file_identity import file_digest
from pipelines.settings.datasets import CsvOptions
from pipelines.video.datasets.pretraining_videos import PretrainingVideo, find_pretraining_videos
from pipelines.video.decoding import VideoReader
from pipelines.video.segments import MARKER
from pipelines.video.shared_footage import MIN_CLIP_SECONDS

log = logging.getLogger(__name__)


def probe_features(
    encoder: Encoder[Any],
    options: CsvOptions,
    only_split: str = "",
    new_clips: bool = False,
    by: str | None = None,
) -> ProbeEvaluation:
    """Cross-validate a linear probe, or test it on `only_split`, which pretraining held out."""
    dataset, knows_videos = _list_clips(
        encoder.description.name, encoder.checkpoint_path, options, only_split, new_clips
    )
    encoders = [encoder, *filter(None, [encoder.untrained()])]
    if encoder.description.name != BUILTIN:
        encoders += _baselines()
    evaluation = probe_encoders(encoders, dataset, by)
    return evaluation if knows_videos else replace(evaluation, num_pretrained_on=None)


def probe_table(
    path: Path, options: CsvOptions, new_clips: bool = False, by: str | None = None
) -> ProbeEvaluation:
    """Cross-validate a linear probe on a table of features, and compare it with `builtin`."""
    name, checkpoint = path.as_posix(), None
    description = Description(name, "")
    if is_ours := has_embeddings(path):
        description = FeatureTable(path).description
        checkpoint = network_without_test(Path(description.name)) if description.name else None
        if checkpoint and file_digest(checkpoint) != description.digest:
            checkpoint = None
        is_published = description.name == BUILTIN or is_published_encoder(description.name)
        if not (checkpoint or is_published or new_clips):
            raise DatasetError(
                f"expected to know which videos the model of {name} was trained on, but it is a "
                "classifier, or can't be found from here. Evaluate that model instead, or, if no "
                f"clip comes from those videos, say so with {option('new_clips')}"
            )
    description.check_half(by)
    dataset, knows_videos = _list_clips(name, checkpoint, options, "", new_clips)
    clips = dataset.used_clips()
    if any(MARKER in clip.video_id for clip in clips):
        raise DatasetError(
            f"{options.root}: expected clips for a table, found annotated recordings"
        )
    vectors = read_clip_vectors(path, dataset.root, clips)
    # Only an unreadable clip may lack a row: leaving out others would change the score.
    for clip in [clip for clip in clips if clip.video_id not in vectors]:
        try:
            with VideoReader(dataset.root / clip.path, None) as reader:
                deque(reader.deferred(), maxlen=0)
        except UnreadableVideoError as error:
            dataset.skipped[(dataset.root / clip.path).as_posix()] = str(error)
        else:
            raise DatasetError(
                f"{name}: expected a row for each clip in its present version, found "
                f"{len(vectors)} of {len(clips)}, and none for {dataset.root / clip.path}"
            )
    # A table of `builtin` would be its own baseline.
    encoders = [
        baseline for baseline in _baselines() if not baseline.description.is_comparable(description)
    ]
    baselines, skipped = embed_clips(encoders, dataset.root, clips)
    dataset.skipped.update(skipped)
    evaluation = probe_embeddings(with_half({name: vectors} | baselines, description, by), dataset)
    knows_videos = knows_videos and is_ours and bool(checkpoint or is_published)
    return evaluation if knows_videos else replace(evaluation, num_pretrained_on=None)


def _list_clips(
    name: str, checkpoint: Path | None, options: CsvOptions, only_split: str, new_clips: bool
) -> tuple[ProbeClips, bool]:
    """Return the clips, and whether the network's pretraining videos are known."""
    videos = find_pretraining_videos(checkpoint) if checkpoint else ()
    if not (only_split or new_clips):
        _check_searchable(name, videos)
    dataset = list_probe_clips(options, () if only_split else videos or (), only_split)
    if (tested := dataset.tested_ids()) and tested.issubset(dataset.seen):
        raise DatasetError(
            f"expected test clips that {name} was not pretrained on, but all {len(tested)} "
            "share their footage, group or subject with its videos, or the name of a group. Give "
            "clips of other recordings, or run `motion pretrain` with --labelled "
            f"{options.root}, which leaves a test set out of the pretraining"
        )
    is_vouched_for = only_split or new_clips
    if not is_vouched_for and (short := unchecked_clips(dataset, videos or (), options.recording)):
        raise DatasetError(
            f"expected to search the pretraining videos of {name} for the clips, but {len(short)} "
            f"are under {MIN_CLIP_SECONDS} s, too short to be found: {listed(short, 3)}. If no "
            f"clip comes from those videos, say so with {option('new_clips')}. If some do, name "
            "each clip's group like its recording's file"
        )
    return dataset, videos is not None


def _baselines() -> list[Encoder[Any]]:
    try:
        return [Builtin()]
    except ConfigError as error:  # Its weights could not be downloaded.
        log.warning("This baseline is left out: %s", error)
        return []


def _check_searchable(name: str, videos: Sequence[PretrainingVideo] | None) -> None:
    """Refuse a network if its pretraining videos can't be checked for overlap with the clips."""
    if videos is None:
        problem = "its folder has no list of them. `motion pretrain` writes one in its project"
    elif len(videos) > MAX_SEARCHED_VIDEOS:
        problem = f"there are over {MAX_SEARCHED_VIDEOS:,}"
    elif missing := sorted(map(str, unsearchable_files(videos))):
        problem = (
            f"these are missing or have changed: {listed(missing, 3)}. Restore or link them; or, "
            "if their folder has moved, edit `root` in the settings of `motion pretrain` and run "
            "it again"
        )
    else:
        return
    raise DatasetError(
        f"expected to search the pretraining videos of {name} for the clips, but {problem}. If no "
        f"clip comes from those videos, say so with {option('new_clips')}"
    )

"""Choose the clips and the baselines for a linear probe, leaving out what pretraining saw."""

import logging
from collections.abc import Sequence
from dataclasses import replace
from typing import Any

from pipelines.cli.probe_clips import MAX_SEARCHED_VIDEOS, list_probe_clips, unsearchable_files
from pipelines.features.builtin import Builtin
from pipelines.features.encoder import Encoder
from pipelines.features.encoder_names import BUILTIN
from pipelines.features.probe import ProbeEvaluation, probe_encoders
from pipelines.io.errors import ConfigError, DatasetError, listed, option
from pipelines.settings.datasets import CsvOptions
from pipelines.video.datasets.pretraining_videos import PretrainingVideo, find_pretraining_videos

log = logging.getLogger(__name__)


def probe_features(
    encoder: Encoder[Any], options: CsvOptions, only_split: str = "", new_clips: bool = False
) -> ProbeEvaluation:
    """Cross-validate a linear probe, or test it on `only_split`, which pretraining held out."""
    name, checkpoint = encoder.description.name, encoder.checkpoint_path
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
    encoders = [encoder, *filter(None, [encoder.untrained()])]
    if name != BUILTIN:
        try:
            encoders.append(Builtin())
        except ConfigError as error:  # The `builtin` baseline's weights could not be downloaded.
            log.warning("This baseline is left out: %s", error)
    evaluation = probe_encoders(encoders, dataset)
    return replace(evaluation, num_pretrained_on=None) if videos is None else evaluation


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

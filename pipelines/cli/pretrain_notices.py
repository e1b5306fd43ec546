"""What `motion pretrain` says about videos that it leaves out, and settings without an effect."""

import logging
from collections.abc import Sequence
from pathlib import Path

from pipelines.cli.extract_inputs import Videos
from pipelines.cli.pretrain_schedules import Training
from pipelines.cli.pretrain_settings import WHOLE_FOLDER, SettingsFile
from pipelines.data.manifest import ProbedVideo
from pipelines.settings.sections import as_yaml, leaves
from pipelines.video.probed_files import read_problems
from pipelines.video.segments import recording_id

log = logging.getLogger(__name__)


def name_unreadable(file: SettingsFile, videos: Videos, probed: Sequence[ProbedVideo]) -> None:
    usable = {recording_id(video.video_id) for video in probed}
    tables = sorted(Path("results/data", file.name, "problems").glob("shard-*.parquet"))
    problems = {recording_id(row.video_id): row for row in read_problems("probe_videos", *tables)}
    for video_id, problem in problems.items():
        if video_id not in usable and (name := videos.files.get(video_id.partition("/")[2])):
            prefix = "" if name in problem.detail else f"{name}: "
            log.warning(f"Left out: {prefix}{problem.detail}")


def unread_edits(file: SettingsFile, method: str) -> list[str]:
    """Return the keys of the user's preset that only other methods or a score would read."""
    methods = file.resolved()[0]["leaderboard"] if file.is_scored else [method]
    read = {key for name in methods for key in file.row(name).read_edits()}
    written = dict(leaves(file.values.get("presets", {}).get(file.name, {})))
    return [key for key in written if key not in ("base", *WHOLE_FOLDER, *read)]


def name_rewritten(file: SettingsFile, method: str) -> None:
    """Name the generated values that change, in case the user has edited them."""
    values, usage = file.generated(), file.row(method).usage
    written = dict(leaves(file.values.get("presets", {}).get(file.name, {})))
    for key, saved in SettingsFile.read(file.name).generated().items():
        schedule = key.rpartition(".")[0]
        follows_edit = f"{schedule}.length" in written
        if values.get(key) != saved and usage.reads(key) and not follows_edit:
            log.warning(
                f"{key} is no longer {as_yaml(saved)}: each run rewrites it. If you had "
                f"edited it there, set it in presets.{file.name} instead"
            )


def check_lengths(trainings: Sequence[Training]) -> None:
    """Warn of the user's short schedules."""
    for training in trainings:
        if training.is_short:
            log.warning(
                f"{training.key}.schedule.length is short; for this folder, we suggest at least "
                f"{training.min_length} {training.recipe.schedule.unit}"
            )

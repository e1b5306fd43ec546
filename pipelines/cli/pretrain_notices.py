"""What `motion pretrain` says about videos that it leaves out, and settings without an effect."""

import logging
from collections.abc import Sequence
from pathlib import Path

from pipelines.cli.extract_inputs import Videos
from pipelines.cli.pretrain_schedules import Training
from pipelines.cli.pretrain_settings import WHOLE_FOLDER, SettingsFile
from pipelines.runner.plan.exports import export_network
from pipelines.settings.sections import leaves
from pipelines.video.probed_files import Problem, read_problems
from pipelines.video.segments import frames_of, recording_id

log = logging.getLogger(__name__)


def name_skipped(file: SettingsFile, videos: Videos, finished_method: str = "") -> None:
    """Warn of the videos that `probe_videos` has skipped.

    If `finished_method` names a pretraining method, also warn of the videos that its jobs skipped.
    """
    plan = file.plan()
    if finished_method:
        export_network(plan, file.pool, finished_method)  # Called only to fill `plan.stages`.
    labelled = [plan.dataset(file.name)] if file.is_scored else []
    for dataset in (file.name, *labelled):
        folders = [Path("results/data", dataset, "problems")]
        for stage in plan.stages.values():
            for source in ("", "*/"):
                folders += Path(stage.folder).glob(f"{source}{dataset}/skipped")
        names = [f"shard-{shard}.parquet" for shard in plan.datasets.shards(dataset)]
        tables = filter(Path.exists, (folder / name for folder in folders for name in names))
        problems = filter(_is_news, read_problems("probe_videos", *tables))
        by_video = {recording_id(problem.video_id): problem for problem in problems}
        paths = videos.files if dataset == file.name else {}
        for video_id, problem in by_video.items():
            name = paths.get(video_id.partition("/")[2], video_id)
            is_part = problem.video_id != video_id and problem.stage != "probe_videos"
            prefix = "" if name in problem.detail else f"{name}: "
            log.warning(f"Left out{' in part' * is_part}: {prefix}{problem.detail}")


def _is_news(problem: Problem) -> bool:
    is_short_end = problem.kind in ("one-frame", "short") and frames_of(problem.video_id).start > 0
    return problem.is_harmful and not is_short_end


def unread_edits(file: SettingsFile, method: str) -> list[str]:
    """Return the keys set in the user's preset that no job of this run reads."""
    methods = file.resolved()[0]["leaderboard"] if file.is_scored else [method]
    read = {key for name in methods for key in file.row(name).read_edits()}
    written = dict(leaves(file.values.get("presets", {}).get(file.name, {})))
    return [key for key in written if key not in ("base", *WHOLE_FOLDER, *read)]


def check_lengths(trainings: Sequence[Training]) -> None:
    """Warn of each training schedule that is too short for the dataset."""
    for training in trainings:
        if training.is_short:
            log.warning(
                f"{training.key}.schedule.length is short; for this folder, we suggest at least "
                f"{training.min_length} {training.recipe.schedule.unit}"
            )

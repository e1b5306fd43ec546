"""Check a user's person boxes against all datasets while planning; a job sees only one shard."""

import logging
from contextlib import suppress
from functools import cache
from pathlib import Path

from pipelines.io.errors import ConfigError, PipelineError
from pipelines.io.large_tables import read_in_chunks
from pipelines.runner.plan.plan import Plan
from pipelines.settings.sections import Section

log = logging.getLogger(__name__)


def people_file(plan: Plan, stage: str, dataset: str, shard: str) -> list[str]:
    """Return the weights or boxes that `detect_people` reads. Boxes are checked before the job."""
    output = plan.stages[stage].path.parent / dataset / f"shard-{shard}.parquet"
    return _checked_file(plan, plan.stages[stage].settings["people"], dataset, output)


def people_file_of_figure(plan: Plan, preset: str, dataset: str, video: str) -> list[str]:
    """Return the person detector's weights, or the file of boxes, that `draw_motion` reads."""
    output = Path(f"results/figures/motion/{preset}/{dataset}/{video}.png")
    return _checked_file(plan, plan.setting(preset, "trajectories.people"), dataset, output)


def _checked_file(plan: Plan, people: Section, dataset: str, output: Path) -> list[str]:
    if not people["path"]:
        return []
    path = Path(people["path"])
    if people["detector"] == "file" and plan.datasets.is_main_process and path.exists():
        is_finished = output.exists() and output.stat().st_mtime >= path.stat().st_mtime
        if not is_finished:
            check_boxes(plan, path, dataset)
    return [people["path"]]


@cache
def check_boxes(plan: Plan, path: Path, dataset: str) -> None:
    """Refuse boxes that match no video of any dataset; warn if `dataset` gets none."""
    first_id, has_other_dataset = None, False
    for chunk in read_in_chunks(path, {"video_id": str}):
        for video_id in chunk["video_id"].dropna().unique().tolist():
            first_id = first_id or video_id
            name = video_id.partition("/")[0]
            if name in plan.settings.datasets and video_id in _video_ids(plan, name):
                if name == dataset:
                    return
                has_other_dataset = True
    example = plan.datasets.videos(dataset).videos[0].video_id
    if first_id and not has_other_dataset:
        raise ConfigError(
            f"{path}, column video_id: expected ids such as {example}, found {first_id} and no id "
            "of any dataset's video. Begin each id with the dataset's name, and omit the extension"
        )
    log.warning(
        f"{path} has no box for the videos of {dataset}, such as {example}, so their camera motion "
        "is estimated without excluding people."
    )


@cache
def _video_ids(plan: Plan, dataset: str) -> frozenset[str]:
    with suppress(PipelineError):  # A built-in dataset may not be on this machine.
        return frozenset(video.video_id for video in plan.datasets.videos(dataset).videos)
    return frozenset()

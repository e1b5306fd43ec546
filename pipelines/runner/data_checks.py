"""Check the planned jobs against their datasets, before any expensive work."""

import math
from collections.abc import Iterable
from functools import cache

from pipelines.io.errors import ConfigError
from pipelines.runner.costs.forecast import sample_videos
from pipelines.runner.plan.datasets import parts
from pipelines.runner.plan.flow import warn_of_stretching
from pipelines.runner.plan.job import Job
from pipelines.runner.plan.plan import Plan
from pipelines.runner.plan.video import flow_size
from pipelines.settings.sections import Section
from pipelines.video.datasets.splits import videos_in_role, videos_in_share

ASPECT_TOLERANCE = 0.02  # Kinetics' 340 x 256 px count as 4:3.


def check_data(plan: Plan, jobs: Iterable[Job]) -> None:
    """Refuse unlabelled teacher data or more clusters than videos; warn of distorted flow."""
    for job in jobs:
        if job.name == "train_teacher":
            plan.datasets.check_roles("a teacher needs labels", job.wildcards["labels"], ["train"])
        elif job.name == "cluster_vectors":
            _check_clusters(plan, job, "clustering.vectors", job.stage.settings["clustering"])
        elif job.name == "pretrain" and _runs_kmeans(recipe := job.stage.settings["recipe"]):
            section = f"pretraining.{job.wildcards['recipe']}.options.kmeans"
            _check_clusters(plan, job, section, recipe["options"]["kmeans"])
        elif job.name == "extract_flow":
            _check_aspect_ratio(plan, job)


def _runs_kmeans(recipe: Section) -> bool:
    if recipe["objective"] == "local_aggregation":
        return bool(recipe["options"]["space"] != "trajectories")
    return recipe["objective"] == "pseudo_labels" and recipe["options"]["labels_from"] == "features"


def _check_clusters(plan: Plan, job: Job, section: str, kmeans: Section) -> None:
    source = job.wildcards["source"]
    if kmeans["num_clusters"] > (num_videos := _count_videos(plan, source)):
        raise ConfigError(
            f"{section}.num_clusters: expected at most the {num_videos} videos of {source}, found "
            f"{kmeans['num_clusters']}; lower it or add videos"
        )


@cache
def _count_videos(plan: Plan, source: str) -> int:
    video_ids = set()
    for part in parts(source):
        listing = plan.datasets.videos(plan.datasets.dataset_of_view(part.name))
        videos = videos_in_share(
            videos_in_role(listing.videos, part.split, part.roles), part.percent
        )
        excluded = {*plan.datasets.excluded_classes(part.name)}
        video_ids |= {video.video_id for video in videos if video.label not in excluded}
    return len(video_ids)


def _check_aspect_ratio(plan: Plan, job: Job) -> None:
    """Warn if frames keep their aspect ratio while flow is stretched to a fixed size."""
    for preset in plan.stages.names[job.wildcards["stage"]]:
        if isinstance(side_px := plan.setting(preset, "frames.size"), int):
            height, width = flow_size(side_px)
            for video in sample_videos(plan, job.wildcards["dataset"]):
                if not math.isclose(
                    video.width * height, video.height * width, rel_tol=ASPECT_TOLERANCE
                ):
                    warn_of_stretching(plan, side_px)

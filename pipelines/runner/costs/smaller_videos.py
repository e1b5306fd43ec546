"""Advice on tracking large videos at a lower resolution."""

from collections.abc import Iterator, Mapping, Sequence

from msgspec.structs import replace

from pipelines.runner.costs.estimates import Total, device_time, disk_size, estimate_from_samples
from pipelines.runner.costs.work import Jobs, PeopleDetection, Tracking, TypicalVideo

SMALL_HEIGHT_PX = 256  # The usual height of resized Kinetics videos.
SETTING = f"--config set=trajectories.max_height_px={SMALL_HEIGHT_PX}"
# Downscaling is suggested only if it saves at least half of the run's core-hours or disk space, and
# at least this many core-hours or GB.
MIN_CORE_HOURS, MIN_DISK_GB = 1, 10

Samples = Mapping[str, Sequence[TypicalVideo]]


def downscaling_saves(groups: Sequence[Jobs], samples: Samples) -> tuple[float, float]:
    """Return the core-hours and GB of disk space saved by tracking downscaled videos."""
    before, after = [], []
    for group in groups:
        if isinstance(work := group.work, Tracking | PeopleDetection):
            height_px = min(SMALL_HEIGHT_PX, work.max_height_px or SMALL_HEIGHT_PX)
            before.append(group)
            after.append(replace(group, work=replace(work, max_height_px=height_px)))
    if not before:
        return 0.0, 0.0
    large, small = (Total.of(estimate_from_samples(jobs, samples)) for jobs in (before, after))
    return large.cpu_hours - small.cpu_hours, large.disk_gb - small.disk_gb


def describe_large_videos(groups: Sequence[Jobs], samples: Samples, total: Total) -> Iterator[str]:
    """Yield one line if downscaling for trajectories would halve the run's core-hours or disk."""
    hours, gigabytes = downscaling_saves(groups, samples)
    total_hours = total.cpu_hours + total.loading_hours
    saves_time = hours >= max(MIN_CORE_HOURS, total_hours / 2)
    saves_disk = gigabytes >= max(MIN_DISK_GB, total.disk_gb / 2)
    if saves_time or saves_disk:
        disk = f" and {disk_size(gigabytes)} of disk space" if gigabytes else ""
        yield (
            f"Trajectories of large videos dominate this run. {SETTING} would save "
            f"{device_time(hours, 'core')} of {device_time(total_hours, 'core')}{disk}. It changes "
            "the trajectories, so finished ones would be computed again."
        )

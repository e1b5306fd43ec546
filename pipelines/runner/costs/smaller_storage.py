"""Suggest lossy codecs with which a run would fit on the disk."""

from collections.abc import Callable, Collection, Mapping, Sequence

from msgspec.structs import replace

from pipelines.runner.costs.estimates import Total, datasets_of, disk_size, estimate_from_samples
from pipelines.runner.costs.planned_work import WORK, job_groups
from pipelines.runner.costs.work import Decoding, FlowExtraction, Jobs, TypicalVideo
from pipelines.runner.plan.job import Job
from pipelines.runner.plan.plan import Plan
from pipelines.runner.plan.storage import STORAGE_KEYS, codec_of
from pipelines.settings.storage import COMPACT_CODECS

# Sets of `storage` keys to compress, in order of preference; H.264 frames are slower to read.
CHOICES = (("motion",), ("motion", "frames"))

Sampler = Callable[[Plan, str], Sequence[TypicalVideo]]


def smaller_storage(plan: Plan, waiting: Collection[Job], free_gb: float, sample: Sampler) -> str:
    """Return advice on codecs with which the run fits in `free_gb`, or "".

    The entries of `CHOICES` are tried in order. If none fits, the most compact is suggested.
    """
    # Search upstream only from jobs with a cost model. The inputs of other jobs, such as reports,
    # may be unknown until a Snakemake checkpoint has run.
    outputs = [str(path) for job in waiting if job.name in WORK for path in job.outputs]
    jobs = plan.rules.jobs_behind(outputs)
    stores = [job for job in jobs if job.name in STORAGE_KEYS]
    least_gb, advice = _disk_gb(plan, waiting, {}, sample), ""
    for keys in CHOICES:
        if least_gb <= free_gb:
            break
        codecs: dict[str, str] = {}
        changed = set()
        for job in stores:
            key = STORAGE_KEYS[job.name]
            if key in keys and codec_of(job.stage) != COMPACT_CODECS[key]:
                codecs[key] = COMPACT_CODECS[key]
                changed.add(job.wildcards["stage"])
        if not codecs:
            continue
        repeated = [
            job
            for job in jobs
            if job not in waiting
            and changed & plan.stages.with_earlier([job.wildcards.get("stage", "")])
        ]
        needed_gb = _disk_gb(plan, [*waiting, *repeated], codecs, sample)
        if needed_gb < least_gb:
            least_gb, advice = needed_gb, _advice(codecs, needed_gb, free_gb, len(repeated))
    return advice


def _disk_gb(
    plan: Plan, jobs: Collection[Job], codecs: Mapping[str, str], sample: Sampler
) -> float:
    groups = [_with_codecs(group, codecs) for group, _ in job_groups(plan, jobs)]
    samples = {name: sample(plan, name) for name in datasets_of(groups)}
    return Total.of(estimate_from_samples(groups, samples)).disk_gb


def _with_codecs(group: Jobs, codecs: Mapping[str, str]) -> Jobs:
    if not isinstance(group.work, Decoding | FlowExtraction):
        return group
    codec = codecs.get(STORAGE_KEYS[group.rule], group.work.codec)
    return replace(group, work=replace(group.work, codec=codec))


def _advice(codecs: Mapping[str, str], needed_gb: float, free_gb: float, num_repeated: int) -> str:
    verb = "fits in" if needed_gb <= free_gb else "still needs"
    cost = f", which repeats {num_repeated} finished jobs" if num_repeated else ""
    entries = ", ".join(f"{key}: {codec}" for key, codec in sorted(codecs.items()))
    return (
        f"The same experiment {verb} {disk_size(needed_gb)} with this in config.yaml{cost}:\n"
        f"  storage: {{{entries}}}\n"
    )

"""Settings for `rules/trajectories.smk`: from tracked points to clusters of Fisher vectors."""

from pipelines.runner.plan.datasets import whole_source
from pipelines.runner.plan.plan import Plan
from pipelines.runner.plan.stage import Stage, addressed
from pipelines.settings.sections import Section

TRACKING = "trajectories.max_height_px", "trajectories.tracks"


@addressed("results/trajectories/boxes")
def detect_people(plan: Plan, preset: str) -> Stage:
    settings = plan.sections(preset, "trajectories.max_height_px", "trajectories.people")
    return Stage(settings, people_file=settings["people"]["path"])


@addressed("results/trajectories/tracks")
def track_trajectories(plan: Plan, preset: str) -> Stage:
    return Stage(plan.sections(preset, *TRACKING), boxes=detect_people(plan, preset))


def _from_trajectories(plan: Plan, preset: str, *sections: str, **made_from: str) -> Stage:
    settings = plan.sections(preset, *TRACKING, "encoding.descriptors", "encoding.seed", *sections)
    if settings["descriptors"] == "computed":
        return Stage(settings, boxes=detect_people(plan, preset), **made_from)
    return Stage(settings, tracks=track_trajectories(plan, preset), **made_from)


@addressed("results/encoding/samples")
def sample_descriptors(plan: Plan, preset: str) -> Stage:
    return _from_trajectories(plan, preset, "encoding.sample")


@addressed("results/encoding/encoder")
def fit_encoder(plan: Plan, preset: str, source: str) -> Stage:
    return Stage(
        plan.sections(preset, "encoding.pca", "encoding.gmm", "encoding.seed"),
        samples=sample_descriptors(plan, preset),
        dataset=plan.datasets.in_source(source),
    )


@addressed("results/encoding/vectors")
def encode_fisher(plan: Plan, preset: str, source: str) -> Stage:
    encoder = fit_encoder(plan, preset, source)
    return _from_trajectories(plan, preset, "encoding.fisher", "encoding.sketch", encoder=encoder)


def vectors_of(plan: Plan, preset: str, source: str) -> Section:
    """Return the hash of the full source's Fisher vectors, which all its subsets reuse."""
    whole = whole_source(source)
    return {"vectors": encode_fisher(plan, preset, whole), "whole_source": whole}


@addressed("results/clustering/vectors")
def cluster_vectors(plan: Plan, preset: str, source: str) -> Stage:
    return Stage(
        {"clustering": plan.setting(preset, "clustering.vectors")},
        dataset=plan.datasets.in_source(source),
        **vectors_of(plan, preset, source),
    )

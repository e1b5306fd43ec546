"""Settings of the rule `export_network`."""

from pipelines.plan.evaluation import initial_model
from pipelines.plan.kept_checkpoints import stage_of
from pipelines.plan.plan import Plan
from pipelines.plan.runs import check_target
from pipelines.plan.stage import Stage
from pipelines.settings.methods import PRETRAIN_SUFFIX
from pipelines.settings.usage import UNSCORED


def export_network(plan: Plan, pool: str, pretext: str) -> Stage:
    """Export the network of the first split and seed of the target that `motion pretrain` wrote."""
    target = f"{pool}{PRETRAIN_SUFFIX}"
    check_target(plan, target)
    plan.add_row(f"{pool}_{pretext}", target, pretext, UNSCORED)  # for notices of ignored edits
    split, seed = plan.splits(target)[0], plan.settings.targets[target]["seeds"][0]
    model = initial_model(plan, target, pretext, split, seed)
    training = stage_of(plan, model)
    settings = {
        "frames": plan.stages[training.made_from["frames"]].settings["frames"],
        "backbone": training.settings["backbone"],
        "method": pretext,
        "source": plan.datasets.source(target, split),
        "seed": seed,
    }
    return Stage(settings, model=model)

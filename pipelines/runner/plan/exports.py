"""Settings of the rules that write the folder of `motion pretrain`."""

from pipelines.runner.plan.data import source_manifests
from pipelines.runner.plan.evaluation import initial_model, teacher_of
from pipelines.runner.plan.kept_checkpoints import stage_of
from pipelines.runner.plan.plan import Plan
from pipelines.runner.plan.runs import check_target
from pipelines.runner.plan.stage import Stage
from pipelines.settings.methods import PRETRAIN_SUFFIX, transfer_method
from pipelines.settings.usage import UNSCORED


def export_network(plan: Plan, pool: str, pretext: str) -> Stage:
    """Plan the export of the network of `motion pretrain`, for its first split and seed."""
    target = f"{pool}{PRETRAIN_SUFFIX}"
    check_target(plan, target)
    # Register a row, so that the run warns of edited settings that this method ignores.
    plan.add_row(f"{pool}_{pretext}", target, pretext, UNSCORED)
    split = plan.splits(target)[0]
    seed = plan.pretraining_seed(target, plan.settings.targets[target]["seeds"][0])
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


def record_pretraining(plan: Plan, pool: str, pretext: str) -> Stage:
    """Plan the list of the videos that the exported network and its teacher have seen."""
    export, target = export_network(plan, pool, pretext), f"{pool}{PRETRAIN_SUFFIX}"
    source, seed = export.settings["source"], export.settings["seed"]
    datasets, labelled = plan.datasets.in_source(source), []
    if modality := transfer_method(pretext).teacher:
        teacher = teacher_of(plan, target, plan.splits(target)[0], seed, modality)
        dataset, labels = plan.datasets.of_labels(teacher)
        datasets = [*datasets, dataset]
        labelled = [f"results/data/{dataset}/splits/{labels}.parquet"]
    run = export.made_from["model"].removeprefix("results/").removesuffix("/model.pt")
    return Stage(
        {"roots": {dataset: plan.root(dataset) for dataset in datasets}},
        curve=f"results/figures/training/{run}.png",
        source_list=f"results/data/sources/{source}.parquet",
        manifests=source_manifests(plan, source),
        labelled=labelled,
    )

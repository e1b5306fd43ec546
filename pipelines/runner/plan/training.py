"""Settings for `rules/training.smk`: MotionFit from its teacher to its student, and baselines.

A teacher is named by its labels, its modality and its seed: ``demo.split1.flow.seed0``.
"""

from pipelines.runner.plan.flow import clip_stores, extract_flow
from pipelines.runner.plan.networks import network_stage
from pipelines.runner.plan.plan import Plan
from pipelines.runner.plan.pretraining import pretrained
from pipelines.runner.plan.stage import Stage, addressed, label_version
from pipelines.runner.plan.video import decode_frames


def parse_teacher(teacher: str) -> tuple[str, str, int]:
    """Split a teacher's name into labels, modality and seed."""
    labels, modality, seed = teacher.rsplit(".", 2)
    return labels, modality, int(seed.removeprefix("seed"))


@addressed("results/training/teacher")
def train_teacher(plan: Plan, preset: str, labels: str, modality: str, seed: int) -> Stage:
    dataset, split = plan.datasets.of_labels(labels)
    network = "motion" if modality == "flow" else "appearance"
    recipe = f"training.{network}_teacher"
    made_from = clip_stores(plan, preset, dataset, [modality], "clips")
    if init_from := plan.setting(preset, recipe).get("init_from"):
        # Initialise the teacher by self-supervised pretraining on its own training videos.
        made_from["init_from"] = pretrained(plan, preset, init_from, labels, seed)
    held_fraction = plan.setting(preset, "validation.fraction")
    made_from |= label_version(plan.labels(preset, recipe), held_fraction)
    run = {"split": split, "modality": modality, "seed": seed}
    stage = Stage(plan.training(preset, recipe, network) | run, split=split, **made_from)
    return network_stage(plan, preset, stage)


def teacher_model(plan: Plan, preset: str, teacher: str) -> str:
    address = train_teacher(plan, preset, *parse_teacher(teacher))
    return f"results/training/teacher/{address}/{teacher}/model.pt"


@addressed("results/clustering/features")
def extract_features(plan: Plan, preset: str, teacher: str) -> Stage:
    _, modality, _ = parse_teacher(teacher)
    store = (extract_flow if modality == "flow" else decode_frames)(plan, preset)
    stage = Stage(
        plan.sections(preset, "clips", "clustering.features") | {"modality": modality},
        network=train_teacher(plan, preset, *parse_teacher(teacher)),
        frames_or_flow=plan.stages[store].folder.removeprefix("results/"),
    )
    return network_stage(plan, preset, stage)


@addressed("results/clustering/clusters")
def fit_clusters(plan: Plan, preset: str, teacher: str, source: str) -> Stage:
    settings = plan.sections(preset, "clustering.units", "clustering.kmeans")
    return Stage(
        settings | {"seed": parse_teacher(teacher)[2]},
        features=extract_features(plan, preset, teacher),
        dataset=plan.datasets.in_source(source),
    )


@addressed("results/training/self_training")
def self_train(plan: Plan, preset: str, teacher: str, source: str) -> Stage:
    recipe, seed = "training.self_training", parse_teacher(teacher)[2]
    datasets = plan.datasets.in_source(source)
    made_from = clip_stores(plan, preset, datasets, ["rgb"], f"{recipe}.clips")
    made_from["clusters"] = fit_clusters(plan, preset, teacher, source)
    if init_from := plan.setting(preset, f"{recipe}.init_from"):
        made_from["init_from"] = pretrained(plan, preset, init_from, source, seed)
    settings = plan.training(preset, recipe, "appearance", f"{recipe}.clips")
    if settings["recipe"]["class_weight"] == 1:
        # The clip order loss is off, so its settings must not be hashed.
        del settings["recipe"]["class_weight"], settings["recipe"]["clip_gap"]
    stage = Stage(settings | {"seed": seed}, **made_from)
    return network_stage(plan, preset, stage, f"{recipe}.clips")


@addressed("results/training/distillation")
def distill_motion(plan: Plan, preset: str, teacher: str, source: str) -> Stage:
    settings = plan.training(preset, "training.distillation", "appearance")
    stage = Stage(
        settings | {"seed": parse_teacher(teacher)[2]},
        "distill_motion",
        network=train_teacher(plan, preset, *parse_teacher(teacher)),
        **clip_stores(plan, preset, plan.datasets.in_source(source), ["rgb", "flow"], "clips"),
    )
    return network_stage(plan, preset, stage, method="mers")


@addressed("results/training/supervised")
def train_supervised(plan: Plan, preset: str, source: str, seed: int) -> Stage:
    clips = "training.supervised.clips"
    datasets = plan.datasets.in_source(source)
    settings = plan.training(preset, "training.supervised", "appearance", clips)
    settings["seed"] = seed
    del settings["recipe"]["true_motions"]
    if synthetic := [name for name in datasets if uses_true_motions(plan, preset, name)]:
        settings["synthetic"] = {
            name: plan.settings.datasets[name]["demo_videos"] for name in synthetic
        }
    stage = Stage(settings, **clip_stores(plan, preset, datasets, ["rgb"], clips))
    return network_stage(plan, preset, stage)


def uses_true_motions(plan: Plan, preset: str, dataset: str) -> bool:
    is_synthetic = plan.settings.datasets[dataset]["adapter"] == "demo"
    return is_synthetic and plan.setting(preset, "training.supervised.true_motions")

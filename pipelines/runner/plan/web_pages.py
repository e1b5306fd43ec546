"""Settings for `rules/web_pages.smk`."""

import shlex
from pathlib import Path

from pipelines.io.errors import ConfigError
from pipelines.labs.datasets.csv_adapter import table_path
from pipelines.labs.studies.annotation_files import USUAL_TABLE
from pipelines.runner.plan.classifiers import features_folder, without_looks
from pipelines.runner.plan.evaluation import teacher_of
from pipelines.runner.plan.events import (
    has_network,
    has_recordings,
    unit_settings,
    warn_of_outdated_models,
)
from pipelines.runner.plan.flow import extract_flow
from pipelines.runner.plan.plan import Plan
from pipelines.runner.plan.runs import batched_runs, compared, learned
from pipelines.runner.plan.stage import Stage
from pipelines.runner.plan.table_rows import row_target
from pipelines.runner.plan.tables import build_table, compare_methods
from pipelines.runner.plan.training import fit_clusters, teacher_model
from pipelines.runner.plan.video import decode_frames
from pipelines.settings.datasets import CsvOptions
from pipelines.settings.methods import FEATURE_ROWS, LOOKS_ROWS
from pipelines.settings.sections import Section

# Number of shards in a report's embedding plot. Each shard is a random sample of the videos, so a
# few suffice.
EMBEDDED_SHARDS = 4


def build_page(plan: Plan, target: str) -> Stage:
    has_student = plan.settings.targets[target]["student"]
    if has_recordings(plan, target):
        if has_student:
            raise ConfigError(
                f"targets.{target}.student: expected clips, found recordings, whose event "
                "detector has no student; remove that key"
            )
        root, tested = plan.root(plan.dataset(target)), f"results/events/{target}/tested.parquet"
        warn_of_outdated_models(plan, target)
        # Requesting the report also exports the model.
        files = [tested, f"results/{target}_model/config.json"]
        settings: Section = {"tested": tested, "target": target, "root": root}
        settings |= unit_settings(plan, target)
        if missing := plan.datasets.annotated(plan.dataset(target)).missing:
            settings["missing"] = [*missing]
        if has_network(plan, target):
            settings["fast_tested"] = f"results/events/{target}/fast/tested.parquet"
            files += [settings["fast_tested"], f"results/{target}_fast/config.json"]
        return Stage(settings, command="build_recording_page", files=files, content=root)
    for key in ("network", "independent", "folds"):
        if plan.settings.targets[target][key]:
            raise ConfigError(
                f"targets.{target}.{key}: expected recordings with annotated events, found clips; "
                "remove that key"
            )
    preset, methods = plan.preset(target), compared(plan, target)
    asked = plan.settings.targets[target]["compare"] or plan.setting(preset, "compare")
    wants_looks = {*LOOKS_ROWS} & {*asked}
    overlap = f"results/data/overlap/{target}.parquet"
    if batched_runs(plan, target):
        overlap = learned(plan, target, "overlap.parquet")
    stage = _about_clips(plan, target, "problems")
    stage.settings |= {
        "comparison": f"results/{target}.csv",
        "overlap": overlap,
        "methods": methods,
        "is_smoke": plan.is_based_on(target, "smoke"),
        "is_drawn": plan.datasets.adapter(plan.dataset(target)).is_generated,
        "larger_preset": "gpu" if preset == "cpu" and "gpu" in plan.settings.presets else "",
        "without_looks": without_looks(plan, preset) if wants_looks else "",
    }
    predictions = compare_methods(plan, target).made_from["predictions"]
    stage.made_from["files"] += [f"results/{target}.csv", overlap, *predictions]
    if has_student:
        stage.settings["student"] = f"results/{target}_student/comparison.json"
        stage.made_from["files"].append(stage.settings["student"])
    return stage


def build_table5_page(plan: Plan, target: str) -> Stage:
    names = [plan.dataset(target), *plan.datasets.in_target(target)]
    datasets = [
        {
            "name": name,
            "root": plan.root(name),
            "manifest": f"results/data/{name}/manifest.parquet",
            "problems": [],
        }
        for name in dict.fromkeys(names)
    ]
    rows = build_table(plan, target, "table5").settings["rows"]
    first_runs = {row["method"]: row["runs"][0] for row in rows if row["runs"]}
    clustering, models = None, {}
    if run := first_runs.get("motionfit"):
        preset = plan.preset(row_target(plan, f"{target}_table5", "motionfit")[0])
        teacher = teacher_of(plan, target, run["split"], run["seed"], "flow")
        clusters = plan.stages[fit_clusters(plan, preset, teacher, run["source"])].folder
        source = plan.datasets.in_source(run["source"])[0]
        flow = plan.stages[extract_flow(plan, preset)].folder
        clustering = {
            "pseudolabels": f"{clusters}/{teacher}/{run['source']}/pseudolabels.parquet",
            "flow": f"{flow}/{source}/shard-{plan.datasets.shards(source)[0]}.h5",
        }
        models = {
            "Flow teacher, on labels": teacher_model(plan, preset, teacher),
            "RGB student, on pseudo-labels": run["initial"],
            "RGB student, on labels": run["model"],
        }
    titles_and_captions = {row["method"]: (row["title"], row["caption"]) for row in rows}
    if run := first_runs.get("random"):
        models[f"{titles_and_captions['random'][0]}, on labels"] = run["model"]
    histories = {
        title: Path(model).with_name("history.parquet").as_posix()
        for title, model in models.items()
    }
    return Stage(
        {"target": target, "datasets": datasets, "clustering": clustering}
        | {"titles_and_captions": titles_and_captions}
        | {"histories": [*histories.items()]}
        | {"is_synthetic": plan.datasets.adapter(plan.dataset(target)).is_generated},
        # The report also reads pseudo-labels, flow and histories. They are not declared as inputs,
        # since deleting one would then make Snakemake train the models again.
        files=[one["manifest"] for one in datasets],
    )


def choose_clips(plan: Plan, target: str) -> Stage:
    if has_recordings(plan, target):
        raise ConfigError(
            f"targets.{target}: active learning needs a dataset of clips; "
            f"{plan.dataset(target)} has recordings. Open results/{target}.html, and remove "
            f"--unlabelled and targets.{target}.source"
        )
    entry = plan.settings.datasets[plan.dataset(target)]
    options = CsvOptions(root=entry["root"], annotations=entry.get("annotations", USUAL_TABLE))
    table = table_path(Path(options.root), options).as_posix()
    elsewhere = [] if options.annotations == USUAL_TABLE else ["--table", table]
    stage = _about_clips(plan, target)
    stage.settings["label_options"] = shlex.join(["--into", entry["root"], *elsewhere])
    return stage


def _about_clips(plan: Plan, target: str, *more_files: str) -> Stage:
    datasets: list[Section] = []
    for name in dict.fromkeys([plan.dataset(target), *plan.datasets.in_target(target)]):
        shards = plan.datasets.shards(name)[:EMBEDDED_SHARDS]
        skipped = _skipped(plan, target) if name == plan.dataset(target) else []
        embeddings = [f"results/predictions/{target}/{name}/shard-{s}.parquet" for s in shards]
        datasets.append(
            {"name": name, "root": plan.root(name), "embeddings": embeddings}
            | {"manifest": f"results/data/{name}/manifest.parquet"}
            | {"problems": [f"results/data/{name}/problems.parquet", *skipped]}
        )
    files = [path for key in ("embeddings", *more_files) for one in datasets for path in one[key]]
    return Stage(
        {"target": target, "splits": plan.splits(target), "datasets": datasets}
        | {"config_files": plan.config_files},
        files=[*(one["manifest"] for one in datasets), *files],
        content=[one["root"] for one in datasets],  # Reports contain file paths.
    )


def _skipped(plan: Plan, target: str) -> list[str]:
    methods, dataset = {row["method"] for row in compared(plan, target)}, plan.dataset(target)
    folders = {features_folder(plan, target, row) for row in methods & {*FEATURE_ROWS}}
    tables = [
        f"results/{folder}/{dataset}/skipped/shard-{shard}.parquet"
        for folder in sorted(folders)
        for shard in plan.datasets.shards(dataset)
    ]
    if methods - {*FEATURE_ROWS}:
        frames = decode_frames(plan, plan.preset(target))
        tables.insert(0, f"results/frames/{frames}/{dataset}/skipped.parquet")
    return tables

"""The scores that `motion pretrain --labelled` prints, and how to use the classifier."""

from pathlib import Path

from pipelines.cli.arguments import print_line
from pipelines.cli.pretrain_settings import SettingsFile
from pipelines.cli.probe_features import probe_features
from pipelines.cli.probe_summary import summarise_probe
from pipelines.features.encoders.network_encoder import load_network
from pipelines.io.code_files import is_reference
from pipelines.io.errors import plural
from pipelines.io.parquet import read_table
from pipelines.io.system import command_line
from pipelines.papers.tables.counts import recordings_of
from pipelines.papers.tables.counts_store import read_counts
from pipelines.papers.tables.gains import gain_lines
from pipelines.papers.tables.runs_store import RUNS_SCHEMA
from pipelines.runner.datasets.catalog import options_of
from pipelines.settings.datasets import CsvOptions
from pipelines.settings.methods import as_built


def print_probe(file: SettingsFile, folder: Path) -> None:
    """Print a linear probe's scores on the test clips that the pretraining has held out."""
    target, preset = file.resolved()
    dataset, backbone = target["dataset"], preset["backbones"]["appearance"]
    _, options = options_of(dataset, file.settings.datasets[dataset])
    # Skip the probe if the user has edited the target to use a public dataset, such as UCF101.
    if not isinstance(options, CsvOptions):
        return
    code = backbone if is_reference(backbone) else None
    model = load_network(folder.as_posix(), folder / "model.pt", None, code)
    for line in summarise_probe(probe_features(model, options, target["splits"][0])):
        print_line(line)


def print_score(file: SettingsFile, method: str) -> None:
    """Print a method's fine-tuning accuracy and gain, and suggest the next commands."""
    table, baseline = Path("results", f"{file.name}_leaderboard"), file.baseline(method)
    target, preset = file.resolved()
    baseline_title = f"the weights {baseline}"
    if baseline == "random":
        baseline_title = as_built("random initialisation", preset["backbones"]["appearance"])
    scored = read_counts(Path(f"{table}_counts.csv"))
    groups = plural(len(recordings_of(scored.counts[method, "top1"])), "group")
    (gain,) = gain_lines(scored, [(method, "top1", baseline)])
    runs = read_table(Path(f"{table}_runs.parquet"), RUNS_SCHEMA, "build_table")
    runs = runs[runs["method"] == method]
    num_tested = int(runs.drop_duplicates("split")["num_videos"].sum())
    interval = "one seed gives no interval"
    if gain["low"] != "":
        seeded = "pretraining" if target["pretraining_seed"] is None else "fine-tuning one network"
        covered = f"{groups} and the seeds of {seeded}"
        interval = f"95 % interval {gain['low']} to {gain['high']}, over {covered}"
    print_line(
        f"Top-1 after fine-tuning, on {num_tested} test clips: {gain['row_mean']} %, and "
        f"{gain['baseline_mean']} % from {baseline_title}. Gain: {gain['effect']} points "
        f"({interval})"
    )
    model = f"{file.pool}_{method}_classifier"
    clips = (file.settings.datasets | file.values["datasets"])[target["dataset"]]["root"]
    print_line("To classify clips with the fine-tuned network of the first seed:")
    print_line(f"  {command_line(['motion', 'export', runs['model'].iloc[0], '-o', model])}")
    print_line(f"  motion predict {model} NEW_CLIPS")
    print_line("Compare it with this baseline, which needs no pretraining:")
    print_line(f"  {command_line(['motion', 'train', clips])}")

"""Commands and settings that README and docs show can be given."""

import re
import shlex
import subprocess
import sys

import pytest
import yaml

from pipelines import paired_gains
from pipelines.cli.main import build_parser
from pipelines.papers.tables.publication import one_decimal
from pipelines.settings.load import read_settings
from pipelines.settings.sections import merged
from tests.systems.test_own_videos import write_video
from tests.workflow.workspace import REPOSITORY

PAGES = [REPOSITORY / "README.md", *sorted((REPOSITORY / "docs").glob("*.md"))]


def shown_commands(program: str) -> list[list[str]]:
    """Arguments of a program in all ```sh blocks, continued lines joined, comments dropped."""
    commands = []
    for page in PAGES:
        blocks = re.findall(r"^```sh\n(.*?)^```", page.read_text(), re.MULTILINE | re.DOTALL)
        lines = "".join(blocks).replace("\\\n", " ").splitlines()
        commands += [shlex.split(line, comments=True) for line in lines if line.startswith(program)]
    return [command[1:] for command in commands if command[:1] == [program]]


@pytest.mark.slow
def test_snakemake_commands_can_be_given(workspace):
    (demo, *_) = [
        command for command in shown_commands("snakemake") if "results/demo_table5.csv" in command
    ]

    answer = workspace().snakemake(*demo, "-n")

    assert answer.returncode == 0, answer.stdout
    assert "build_table" in answer.stdout


@pytest.mark.slow
@pytest.mark.parametrize("name", ["demo_small", "demo_table5"])
def test_the_demo_measures_every_implemented_row(workspace, name):
    example = yaml.safe_load((REPOSITORY / f"docs/examples/{name}.yaml").read_text())

    jobs = dict(workspace(**example).arguments_of_jobs("results/demo_table5.csv"))

    rows = jobs["pipelines.papers.tables.build_table"]["rows"]
    measured = [row["method"] for row in rows if row["runs"]]
    assert measured == example["targets"]["demo"]["methods"]


def test_the_figures_in_the_readmes_tables_are_those_of_the_manual():
    def figures_by_row(text):
        rows = [re.sub(r"\[.*?\]\(.*?\)", "", line) for line in text.splitlines()]
        numbers = (re.findall(r"-?\d+(?:\.\d+)?", row) for row in rows if row.startswith("|"))
        return [f" {' '.join(row)} " for row in numbers if row]

    manual = [
        row
        for name in ("results", "leaderboard", "pretrain")
        for row in figures_by_row((REPOSITORY / f"docs/{name}.md").read_text())
    ]
    copies = figures_by_row((REPOSITORY / "README.md").read_text())

    assert copies
    assert [copy for copy in copies if not any(copy in row for row in manual)] == []


def test_motion_commands_can_be_given():
    commands = shown_commands("motion")

    assert {"train", "predict", "label", "make"} <= {command[0] for command in commands}
    for command in commands:
        if command != ["--version"]:
            build_parser().parse_args(command)


@pytest.mark.slow
@pytest.mark.workflow
def test_the_python_examples_run(tmp_path):
    """They get smaller videos than the tutorials', under the same names."""
    for seed in range(4):
        for axis, name in enumerate(["groom", "rear"]):
            write_video(tmp_path / f"clips/{name}/{seed}.avi", 1, axis=axis, seed=seed + 4 * axis)
    write_video(tmp_path / "new_clips/1.avi", 1, seed=9)
    for name, start in {"recordings/a": 2, "recordings/b": 5, "new_recordings/c": 3}.items():
        write_video(tmp_path / f"{name}.avi", 12, (start, start + 4))
    header = "video,start,end,label\n"
    (tmp_path / "recordings/annotations.csv").write_text(f"{header}a.avi,2,6,rear\nb.avi,5,9,rear")
    (tmp_path / "observer.csv").write_text(f"{header}c.avi,3,7,rear")
    (tmp_path / "config.yaml").write_text('presets: {cpu: {looks: ""}}')
    page = (REPOSITORY / "docs/api.md").read_text("utf-8")
    code = "".join(re.findall(r"^```python\n(.*?)^```", page, re.MULTILINE | re.DOTALL))

    printed = subprocess.check_output([sys.executable, "-c", code], cwd=tmp_path, text=True)

    assert "all classes" in printed
    assert "new_clips/1.avi groom" in printed


@pytest.mark.parametrize("page", PAGES, ids=lambda page: page.stem)
def test_shown_overlays_are_valid(page):
    config = {"datasets": {name: {"root": name} for name in ("mine", "pool")}}
    if page.stem == "tutorial_method":  # It starts from this example.
        config = yaml.safe_load((page.parent / "examples/ucf101_few_labels.yaml").read_text())
    blocks = re.findall(r"^```yaml\n(.*?)^```", page.read_text(), re.MULTILINE | re.DOTALL)

    for block in blocks:
        read_settings(merged(config, yaml.safe_load(block)), REPOSITORY / "workflow")


def test_the_published_gains_follow_from_the_committed_counts():
    scores = REPOSITORY / "docs/scores"
    pairs = [("motionfit", "stc"), ("motionfit", "distinit")]
    equal_compute = ("motionfit", "random_equal_compute")
    tables = [
        paired_gains(scores / "ucf101_table5_counts.csv"),
        paired_gains(scores / "ucf101_table5_counts.csv", pairs),
        paired_gains(scores / "ucf101_verdicts_counts.csv"),
        paired_gains(scores / "ucf101_all_labels_counts.csv"),
        paired_gains(scores / "ucf101_equal_compute_counts.csv", [equal_compute]),
    ]
    computed = {
        tuple(map(one_decimal, (gain.effect, gain.low, gain.high)))
        for table in tables
        for gain in table.itertuples()
    }
    page = (REPOSITORY / "docs/results.md").read_text()

    assert set(re.findall(r"(-?[\d.]+) \((-?[\d.]+) to (-?[\d.]+)\)", page)) == computed

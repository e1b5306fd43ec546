"""What Snakemake passes on from files and the command line; tests/unit/settings has the rest."""

import subprocess
import sys

import pytest

pytestmark = pytest.mark.slow


def test_a_wrong_value_ends_with_one_line(workspace):
    work = workspace()
    wrong = "presets: {smoke: {clustering: {kmeans: {num_cluster: 8}}}}"
    (work.folder / "mine.yaml").write_text(wrong)

    answer = work.execute(
        [
            *("snakemake", "-n", "results/smoke_table5.csv", "--configfile", "mine.yaml"),
            *("--snakefile", str(work.code / "workflow/Snakefile")),
        ]
    )

    assert answer.returncode != 0
    announcement = "Using workflow specific profile"
    said = [line for line in answer.stdout.splitlines() if not line.startswith(announcement)]
    assert len(said) == 1, answer.stdout
    assert "presets.smoke.clustering.kmeans" in said[0]


def test_values_within_braces_may_stand_on_the_command_line(workspace):
    values = ["targets={smoke: {seeds: [1]}}", "compute={tensorboard: true}"]
    values += ["presets={smoke: {clips: {stride: 1}}}"]

    answer = workspace().snakemake("results/smoke_table5.csv", "-n", "--config", *values)

    assert answer.returncode == 0, answer.stdout
    assert "seed1" in answer.stdout


def test_json_with_tabs_is_read_as_it_is(workspace):
    work = workspace()
    (work.folder / "mine.json").write_text('{"targets":\t{"smoke": {"seeds": [7]}}}')
    snakefile = str(work.code / "workflow/Snakefile")
    command = ["snakemake", "-n", "results/smoke_table5.csv", "-s", snakefile]

    answer = work.execute([*command, "--configfile", "mine.json"])

    assert answer.returncode == 0, answer.stdout
    assert "seed7" in answer.stdout


@pytest.mark.slow
def test_a_snakemake_without_our_packages_is_told_what_to_install(workspace):
    work = workspace()
    program = "import sys; sys.modules['msgspec'] = None; from snakemake.cli import main; main()"
    command = [sys.executable, "-c", program, "-n", *work.arguments()]

    answer = subprocess.run(command, cwd=work.folder, capture_output=True, text=True, check=False)

    assert answer.returncode == 1
    assert "make setup" in answer.stdout + answer.stderr
    assert "ModuleNotFoundError" not in answer.stdout + answer.stderr

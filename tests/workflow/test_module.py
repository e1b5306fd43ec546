"""Another workflow imports this one, and Snakemake lists its tables."""

import pytest

from tests.workflow.forked import REPOSITORY
from tests.workflow.workspace import Workspace

pytestmark = [pytest.mark.workflow, pytest.mark.slow]

IMPORTING = """
rule all:
    input: "copy.parquet"

rule copy_manifest:
    input: "results/data/demo_smoke/manifest.parquet"
    output: "copy.parquet"
    log: "copy.log"
    shell: "cp {{input}} {{output}} > {{log}}"

module motion:
    snakefile: "{snakefile}"
    config: {{"targets": {{"mine": {{"preset": "smoke", "dataset": "demo_smoke"}}}}}}
    {more}

use rule * from motion as motion_*
"""


def importing(folder, more=""):
    snakefile = (REPOSITORY / "workflow/Snakefile").as_posix()
    (folder / "Snakefile").write_text(IMPORTING.format(snakefile=snakefile, more=more))
    return Workspace(folder, REPOSITORY, {})


@pytest.mark.release
def test_an_importing_workflow_uses_a_result(tmp_path):
    answer = importing(tmp_path).execute(["snakemake", "--cores", "1"])

    assert answer.returncode == 0, answer.stdout
    assert (tmp_path / "copy.parquet").is_file()
    assert (tmp_path / "copy.log").is_file()
    # An upgrade may change the rules' commands.
    for record in (tmp_path / ".snakemake/metadata").iterdir():
        record.write_text(record.read_text().replace("python -m", "python  -m"))
    answer = importing(tmp_path).execute(["snakemake", "-n", "--cores", "1"])
    assert "Nothing to be done" in answer.stdout


def test_an_importing_workflow_replaces_its_own_model(tmp_path):
    work, model = importing(tmp_path), tmp_path / "results/mine/model.pt"
    with (tmp_path / "Snakefile").open("a") as file:
        file.write('rule fit:\n    output: "results/mine/model.pt"\n    shell: "touch {output}"\n')
    model.parent.mkdir(parents=True)
    model.write_text("former")

    answer = work.execute(["snakemake", "fit", "--force", "--cores", "1"])

    assert answer.returncode == 0, answer.stdout
    assert not (tmp_path / "results/former").exists()


def test_renamed_rules_plan_a_table_and_a_documented_path(tmp_path):
    asked = ["motion_mine_table5", "results/frames/smoke/demo_smoke/index.parquet"]

    answer = importing(tmp_path).execute(["snakemake", "-n", "--cores", "1", *asked])

    assert answer.returncode == 0, answer.stdout
    assert "motion_self_train" in answer.stdout


def test_a_prefix_is_refused(tmp_path):
    answer = importing(tmp_path, 'prefix: "other"').execute(["snakemake", "-n", "--cores", "1"])

    assert answer.returncode == 1
    assert "Traceback" not in answer.stdout


def test_the_tables_are_target_rules(tmp_path):
    answer = Workspace.create(tmp_path, {}).snakemake("--list-target-rules")

    names = {line.split()[0] for line in answer.stdout.splitlines() if line}
    assert {"all", "ucf101_table5", "hmdb51_mosi_table1", "ava_modist_table5"} <= names
    assert "ava_table5" not in names


def test_the_project_that_the_catalog_deploys_plans_its_report(tmp_path):
    snakefile = (REPOSITORY / "workflow/Snakefile").as_posix()
    (tmp_path / "Snakefile").write_text(
        f'configfile: "{REPOSITORY.as_posix()}/config/config.yaml"\n'
        f'module motion:\n    snakefile: "{snakefile}"\n    config: config\n'
        "use rule * from motion\n"
    )

    answer = Workspace(tmp_path, REPOSITORY, {}).execute(["snakemake", "-n", "--cores", "1"])

    assert answer.returncode == 0, answer.stdout
    assert "results/demo.html" in answer.stdout

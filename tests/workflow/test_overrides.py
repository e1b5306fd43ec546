"""Overrides of the command line, of files and of profiles add up, under both launchers."""

import json
import re

import pytest

from tests.workflow.workspace import REPOSITORY

pytestmark = pytest.mark.slow

MODEL = "results/evaluation/smoke/random/split1/seed0/model.pt"
SNAKEMAKE = ("snakemake", "--snakefile", str(REPOSITORY / "workflow/Snakefile"))
MOTION = ("pipelines.cli.main", "make")
FINETUNING = "evaluation.finetuning"


def settings_of(work, launcher, *options, directory="."):
    """Return the settings of the fine-tuning that a dry run plans."""
    answer = work.execute([*launcher, MODEL, "-n", "-p", "--directory", directory, *options])
    assert answer.returncode == 0, answer.stdout
    path = re.search(r"pipelines.papers.training.finetune (\S+)", answer.stdout)[1]
    return json.loads((work.folder / directory / path).read_text())["settings"]


@pytest.mark.parametrize(("launcher", "directory"), [(SNAKEMAKE, "."), (MOTION, "other")])
def test_every_source_of_overrides_counts(workspace, launcher, directory):
    work = workspace()
    files = {
        f"{directory}/config.yaml": f"set: {FINETUNING}.dropout=0.11",
        "mine/config.yaml": "configfile: settings.yaml\nconfig: {set: clips.stride=3}",
        "mine/settings.yaml": "set: training.common.precision=bfloat16 clips.stride=1",
        "first.yaml": f"set: {{{FINETUNING}.batch_size: 6}}",
        "second.yaml": f"set: [{FINETUNING}.schedule.length=7]",
    }
    for name, text in files.items():
        (work.folder / name).parent.mkdir(exist_ok=True)
        (work.folder / name).write_text(text)

    settings = settings_of(
        work,
        launcher,
        *("--workflow-profile", "mine", "--configfile", "first.yaml"),
        *("--config", f"set={FINETUNING}.schedule.length=40", "set=clips.crop_px=24"),
        *("--configfile", "second.yaml", "-C", f"set={FINETUNING}.optimizer.learning_rate=1e-3"),
        directory=directory,
    )

    recipe, clips = settings["recipe"], settings["clips"]
    assert (recipe["dropout"], recipe["precision"], recipe["batch_size"]) == (0.11, "bfloat16", 6)
    assert (recipe["schedule"]["length"], recipe["optimizer"]["learning_rate"]) == (40, 0.001)
    assert (clips["stride"], clips["crop_px"]) == (3, 24)


def test_motion_make_takes_dotted_keys_and_any_encoding(workspace):
    work = workspace()
    (work.folder / "windows.yaml").write_text("set: clips.stride=3 # ü", "utf-16")
    (work.folder / "empty.yaml").write_text("# nothing yet")

    settings = settings_of(
        work,
        MOTION,
        *("--configfile", "windows.yaml", "empty.yaml"),
        *("--config", "compute.num_workers=2", "clips.crop_px=24"),
    )

    assert (settings["clips"]["stride"], settings["clips"]["crop_px"]) == (3, 24)


@pytest.mark.parametrize(
    "words",
    [
        ["set=clips.crop_px=999"],
        ["a=1", MODEL],
        ["--configfile", "no.yaml"],
        ["--workflow-profile", "slrum"],
    ],
)
def test_a_wrong_override_ends_with_one_line(workspace, words):
    answer = workspace().execute([*MOTION, MODEL, "-n", "--quiet", "host", "--config", *words])

    assert answer.returncode == 1
    assert words[-1][-3:] in answer.stdout.splitlines()[-1]
    assert 'File "' not in answer.stdout


def test_two_dashes_end_the_list_of_configuration_files(workspace):
    work = workspace()
    (work.folder / "mine.yaml").write_text("set: clips.stride=3")

    answer = work.execute([*MOTION, "-n", "--configfile", "mine.yaml", "--", MODEL])

    assert answer.returncode == 0, answer.stdout
    assert "finetune" in answer.stdout


def test_another_directory_drops_no_setting_in_silence(workspace):
    work = workspace()
    (work.folder / "config.yaml").write_text(f"set: {FINETUNING}.dropout=0.11")

    refused = work.execute([*SNAKEMAKE, MODEL, "-n", "--directory", "other"])
    named = settings_of(work, SNAKEMAKE, "--configfile", "config.yaml", directory="other")
    (work.folder / "other/config.yaml").touch()
    accepted = work.execute([*SNAKEMAKE, MODEL, "-n", "--directory", "other"])

    assert not accepted.returncode
    assert str(work.folder / "config.yaml") not in accepted.stdout
    assert refused.returncode
    assert str(work.folder / "config.yaml") in refused.stdout
    assert named["recipe"]["dropout"] == 0.11

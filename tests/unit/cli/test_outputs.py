"""What the commands do to existing files, and with a closed pipe."""

import os
import shutil
import sys
from pathlib import Path

import pandas as pd
import pytest
import torch
from msgspec.structs import replace

from pipelines.cli import main
from pipelines.io.errors import PipelineError
from pipelines.io.written_files import write_files
from pipelines.labs.annotations.timed_events import NOTHING
from pipelines.labs.datasets.random_splits import update_annotations
from pipelines.labs.inference.model_folder import write_model
from pipelines.models.heads import build_classifier
from pipelines.models.weights import ModelMeta, save_model
from tests.searches import motion as run
from tests.unit.labs.inference.conftest import build_parts

# Each command line with the files that it writes.
OUTPUTS = {
    "predict model clips -o out.csv": "out.csv",
    "predict model clips -o out.parquet": "out.parquet",
    "evaluate model clips -o out.csv": "out.csv",
    "embed model clips -o out.parquet": "out.parquet",
    "embed model -o other.parquet clips": "other.parquet",
    "search model a.avi --in index.parquet": "search.html",
    "search model a.avi --in index.parquet -o out.parquet": "out.parquet",
    "inspect clips -o out.html": "out.html out.csv out.parquet",
    "export model -o out.onnx": "out.onnx",
    "export model.pt --format pt2 -o out.pt2": "out.pt2 out.json",
    "export model.pt --format torchvision -o out.pth": "out.pth out.json",
    "export run -o .": "README.md config.json model.safetensors model.onnx",
    "export run -o out": "out",
    "find model a.avi -o out.csv": "out.csv out_budget.csv out_budget.html",
    "find model a.avi -o out.boris": "out.boris",
    "find model a.avi -o out.mp4": "out.mp4",
    "budget a.csv --min-gap 1s": "a_budget.csv a_budget.html",
    "budget a.csv -o out.svg": "out.svg",
    "budget a.csv -o out.mp4": "out.mp4",
    "compare a.csv b.csv -o out.csv": "out.csv out_totals.csv out_totals.html",
    "compare a.csv b.csv -o out.html": "out.html",
    "extract fisher clips -o out.csv": "out.csv",
    "extract fisher clips -o out.parquet": "out.parquet",
    "train clips": "clips.yaml",
}
CLIP_COMMANDS = [
    line for line in OUTPUTS if line.startswith(("predict", "evaluate", "embed", "search"))
]


@pytest.fixture
def project(motion, videos):
    config, weights = build_parts()
    classes = (*config.classes[:-1], NOTHING)  # `motion find` needs a background class.
    write_model(Path("model"), replace(config, classes=classes), weights, "# mine\n")
    Path("clips/kick").mkdir(parents=True)
    for copy in ("a.avi", "clips/kick/0.avi"):
        shutil.copy(videos / "0.avi", copy)
    for name, end in (("a.csv", 1), ("b.csv", 1.5)):
        Path(name).write_text(f"video,start,end,label\na.avi,0,{end},kick\n")
    state = build_classifier("r2plus1d-tiny", 3, 2, 0.0, seed=0).state_dict()
    save_model(Path("model.pt"), ModelMeta("r2plus1d-tiny", "rgb", 2), state, {"config": "{}"})
    run("embed model clips -o index.parquet")


def test_every_command_with_an_output_is_covered():
    commands = main.build_parser()._actions[-1].choices
    writing = {name for name, parser in commands.items() if "--out" in parser.format_help()}

    assert writing | {"train"} == {line.split()[0] for line in OUTPUTS}


@pytest.mark.slow
@pytest.mark.parametrize("line", OUTPUTS)
def test_no_command_overwrites_another_kind_of_file(project, line):
    writers = [
        lambda path: shutil.copy("a.avi", path),
        lambda path: path.write_text("video,label\na.avi,kick\n"),
        lambda path: path.write_text("video,class,predicted\na.avi,kick,punch\n"),
        lambda path: pd.DataFrame({"video": ["a.avi"]}).to_parquet(path),
        lambda path: torch.save({}, path),
        lambda path: write_files({path: b"the output of another command"}),
    ]
    for path in map(Path, OUTPUTS[line].split()):
        for write in writers:
            write(path)
            content = path.read_bytes()

            with pytest.raises(PipelineError, match=path.name):
                run(line)

            assert path.read_bytes() == content
        path.unlink()


@pytest.mark.slow
@pytest.mark.parametrize(
    "line",
    [
        line
        for line in OUTPUTS
        if not {"run", "train", "extract", "torchvision", "out.onnx"} & {*line.split()}
    ],
)
def test_a_command_replaces_its_own_output(project, line):
    path = Path(OUTPUTS[line].split()[0])
    run(line)
    os.utime(path, (1, 1))

    run(line)

    assert path.stat().st_mtime > 1


@pytest.mark.slow
@pytest.mark.parametrize(
    "edit", [lambda table: table.assign(cluster=1), lambda table: table.drop(columns="video_id")]
)
def test_a_table_whose_columns_a_script_has_changed_is_not_lost(project, edit):
    with pytest.raises(PipelineError, match="another file"):
        run("predict model clips -o index.parquet")
    run("predict model clips -o out.csv")
    pd.read_csv("out.csv")[["video", "predicted"]].to_csv("out.csv")
    edit(pd.read_parquet("index.parquet")).to_parquet("index.parquet")
    edited, before = Path("out.csv").read_bytes(), pd.read_parquet("index.parquet")
    Path(before["video"][0]).touch()

    run("predict model clips -o out.csv")
    run("embed model clips -o index.parquet")

    assert Path("out.csv.1.bak").read_bytes() == edited != Path("out.csv").read_bytes()
    kept = [name for name in before if name != "_motion_status"]
    pd.testing.assert_frame_equal(pd.read_parquet("index.parquet")[kept], before[kept])


@pytest.mark.slow
@pytest.mark.parametrize("line", ["--version", "--help", *CLIP_COMMANDS])
def test_a_closed_pipe_loses_no_output(project, monkeypatch, line):
    before = {*Path().iterdir()}
    reader, writer = os.pipe()
    os.close(reader)
    with os.fdopen(writer, "w") as pipe, monkeypatch.context() as patch:
        patch.setattr(sys, "stdout", pipe)
        patch.setattr(sys, "argv", ["motion", *line.split()])
        main.motion()

    assert {*Path().iterdir()} - before == {*map(Path, OUTPUTS.get(line, "").split())}


@pytest.mark.slow
def test_a_folder_that_is_named_like_a_table_gets_a_message(project):
    Path("clips/dir.csv").mkdir()

    with pytest.raises(PipelineError, match="found a folder"):
        run("label clips --table dir.csv")
    with pytest.raises(PipelineError, match="two classes"):
        update_annotations("clips", {"adapter": "csv", "root": "clips"})

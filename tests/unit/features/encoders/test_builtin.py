"""The features `builtin`, with the small encoder of `tests.hub`."""

import shutil
import subprocess
import sys

import numpy as np
import pandas as pd
import pytest

from pipelines import find_events, load_model
from pipelines.io.errors import ConfigError
from pipelines.labs.inference.paths import split_model
from tests.searches import motion as run


@pytest.fixture(scope="module")
def builtin():
    return load_model("builtin")


def test_a_vector_depends_on_its_video_alone(builtin, videos):
    paths = sorted(videos.iterdir())
    alone = [load_model("builtin").embed(path) for path in paths[:2]]

    for num_threads in (1, 3):
        *_, second, first = builtin.results(paths[::-1], num_threads=num_threads)
        np.testing.assert_array_equal([first.embedding, second.embedding], alone)


def test_it_neither_classifies_nor_detects(builtin, videos):
    assert not hasattr(builtin, "predict")
    for model in ("builtin", builtin):
        with pytest.raises(ConfigError, match="motion train"):
            find_events(model, videos)


@pytest.mark.slow
def test_it_imports_nothing_of_labs_or_papers(videos):
    code = f"""
import sys
sys.modules |= dict.fromkeys(["pipelines.labs", "pipelines.papers"])
from pipelines import load_model
print(len(load_model("builtin").embed({str(videos)!r})))
"""

    assert int(subprocess.check_output([sys.executable, "-c", code])) == len([*videos.iterdir()])


@pytest.mark.slow
def test_the_commands_need_neither_a_model_nor_pytorch(builtin, videos, tmp_path):
    code = f"""
import sys
sys.modules |= dict.fromkeys(["torch", "torchvision", "transformers"])
from pipelines.cli.main import build_parser, main
main(build_parser().parse_args(["embed", {str(videos)!r}, "-o", "all.parquet"]))
main(build_parser().parse_args(["search", "copy.avi", "--in", "all.parquet", "-n", "1"]))
"""
    shutil.copy(videos / "2.avi", tmp_path / "copy.avi")

    printed = subprocess.check_output([sys.executable, "-c", code], cwd=tmp_path, text=True)

    table = pd.read_parquet(tmp_path / "all.parquet")
    assert {*table}.isdisjoint(["predicted", "probabilities"])
    np.testing.assert_array_equal(np.stack(table["embedding"]), builtin.embed(videos))
    assert "2.avi" in printed


@pytest.mark.parametrize(
    ("paths", "model"),
    [
        ("clips", "builtin"),
        ("clips/0.avi clips/1.avi", "builtin"),
        ("clips clips", "builtin"),
        ("builtin clips", "builtin"),
        ("model clips", "model"),
        ("facebook/dinov2-small clips", "facebook/dinov2-small"),
        ("modl clips", "modl"),
        ("empty clips", "empty"),
        ("model/model.safetensors clips", "model/model.safetensors"),
    ],
)
def test_only_a_video_in_the_models_place_means_builtin(motion, folder, videos, paths, model):
    shutil.copytree(folder, "model")
    shutil.copytree(videos, "clips")
    shutil.copy(videos / "0.avi", "model")
    shutil.copytree(videos, "empty", ignore=lambda _, names: names)

    assert split_model(paths.split()) == (model, [path for path in paths.split() if path != model])


@pytest.mark.parametrize("paths", ["builtin", "model", "clips model", "modl clips"])
def test_a_misplaced_model_is_refused(motion, folder, videos, paths):
    shutil.copytree(folder, "model")
    shutil.copytree(videos, "clips")

    with pytest.raises(ConfigError, match="model"):
        run(f"embed {paths} -o all.parquet")


@pytest.mark.slow
@pytest.mark.parametrize("fps", [12, 30, 100])
def test_a_recording_resumes_with_the_same_vectors(builtin, make_video, tmp_path, fps):
    video = make_video(tmp_path / "a.avi", 5 * fps, (48, 80), fps).as_posix()
    whole = [row.embedding for row in builtin.timeline(video, 0.3, 1)]

    for first in (1, 7, len(whole) - 1, len(whole)):
        rest = [row.embedding for row in builtin.results(video, 0.3, 1, num_known={video: first})]
        np.testing.assert_array_equal(rest, whole[first:])

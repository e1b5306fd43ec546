from pathlib import Path

import pytest

from pipelines.io.errors import ConfigError
from pipelines.runner.offline import check_encoder

SETTINGS = {"datasets": {"clips": {"root": "clips"}}}


@pytest.fixture(autouse=True)
def offline_project(tmp_path, monkeypatch):
    def unreachable(encoder):
        raise OSError(f"no route to {encoder}")

    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("pipelines.runner.offline.size_to_fetch", unreachable)


@pytest.mark.slow
def test_the_setting_that_the_refusal_names_ends_it():
    with pytest.raises(ConfigError, match="no route") as refusal:
        check_encoder(SETTINGS, "clips")

    Path("config.yaml").write_text(str(refusal.value).split("`")[1])

    check_encoder(SETTINGS, "clips")


@pytest.mark.parametrize("file", ["clips/day1.csv", "results/looks/a/encoder.safetensors"])
def test_poses_and_a_stored_encoder_need_no_hub(file):
    Path(file).parent.mkdir(parents=True)
    Path(file).write_text("frame,nose_x,nose_y\n0,1,2\n1,2,3\n")

    check_encoder(SETTINGS, "clips")

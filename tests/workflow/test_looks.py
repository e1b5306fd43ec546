"""Motion and looks, with a small encoder: from clips to a model that needs no other file."""

import pandas as pd
import pytest

from pipelines.features.descriptors.appearance import read_encoder
from tests.encoders import write_encoder
from tests.workflow.workspace import Workspace

pytestmark = pytest.mark.slow

CLIPS = ("hug/a", "hug/b", "hug/c", "kick/d", "kick/e", "kick/f")
METHODS = ["motion_and_looks", "motion_similarity"]


@pytest.fixture(scope="module")
def seen(tmp_path_factory, make_video):
    """A target whose methods see looks, with a pool of unlabelled clips, its page and its model."""
    base = {
        "presets": {"smoke": {"looks": "tiny"}},
        "datasets": {"mine": {"root": "clips"}, "pool": {"root": "pool", "labels": "none"}},
        "targets": {
            "mine": {
                "preset": "smoke",
                "splits": ["split1"],
                "source": ["mine", "pool"],
                "compare": METHODS,
                "leaderboard": ["encoder_linear", "motion_and_looks"],
            }
        },
    }
    work = Workspace.create(tmp_path_factory.mktemp("looks") / "work", base)
    write_encoder(work.folder / "tiny", "dinov2")
    for seed, name in enumerate([f"clips/{clip}" for clip in CLIPS] + ["pool/x", "pool/y"]):
        make_video(work.folder / f"{name}.avi", num_frames=8, seed=seed)
    work.make("results/mine.html", "results/mine_model/README.md")
    return work


def test_methods_share_what_the_encoder_has_seen(seen):
    assert sorted(pd.read_csv(seen.folder / "results/mine.csv")["method"]) == sorted(METHODS)
    assert len([*seen.folder.glob("results/looks/*/labelled/mine/*.h5")]) == 1
    assert len([*seen.folder.glob("scratch/matches/*/*.npz")]) == 1
    assert seen.plan("results/mine.html") == []


def test_a_project_keeps_its_precision_until_another_is_set(seen):
    (encoder,) = seen.folder.glob("results/looks/*/encoder.safetensors")
    assert read_encoder(encoder).precision == "int8"

    for precision in ("float32", "int8"):
        seen.make("results/mine.html", "--config", f"looks_precision={precision}")

        (features,) = seen.folder.glob("results/looks/*/labelled/mine/*.h5")
        assert read_encoder(encoder).precision == precision
        assert features.stat().st_mtime_ns > encoder.stat().st_mtime_ns
        assert seen.plan("results/mine.html") == []


def test_rows_without_an_encoder_of_their_own_need_no_second_look(seen):
    assert "describe_looks" not in seen.counts("results/mine_leaderboard.csv")

    seen.make("results/mine_leaderboard.csv")

    leaderboard = pd.read_csv(seen.folder / "results/mine_leaderboard.csv").set_index("method")
    assert leaderboard.loc["encoder_linear", "top1_mean"] >= 0
    assert not (seen.folder / "results/encoders").exists()


def test_the_model_needs_no_other_file_and_says_the_same_of_new_files(seen):
    index = "results/predictions/mine/mine"
    by_workflow = pd.concat(map(pd.read_parquet, (seen.folder / index).glob("*.parquet")))
    clips = [f"clips/{name}.avi" for name in CLIPS]
    (seen.folder / "tiny").rename(seen.folder / "gone")

    answer = seen.execute(
        ["pipelines.cli.main", "predict", "results/mine_model", *clips, "-o", "new.parquet"]
    )

    (seen.folder / "gone").rename(seen.folder / "tiny")
    assert answer.returncode == 0, answer.stdout
    by_command = pd.read_parquet(seen.folder / "new.parquet").set_index("video")
    for row in by_workflow.to_dict("records"):
        probabilities = by_command.loc[row["video"], ["hug", "kick"]].tolist()
        assert probabilities == pytest.approx(row["probabilities"].tolist(), abs=1e-6)

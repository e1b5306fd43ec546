"""After a finished run an edit re-runs exactly what depends on it."""

from dataclasses import replace

import pytest
import yaml

from pipelines.settings.sections import merged
from tests.workflow.conftest import MINE_STAGES
from tests.workflow.workspace import copied_code

TABLE = "results/smoke_table5.csv"

# The rows are random, appearance, mers, mars and motionfit; two shards; one seed. Pseudo-labels
# by motion feed motionfit, by RGB appearance; the motion teacher teaches mers and mars.
ROWS = {"finetune": 5, "test_model": 5, "build_table": 1}
ONE_ROW = {"finetune": 1, "test_model": 1, "build_table": 1}
SELF_TRAINED = {"self_train": 2, "finetune": 2, "test_model": 2, "build_table": 1}
CLUSTERED = {"fit_clusters": 2, "assign_pseudolabels": 2} | SELF_TRAINED
CLIPS = {"train_teacher": 2, "extract_features": 4, "distill_motion": 1} | CLUSTERED | ROWS
FLOW = {
    "extract_flow": 2,
    "train_teacher": 1,
    "extract_features": 2,
    "fit_clusters": 1,
    "assign_pseudolabels": 1,
    "self_train": 1,
    "distill_motion": 1,
    "finetune": 3,
    "test_model": 3,
    "build_table": 1,
}
FRAMES = {"decode_frames": 2, "index_frames": 1, "extract_flow": 2} | CLIPS
ANOTHER_SEED = {rule: n for rule, n in CLIPS.items() if rule != "extract_flow"}


def in_preset(path, value):
    """An overlay that sets one value of the smoke preset."""
    for key in reversed(["presets", "smoke", *path.split(".")]):
        value = {key: value}
    return value


@pytest.mark.parametrize(
    ("overlay", "expected"),
    [
        pytest.param(
            {
                "compute": {"num_processes": 2, "num_threads": 2, "num_workers": 1},
                "limits": {"max_skipped_fraction": 0.5},
                # Nothing uses RAFT.
                "presets": {"smoke": {"motion": {"raft": {"num_updates": 7}}}},
            },
            {},
            id="machine, limits, and what nothing uses",
        ),
        pytest.param(in_preset("frames.size", [32, 44]), FRAMES, id="frames"),
        pytest.param(in_preset("motion.flow.tvl1.num_warps", 1), FLOW, id="motion"),
        pytest.param(in_preset("clips.horizontal_flip", False), CLIPS, id="clips"),
        pytest.param(
            in_preset("training.appearance_teacher.dropout", 0.123),
            {"train_teacher": 1, "extract_features": 2, "fit_clusters": 1}
            | {"assign_pseudolabels": 1, "self_train": 1}
            | ONE_ROW,
            id="appearance teacher",
        ),
        pytest.param(
            # The appearance teacher starts from the motion teacher's values.
            merged(
                in_preset("training.motion_teacher.class_weight", 0.5),
                in_preset("training.appearance_teacher.class_weight", 1.0),
            ),
            {rule: n for rule, n in FLOW.items() if rule != "extract_flow"},
            id="clip order",
        ),
        pytest.param(
            in_preset("training.self_training.clips.frame_size", [40, 50]),
            {"decode_frames": 2, "index_frames": 1} | SELF_TRAINED,
            id="frames of the student",
        ),
        pytest.param(in_preset("clustering.kmeans.num_clusters", 3), CLUSTERED, id="clusters"),
        pytest.param(
            # The row random has a rate of its own.
            in_preset("evaluation.finetuning.optimizer.learning_rate", 0.00123),
            {"finetune": 4, "test_model": 4, "build_table": 1},
            id="fine-tuning rate",
        ),
        pytest.param(
            in_preset("evaluation.test.num_clips", 3),
            {"test_model": 5, "build_table": 1},
            id="test",
        ),
        pytest.param({"targets": {"smoke": {"seeds": [0, 1]}}}, ANOTHER_SEED, id="seed"),
    ],
)
def test_edit_of_a_value(smoke, overlay, expected):
    assert smoke.counts(TABLE, overlay=overlay) == expected


def test_edit_of_one_row_spares_the_other_rows(smoke):
    plan = smoke.plan(TABLE, overlay=in_preset("evaluation.methods.mers.dropout", 0.123))

    row = "results/evaluation/*/mers/split1/seed0"
    assert sorted(plan) == [
        ("build_table", TABLE),
        ("finetune", f"{row}/model.pt"),
        ("test_model", f"{row}/test.parquet"),
    ]


def test_changing_a_rate_back_trains_nothing_and_the_other_results_can_be_cleaned(smoke, tmp_path):
    work = smoke.copy(tmp_path / "work")
    model = work.folder / "results/evaluation/smoke/mers/split1/seed0/model.pt"
    first = model.resolve()
    overlay = in_preset("evaluation.methods.mers.optimizer.learning_rate", 0.0123)
    assert work.snakemake(TABLE, "--cores", "2", overlay=overlay).returncode == 0
    second = model.resolve()
    assert second != first
    assert "0.0123" in (second.parents[3] / "settings.json").read_text()

    assert work.counts(TABLE) == {"build_table": 1}
    work.make(TABLE)
    assert model.resolve() == first

    shown = work.execute(["pipelines.cli.main", "clean"]).stdout
    assert second.parts[-5] in shown
    assert len(shown.splitlines()) == 3  # The network, its test, and the sum.
    assert second.exists()
    assert work.execute(["pipelines.cli.main", "clean", "--remove"]).returncode == 0
    assert not second.exists()
    assert work.plan(TABLE) == []
    assert all(path.exists() for path in work.folder.glob("results/**/*.pt"))


@pytest.mark.slow
def test_a_documented_path_follows_the_settings(mine, tmp_path):
    work, index = mine.copy(tmp_path / "work"), MINE_STAGES[1]
    first = (work.folder / index).resolve()
    answer = work.snakemake(index, "--cores", "2", overlay=in_preset("frames.size", [32, 44]))
    assert answer.returncode == 0, answer.stdout
    assert (work.folder / index).resolve() != first

    assert "link_result" in work.snakemake(index, "-n").stdout
    work.make(index)

    assert (work.folder / index).resolve() == first


@pytest.mark.slow
def test_clips_that_need_larger_frames_are_cut_from_frames_of_their_own(smoke):
    # The crops are larger than all other stored frames.
    larger = {"frame_size": [64, 80], "crop_px": 56, "num_frames": 8}
    preset = {
        "training": {"self_training": {"clips": larger}},
        "evaluation": {"clips": larger},
        # Its motion maps stay as they are, beside larger frames.
        "pretraining": {"video_ir": {"clips": larger}, "modist": {"clips": larger}},
    }
    overlay = {
        "presets": {"smoke": preset},
        "targets": {
            "smoke": {"methods": ["random", "motionfit"], "leaderboard": ["video_ir", "modist"]}
        },
    }

    counts = smoke.counts(
        "results/smoke_table5.csv", "results/smoke_leaderboard.csv", overlay=overlay
    )

    # One decoding serves all of them; the teacher and its pseudo-labels stay.
    assert (counts["decode_frames"], counts["index_frames"]) == (2, 1)
    assert (counts["self_train"], counts["pretrain"], counts["finetune"]) == (1, 2, 4)
    assert not {"extract_flow", "train_teacher", "assign_pseudolabels"} & counts.keys()


@pytest.mark.slow
def test_comments_and_key_order_rerun_nothing(smoke, tmp_path):
    # An overlay in which every key of the config stands in reverse order, and no comment.
    config = yaml.safe_load((smoke.folder / "config.yaml").read_text())
    work = smoke.copy(tmp_path / "work")
    text = yaml.safe_dump(reversed_keys(merged(config, smoke.base)), sort_keys=False)
    (work.folder / "config.yaml").write_text(text)

    assert text.index("compute:") < text.index("targets:")
    assert work.plan(TABLE) == []


def reversed_keys(value):
    if not isinstance(value, dict):
        return value
    return {key: reversed_keys(value[key]) for key in reversed(value)}


@pytest.fixture
def annotated(mine, tmp_path):
    """The folder's videos with an annotation table: the workspace, and a function that plans by it.

    Its columns are split1 and few; all files are the folder's.
    """
    table = {"adapter": "csv", "annotations": "../annotations.csv", "splits": ["split1", "few"]}
    work = mine.copy(tmp_path / "work")
    work = replace(work, base=merged(work.base, {"datasets": {"mine": table}}))

    def planned(files, change=None, **keys):
        names = sorted(path.name for path in (work.folder / "videos").iterdir())
        lines = [
            f"{name},{'run' if number % 2 else 'jump'},g{number % 3},train,test\n"
            for number, name in enumerate(names)
        ]
        text = "video,label,group,split1,few\n" + "".join(lines)
        (work.folder / "annotations.csv").write_text(text.replace(*change, 1) if change else text)
        return sorted(work.plan(*files, overlay={"datasets": {"mine": keys}}))

    return work, planned


@pytest.mark.slow
def test_an_edit_of_one_split_trains_nothing_of_another(annotated):
    work, planned = annotated
    teacher = "results/training/teacher/smoke/mine.split1.rgb.seed0/model.pt"
    source = "results/data/sources/mine.split1.parquet"
    manifest, split = ("build_manifest", MINE_STAGES[0]), "results/data/mine/splits/split1.parquet"
    files = [MINE_STAGES[0], teacher, source]
    planned(files)
    work.make(*files)
    assert planned(files) == []

    assert planned(files, (",test", ",train")) == [manifest]
    assert planned(files, splits=["split1"]) == [manifest]
    trained = teacher.replace("smoke", "*")
    repeated = [("select_source", source), ("select_split", split), ("train_teacher", trained)]
    assert planned(files, ("train", "unlabelled")) == [manifest, *repeated]
    assert planned(files, ("jump,g", "run,g")) == [manifest, *repeated]


@pytest.mark.slow
def test_moved_videos_rerun_nothing(mine, tmp_path):
    work = mine.copy(tmp_path / "work")
    (work.folder / "videos").rename(work.folder / "disk")

    assert work.plan(*MINE_STAGES, overlay={"datasets": {"mine": {"root": "disk"}}}) == []


@pytest.mark.slow
def test_another_spelling_of_a_root_reruns_nothing(mine):
    overlay = {"datasets": {"mine": {"root": f"{mine.folder}/videos//"}}}

    assert mine.plan(*MINE_STAGES, overlay=overlay) == []


@pytest.mark.slow
def test_another_release_and_commit_rerun_nothing(smoke, tmp_path):
    code = copied_code(tmp_path / "code")
    with (code / "pipelines/io/version.py").open("a") as file:
        file.write('__version__ = "99.0"\n')
    (code / "pipelines/io/commit.txt").write_text("1a2b3c4d5e6f")

    assert type(smoke)(smoke.folder, code, smoke.base).plan(TABLE) == []


@pytest.mark.slow
def test_a_raised_version_reruns_its_command_and_what_follows(smoke, tmp_path):
    assert with_raised_version(smoke, tmp_path).counts(TABLE) == CLUSTERED


def with_raised_version(smoke, tmp_path):
    """The finished run, seen by a copy of the code in which clusters have another version."""
    code = copied_code(tmp_path / "code")
    command = code / "pipelines/features/clustering/fit_clusters.py"
    command.write_text(f"{command.read_text()}\nRESULTS_VERSION = 99\n")
    return type(smoke)(smoke.folder, code, smoke.base)


@pytest.mark.slow
def test_a_frozen_run_makes_what_is_missing_and_lists_what_is_stale(smoke, tmp_path):
    edited = with_raised_version(smoke, tmp_path)
    overlay = in_preset("evaluation.methods.mers.dropout", 0.123)
    frozen = ["--workflow-profile", str(edited.code / "workflow/profiles/frozen")]

    assert edited.plan(TABLE, *frozen, overlay=overlay) == []

    listed = edited.execute(
        ["pipelines.runner.list_stale", TABLE, "--", *edited.arguments(overlay)]
    )
    assert listed.returncode == 0, listed.stdout
    for stale in ("fit_clusters", "/mers/split1/seed0/model.pt", "dropout"):
        assert stale in listed.stdout
    assert "extract_flow" not in listed.stdout

    another = TABLE.replace(".csv", ".html")
    assert [rule for rule, _ in edited.plan(another, *frozen)] == ["build_table5_page"]


@pytest.mark.slow
def test_a_scaled_row_names_its_changed_keys_and_can_be_frozen(smoke, tmp_path):
    work, table = smoke.copy(tmp_path / "copy"), "results/smoke_views.csv"
    row = "{name: more, method: random, changes: {evaluation.test.num_clips: {times: 2}}}"
    (work.folder / "tables").mkdir()
    (work.folder / "tables/views.yaml").write_text(f"title: views\nrows: [{row}]")
    work.make(table)
    before = (work.folder / table).read_text()
    # Release 0.10 has recorded such a row under another name.
    (work.folder / "results/settings/addresses.json").unlink()
    edits = "--config", "set=evaluation.test.num_clips=7 clips.crop_px=24"
    frozen = "--workflow-profile", str(work.code / "workflow/profiles/frozen")

    assert "\n  clips.crop_px: 28 -> 24" in work.snakemake(table, "-n", *edits).stdout
    assert work.plan(table, *frozen, *edits) == []

    (work.folder / table).unlink()
    work.make(table, *frozen, *edits)
    assert (work.folder / table).read_text() == before
    another_seed = work.snakemake(table, "-n", *frozen, *edits, "set=targets.smoke.seeds=[0,9]")
    assert "not comparable" in another_seed.stdout


@pytest.mark.slow
def test_a_frozen_run_that_fails_has_recorded_its_jobs(smoke, tmp_path):
    work = smoke.copy(tmp_path / "copy")
    for name in "settings/addresses.json", "smoke_table5_runs.parquet", "smoke_table5.csv":
        (work.folder / "results" / name).unlink()
    (work.folder / "results/data/overlap/smoke.parquet").write_text("damaged")
    frozen = "--workflow-profile", str(work.code / "workflow/profiles/frozen"), "--cores", "1"

    assert work.snakemake(TABLE, *frozen).returncode

    edit = in_preset("evaluation.finetuning.dropout", 0.123)
    assert "finetune" not in work.counts(TABLE, *frozen, overlay=edit)

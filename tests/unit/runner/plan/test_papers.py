"""What stands behind the numbers that a table has beside printed ones."""

import itertools
import re
from functools import cache
from pathlib import Path

import pytest

from pipelines.papers.tables.definition import read_definition
from pipelines.runner.plan import tables
from pipelines.runner.plan.stage import ADDRESS
from pipelines.settings.methods import ROWS_WITHOUT_NETWORK
from tests.papers import TARGETS, papers_plan

TABLES = Path(__file__).resolve().parents[4] / "workflow/tables"


def tables_of(paper):
    """Tables whose rows stand beside a paper's numbers."""
    paths = sorted({*TABLES.glob("*.yaml")} - {TABLES / "table5.yaml"})
    return [path.stem for path in paths if is_about(path, paper)]


def is_about(table, paper):
    return read_definition(table).paper == paper


MOTIONFIT, MODIST, MOSI, VIDEO_LA = map(tables_of, ("MotionFit", "MoDist", "MoSI", "VideoLA_IDT"))


@pytest.fixture(scope="module")
def jobs(tmp_path_factory):
    """Function `jobs(table)`: by row the jobs that fine-tune, and that make the initial network."""
    with pytest.MonkeyPatch.context() as patch:
        folder = tmp_path_factory.mktemp("papers")
        patch.chdir(folder)
        plan = papers_plan(folder)
        yield cache(lambda table: jobs_of(plan, table))


def jobs_of(plan, table):
    def stage_of(path):
        return plan.stages[ADDRESS.findall(path)[0]]

    stages = {}
    for row in rows_of(plan, table):
        if not row["runs"] or row["method"] in ROWS_WITHOUT_NETWORK:
            continue
        run = row["runs"][0]
        judged = stage_of(run["model"] or row["retrievals"][0])
        stage = stage_of(judged.made_from["detector"]) if "map" in row["measures"] else judged
        is_trained = re.match(
            "results/(pretraining/(?!weights)|training/supervised)", run["initial"]
        )
        stages[row["name"]] = stage, stage_of(run["initial"]) if is_trained else None
    assert stages
    for stage in filter(None, itertools.chain(*stages.values())):
        stage.frame_size = plan.stages[stage.made_from["index"]].settings["frames"]["size"]
    return stages


def rows_of(plan, table):
    if table != "table5":
        return tables.build_table(plan, TARGETS.get(table, "ucf101"), table).settings["rows"]
    rows = tables.build_table(plan, "ucf101", "table5").settings["rows"]
    runs = [run for row in rows for run in row["runs"]]
    same = {"measures": ["top1"], "retrievals": [""]}
    return [same | {"name": run["method"], "method": run["method"], "runs": [run]} for run in runs]


def clips(job, *names):
    return [job.settings["clips"][name] for name in names]


@pytest.mark.parametrize("table", ["table5", *MOTIONFIT])
def test_motionfit_sees_neighbouring_frames_of_squeezed_videos(jobs, table):
    for job, _ in jobs(table).values():
        # S3D-G sees larger pictures.
        is_large = job.settings["backbone"].startswith("s3d")
        assert clips(job, "sampling", "stride") == ["stride", 1]
        assert clips(job, "crop_px") == [224 if is_large else 112]
        assert job.frame_size == ([256, 342] if is_large else [128, 171])


@pytest.mark.slow
@pytest.mark.parametrize("table", MOSI)
def test_mosi_is_fine_tuned_on_every_4th_frame_at_30_fps_of_videos_in_their_shape(jobs, table):
    for job, initial in jobs(table).values():
        assert clips(job, "sampling", "num_frames", "stride") == ["at_30_fps", 16, 4]
        areas = [side**2 / 256 / 340 for side in (168, 224)]
        assert job.settings["clips"]["resized_crop"]["area"] == pytest.approx(areas, abs=1e-4)
        if table != "mosi_model_zoo":
            assert job.settings["recipe"]["optimizer"]["learning_rate"] == 0.002
        assert isinstance(job.frame_size, int)
        if initial is not None:
            # Pictures, too, are cut out of frames that have their shape.
            assert isinstance(initial.frame_size, int)
            assert initial.settings["recipe"]["options"]["motion"]["mask_after_jitter"]
            assert initial.settings["recipe"]["clips"]["rgb_std"] == [0.225] * 3


def test_the_model_zoos_numbers_have_its_recipes_beside_them(jobs):
    recipes = {name: job.settings["recipe"] for name, (job, _) in jobs("mosi_model_zoo").items()}

    rates = {name: recipe["optimizer"]["learning_rate"] for name, recipe in recipes.items()}
    videos = {name: one["batch_size"] * one["grad_accum_steps"] for name, one in recipes.items()}
    assert rates == {"r2d3d": 0.004, "r2plus1d": 0.0015}
    assert videos == {"r2d3d": 1024, "r2plus1d": 384}


@pytest.mark.slow
@pytest.mark.parametrize("table", VIDEO_LA)
def test_video_la_trains_on_five_scales_and_fine_tunes_on_two(jobs, table):
    for job, initial in jobs(table).values():
        assert clips(job, "sampling", "stride", "crop_scales") == ["stride", 1, [1.0, 0.8409]]
        assert job.frame_size == 240
        if initial is not None:
            seen = initial.settings["recipe"].get("clips") or initial.settings["clips"]
            assert len(seen["crop_scales"]) == 5


@pytest.mark.slow
@pytest.mark.parametrize("table", MODIST)
def test_modist_counts_frames_as_slowfast(jobs, table):
    sampling = "segments" if table == "modist_table4" else "at_30_fps"
    for job, initial in jobs(table).values():
        assert clips(job, "sampling", "crop_px") in ([sampling, 224], [sampling, 128])
        if table in ("modist_table4", "modist_table5"):  # The official code has no such recipe.
            assert clips(job, "crop_scales") == [[0.875, 0.8235, 0.7778, 0.7368, 0.7]]
        else:
            assert clips(job, "resized_crop") == [{"area": [0.3, 1.0], "ratio": [0.5, 2.0]}]
        assert job.settings["recipe"]["frozen_statistics"] == "kept"
        assert job.frame_size == (146 if job.settings["clips"]["crop_px"] == 128 else 256)
        if initial is not None:
            seen = initial.settings["recipe"].get("clips") or initial.settings["clips"]
            assert (seen["sampling"], seen["num_frames"], seen["stride"]) == ("at_30_fps", 8, 8)


def test_modists_tables_share_one_pretraining_and_one_pass_for_each_kind_of_motion(jobs):
    rows = [pair for table in MODIST for pair in jobs(table).values()]
    pretrainings = {
        (job.made_from["init_from"], initial.made_from["edges"])
        for job, initial in rows
        if initial is not None
        and initial.settings["recipe"].get("objective") == "modist"
        and initial.settings["backbone"] == "modist-r50"
        and initial.settings["recipe"]["schedule"]["length"] == 600
        and "edges" in initial.made_from
    }
    maps = {pair[1].made_from["edges"] for pair in rows if pair[1] and "edges" in pair[1].made_from}

    assert len(pretrainings) == 1
    # They are edges, and the differences of frames and raw flow of Table 3b.
    assert len(maps) == 3


SUPERVISED = {
    # The recipes are torchvision's (45 epochs of 5 clips a video), SlowFast's SLOW_8x8_R50 and
    # that of Hara et al.
    "table5": ("r2plus1d-18", 0.02667, 64, 225, 0.0),
    "modist_table4": ("modist-r50", 0.1, 64, 196, 0.5),
    "modist_table5": ("modist-r50", 0.1, 64, 196, 0.5),
    "modist_table6": ("modist-r50", 0.1, 64, 196, 0.5),
    "idt_table1": ("r3d-18", 0.1, 128, 200, 0.0),
    "idt_table2": ("r3d-18", 0.1, 128, 200, 0.0),
    "idt_table3": ("r3d-18", 0.1, 128, 200, 0.0),
}


@pytest.mark.parametrize("table", SUPERVISED)
def test_supervised_networks_are_trained_as_those_whose_numbers_are_printed(jobs, table):
    recipes = {
        (
            initial.settings["backbone"],
            initial.settings["recipe"]["optimizer"]["learning_rate"],
            initial.settings["recipe"]["batch_size"],
            initial.settings["recipe"]["schedule"]["length"],
            initial.settings["recipe"]["dropout"],
        )
        for name, (_, initial) in jobs(table).items()
        if name.startswith("supervised")
    }

    assert recipes == {SUPERVISED[table]}


def test_each_video_la_network_is_pretrained_once_for_all_tables(jobs):
    rows = {
        name: job.made_from["init_from"]
        for table in ("idt_table1", "idt_table2", "idt_table3")
        for name, (job, _) in jobs(table).items()
        if name in ("video_la", "video_la_1", "video_la_all", "video_la_16")
    }

    assert len(rows) == 4
    assert len(set(rows.values())) == 1


def test_actions_are_detected_by_imagenets_network_too(jobs):
    job, _ = jobs("modist_table5")["imagenet"]

    assert job.made_from["init_from"].startswith("results/pretraining/weights/")
    assert job.settings["backbone"] == "modist-r50"


@pytest.mark.parametrize("table", ["modist_table4", "modist_table5"])
def test_modists_baselines_start_with_residual_branches_at_zero_as_slowfasts(jobs, table):
    rows = {name.removesuffix("_full"): pair for name, pair in jobs(table).items()}

    for job in rows["random"][0], rows["supervised"][1]:
        assert job.settings["recipe"]["zero_init_residual"]


@pytest.mark.parametrize(
    ("row", "expected"),
    [("linear_r50", (256, 32, 0, 0, 0, 0)), ("full_r50", (64, 0.01, 1e-4, 34, 0.5, 200))],
)
def test_modist_is_evaluated_as_in_its_authors_configurations(jobs, row, expected):
    recipe = jobs("modist_table2")[row][0].settings["recipe"]
    optimizer, schedule = recipe["optimizer"], recipe["schedule"]

    assert (optimizer["nesterov"], schedule["decay"], schedule["length"]) == (True, "cosine", 200)
    assert expected == (
        recipe["batch_size"] * recipe["grad_accum_steps"],
        optimizer["learning_rate"],
        optimizer["weight_decay"],
        schedule["warmup"],
        recipe["dropout"],
        recipe["precise_bn_batches"],
    )


def test_table_5_validates_on_random_videos_and_baselines_get_their_recipes(jobs):
    rows = jobs("table5")
    supervised = rows["supervised"][1].settings

    assert not any(job.settings["validation"]["by_group"] for job, _ in rows.values())
    assert supervised["clips"]["horizontal_flip"]
    assert supervised["recipe"]["checkpoint"] == "last"


def test_students_of_an_image_teacher_fine_tune_all_layers(make_plan):
    methods = make_plan().setting("paper", "evaluation.methods")
    assert methods["stc"]["trainable"] == methods["distinit"]["trainable"] == "all"

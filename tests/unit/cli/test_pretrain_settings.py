"""The settings file of `motion pretrain`: schedules, edits, photos and files of release 0.14."""

import os
import random
from pathlib import Path

import cv2
import numpy as np
import pytest
import yaml
from PIL import Image

from pipelines.cli import pretrain_notices
from pipelines.cli.extract_inputs import Videos
from pipelines.cli.pretrain_hours import Fitting
from pipelines.cli.pretrain_inputs import find_inputs
from pipelines.cli.pretrain_schedules import MIN_EPOCHS, trainings_of
from pipelines.cli.pretrain_settings import (
    FLIP,
    SettingsFile,
    fitted,
    for_few_videos,
    read_file,
)
from pipelines.io.atomic import write_text
from pipelines.io.errors import ConfigError
from pipelines.runner import launch
from pipelines.runner.datasets.catalog import remark_on_other_files
from pipelines.runner.plan.exports import export_network
from pipelines.runner.plan.ignored_edits import describe_ignored_edits
from pipelines.runner.plan.kept_checkpoints import stage_of
from pipelines.runner.plan.plan import Plan
from pipelines.settings.methods import PAPER_METHODS
from pipelines.settings.sections import at_path, leaves, nested
from pipelines.video.probed_files import Problem, write_problems
from tests.papers import ROOT
from tests.unit.runner.plan.test_edits import other_value

NAME, VIDEOS = "videos_pretrain", Videos(Path("videos"), {})


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for name in ("videos/1", *(f"clips/{label}/{day}/1" for label in "ab" for day in "wxyz")):
        Path(name).parent.mkdir(parents=True)
        Path(f"{name}.mp4").write_text(name)


def after_a_run(method, num_clips, preset="", labelled=None):
    file = read_file(VIDEOS, method, labelled, preset)
    file = for_few_videos(file, method, num_clips)[0]
    file = fitted(file, num_clips, 40)
    file.save()
    return file


def edit(changes):
    SettingsFile.read(NAME).changed({"presets": {NAME: nested(changes)}}).save()


def trainings(file, method, num_clips):
    return [*trainings_of(file.row(method), num_clips, 40)]


def write_released_file(base):
    values = {
        "datasets": {NAME: {"root": "videos", "labels": "none"}},
        "presets": {NAME: {"base": base, "frames": {"max_frames": None}}},
        "targets": {NAME: {"preset": NAME}},
    }
    Path(f"{NAME}.yaml").write_text(
        "# Settings of `motion pretrain`, which keeps your values\n" + yaml.safe_dump(values)
    )


@pytest.mark.slow
@pytest.mark.parametrize("num_clips", [8, 200, 2000, 20_000])
def test_no_preset_trains_less_than_the_default(num_clips):
    def samples(training):
        return training.num_steps * training.recipe.videos_per_step

    files = [after_a_run("mosi", num_clips, name) for name in ("", "gpu", "paper", "cpu")]

    for method in PAPER_METHODS:
        for default, gpu, *others in zip(
            *(trainings(file, method, num_clips) for file in files), strict=True
        ):
            assert samples(gpu) >= samples(default)
            for training in (default, gpu, *others):
                assert training.num_steps >= 200
                assert training.num_epochs >= MIN_EPOCHS
                training.recipe.schedule.check(training.key)


def test_the_papers_schedules_stay_at_the_papers_size():
    file = fitted(read_file(VIDEOS, "mosi", None, "paper"), 9537, 9537)
    assert file.values == file.without_generated().values


def test_a_lengthened_schedule_keeps_its_shape_and_an_edited_one_its_length(caplog):
    lengthened = trainings(after_a_run("video_la_idt", 200, "paper"), "video_la_idt", 200)[1]
    edit({f"{lengthened.key}.schedule.length": 300})

    file = after_a_run("video_la_idt", 200)
    edited = trainings(file, "video_la_idt", 200)[1]
    pretrain_notices.check_lengths([edited])

    schedule = lengthened.recipe.schedule
    assert (lengthened.num_steps, schedule.length, schedule.drops) == (3000, 3840, (3072, 3648))
    assert (edited.recipe.schedule.length, edited.recipe.schedule.drops) == (300, (240, 285))
    assert "3840" in caplog.text


def test_drops_follow_a_length_in_another_unit():
    key = "pretraining.video_la_idt_fixed.schedule"
    after_a_run("video_la_idt", 200, "paper")
    edit({f"{key}.length": 20_000, f"{key}.unit": "steps"})

    file = fitted(read_file(VIDEOS, "video_la_idt", None, ""), 200, 40)

    assert trainings(file, "video_la_idt", 200)[1].recipe.schedule.drops == (16_000, 19_000)


def test_a_length_in_steps_stays_in_steps_with_the_preset_gpu():
    write_released_file("laptop_pretraining")
    edit({"pretraining.mosi.schedule.length": 20_000})

    file = after_a_run("mosi", 5000, "gpu")

    assert trainings(file, "mosi", 5000)[0].num_steps == 20_000
    assert trainings(file, "modist", 5000)[0].recipe.schedule.unit == "epochs"


def test_an_edited_length_reaches_the_workflow_before_the_next_run():
    after_a_run("mosi", 5000)
    edit({"pretraining.mosi.schedule.length": 20_000})

    (before,) = trainings(SettingsFile.read(NAME), "mosi", 5000)

    assert before.num_steps == 20_000
    assert before.recipe == trainings(after_a_run("mosi", 5000), "mosi", 5000)[0].recipe


def test_edited_drops_stay_where_they_are():
    key = "pretraining.video_la_idt_fixed.schedule"
    after_a_run("video_la_idt", 200, "paper")
    edit({f"{key}.length": 4000, f"{key}.drops": [100]})

    edited = trainings(after_a_run("video_la_idt", 200), "video_la_idt", 200)[1]

    assert edited.recipe.schedule.drops == (100,)


@pytest.mark.parametrize(
    ("base", "num_clips"), [("gpu", 8), ("paper", 8), ("laptop_pretraining", 20_000)]
)
def test_the_short_schedule_of_a_released_file_is_lengthened(base, num_clips):
    write_released_file(base)

    (training,) = trainings(after_a_run("mosi", num_clips), "mosi", num_clips)

    assert not training.is_short


@pytest.mark.parametrize("method", ["mosi", "modist"])
def test_a_released_file_with_a_long_enough_schedule_keeps_its_network(method):
    write_released_file("laptop_pretraining")
    before, _ = planned(SettingsFile.read(NAME), method)

    assert planned(after_a_run(method, 600), method)[0] == before


def test_another_preset_of_the_target_is_fitted_too():
    after_a_run("mosi", 8).changed({"targets": {NAME: {"preset": "paper"}}}).save()

    first, second = (after_a_run("mosi", 8) for _ in range(2))

    assert first == second
    assert second.row("mosi").variant.preset.built_in == "paper"
    assert not trainings(second, "mosi", 8)[0].is_short


def planned(file, method):
    """Return the path of the network that a file trains, and the notices of its edits."""
    plan = Plan(file.settings, ROOT / "workflow/tables")
    model = export_network(plan, "videos", method).made_from["model"]
    unread = pretrain_notices.unread_edits(file.without_generated(), method)
    return model, "\n".join([*describe_ignored_edits(plan), *unread])


@pytest.mark.parametrize("preset", ["", "gpu"])
def test_a_users_videos_are_not_flipped_and_get_one_flow_and_clip_length(preset):
    values = read_file(VIDEOS, "modist", None, preset).resolved()[1]

    flipped = [key for key, value in leaves(values) if key.endswith(FLIP) and value]
    assert flipped == [f"pretraining.mosi.{FLIP}"]  # It ignores that key.
    assert values["motion"]["flow"]["source"] == values["motion"]["edges"]["flow"] == "tvl1-dis"
    assert values["pretraining"]["modist"]["clips"]["num_frames"] == values["clips"]["num_frames"]


@pytest.mark.parametrize("is_new", [True, False])
@pytest.mark.parametrize("refusal", [ConfigError, SystemExit])
def test_options_that_are_refused_after_probing_are_not_saved(is_new, refusal):
    before = read_file(VIDEOS, "mosi", None, "")
    if not is_new:
        before.save()

    file = read_file(VIDEOS, "mosi", Path("clips"), "gpu")
    with pytest.raises(refusal), file.saved_unless_refused():
        raise refusal(SettingsFile.read(NAME).values["datasets"][f"{NAME}_labelled"])

    assert before.path.exists()
    assert read_file(VIDEOS, "mosi", None, "") == before


@pytest.mark.parametrize("method", PAPER_METHODS)
def test_the_manuals_flip_reaches_every_recipe(method):
    labelled = Path("clips") if method == "motionfit" else None
    before, _ = planned(after_a_run(method, 1000, labelled=labelled), method)
    edit({"clips.horizontal_flip": True})

    file = after_a_run(method, 1000)

    model, notices = planned(file, method)
    if method == "mosi":  # It never flips.
        assert (model, "horizontal_flip" in notices) == (before, True)
        return
    assert not notices
    for training in trainings(file, method, 1000):
        recipe = at_path(file.resolved()[1], training.key)
        assert recipe.get("clips", file.resolved()[1]["clips"])["horizontal_flip"]


@pytest.mark.slow
@pytest.mark.parametrize("method", PAPER_METHODS)
@pytest.mark.release
def test_an_edit_changes_the_network_or_is_refused_or_named(method):
    """`ALL_EDITS=1` tries every setting that the method reads."""
    file = after_a_run(method, 1000, labelled=Path("clips") if method == "motionfit" else None)
    before, notices = planned(file, method)
    usage, silent = file.row(method).usage, []
    edits = [
        (key, other_value(key, value))
        for key, value in leaves(file.resolved()[1])
        if not key.startswith("tables")
    ]
    edits = [(key, value) for key, value in edits if value != at_path(file.resolved()[1], key)]
    if method == "motionfit":  # They change its score, which the sweep of the tables checks.
        edits = [edit for edit in edits if not edit[0].startswith("evaluation.")]
    rng, read = random.Random(method), [edit for edit in edits if usage.reads(edit[0])]
    if "ALL_EDITS" in os.environ:
        edits = read + rng.sample(edits, 40)
    else:
        edits = rng.sample(read, 8) + rng.sample(edits, 4)

    for key, value in edits:
        edited = file.without_generated().changed({"presets": {NAME: nested({key: value})}})
        try:
            model, text = planned(fitted(for_few_videos(edited, method, 1000)[0], 1000, 40), method)
        except ConfigError:
            continue
        if model == before and key not in text:
            silent.append(key)

    assert (notices, silent) == ("", [])


def test_published_weights_are_the_baseline_and_added_rows_stay():
    file = after_a_run("mosi", 1000, labelled=Path("clips"))
    file.changed({"targets": {NAME: {"leaderboard": ["random", "mosi", "vcop"]}}}).save()
    weights = {"path": "k400.pth", "layout": "torchvision"}
    edit({"weights.kinetics": weights, "pretraining.video_ir_warmup.init_from": "kinetics"})

    rows = [
        after_a_run(method, 1000).resolved()[0]["leaderboard"]
        for method in ("video_la_idt", "modist")
    ]

    assert rows[0] == ["kinetics", "video_la_idt", "vcop"]
    assert rows[1] == ["random", "modist", "kinetics", "vcop"]


@pytest.mark.parametrize(
    ("pattern", "method", "are_photos", "are_numbered"),
    [
        ("pool/IMG_{}.jpg", "mosi", True, True),
        ("pool/IMG_{}.jpg", "modist", False, True),
        ("pool/{}/cat.png", "modist", True, False),
        ("pool/day/{}.jpg", "mosi", False, True),
    ],
)
def test_images_are_photos_or_frames_until_the_file_says_otherwise(
    pattern, method, are_photos, are_numbered
):
    for number in range(8):
        Path(pattern.format(number)).parent.mkdir(parents=True, exist_ok=True)
        cv2.imwrite(pattern.format(number), np.zeros((8, 8, 3), np.uint8))

    inputs = find_inputs(Path("pool"), method)
    file = read_file(inputs.videos, method, None, "", not are_photos)
    file.save()

    assert (file.name, *inputs[1:]) == ("pool_pretrain", are_photos, are_numbered)
    assert len(inputs.videos.files) == (8 if are_photos else 1)
    assert find_inputs(Path("pool"), method).are_photos == (not are_photos or not are_numbered)


@pytest.mark.parametrize("choice", [True, False])
def test_a_video_among_photos_needs_a_choice(choice):
    for name in ("a", "b"):
        Image.new("RGB", (8, 8)).save(f"videos/{name}.jpg")

    for _ in range(2):
        with pytest.raises(ConfigError, match="photos"):
            find_inputs(VIDEOS.root, "mosi")
    SettingsFile.read(NAME).changed({"datasets": {NAME: {"photos": choice}}}).save()

    assert len(find_inputs(VIDEOS.root, "mosi").videos.files) == (2 if choice else 1)
    assert read_file(VIDEOS, "mosi", None, "").settings.datasets[NAME]["photos"] == choice


def test_a_videos_thumbnail_and_extracted_frames_need_no_choice():
    for name in ("1.jpg", "1_heatmap.png", "frames/1/a.png", "frames/1/b.png", "arena.png"):
        Path("videos", name).parent.mkdir(parents=True, exist_ok=True)
        Image.new("RGB", (8, 8)).save(f"videos/{name}")

    assert not find_inputs(VIDEOS.root, "mosi").are_photos


def test_what_decoding_has_skipped_is_named_at_the_end(caplog):
    file, videos = after_a_run("mosi", 1000), Videos(VIDEOS.root, {"1": "1.mp4"})
    plan = Plan(file.settings, ROOT / "workflow/tables")
    model = export_network(plan, "videos", "mosi").made_from["model"]
    folder = plan.stages[stage_of(plan, model).made_from["frames"]].folder
    name = f"{NAME}/skipped/shard-{plan.datasets.shards(NAME)[0]}.parquet"
    for below, detail in ((folder, "current"), ("results/frames/0123456789ab", "outdated")):
        problem = Problem(f"{NAME}/1", "decode_frames", "truncated", detail)
        write_problems(Path(below, name), [problem], {})

    pretrain_notices.name_skipped(file, videos, "mosi")

    assert "1.mp4: current" in caplog.text
    assert "outdated" not in caplog.text


def test_frames_that_are_one_video_are_not_called_ignored():
    Path("pool").mkdir()
    for number in range(8):
        cv2.imwrite(f"pool/{number}.jpg", np.zeros((8, 8, 3), np.uint8))

    file = read_file(find_inputs(Path("pool"), "modist").videos, "modist", None, "")

    assert remark_on_other_files(file.name, file.settings.datasets[file.name]) == ""


@pytest.mark.parametrize("comment", ["", "# as in the grant\n", "compute: {}  # für den Antrag\n"])
def test_a_file_with_comments_is_backed_up_before_it_is_rewritten(comment):
    path = after_a_run("mosi", 8).path
    former = path.read_bytes() + comment.encode()
    path.write_bytes(former)

    edit({"clips.num_frames": 4})
    edit({"clips.num_frames": 6})

    assert [backup.read_bytes() for backup in Path().glob("*.bak")] == [former] * bool(comment)


def test_the_users_list_of_files_is_kept():
    after_a_run("mosi", 9).changed({"datasets": {NAME: {"files": ["1.mp4"]}}}).save()

    file = read_file(VIDEOS, "mosi", None, "")

    assert (file.name, file.values["datasets"][NAME]["files"]) == (NAME, ["1.mp4"])


def test_a_generated_list_of_files_grows_until_the_user_edits_it():
    def listed(*names):
        file = read_file(
            Videos(Path(), dict(zip(names, names, strict=True)), True), "mosi", None, ""
        )
        file.save()
        return file, file.values["datasets"][file.name]["files"]

    listed("a.mp4")
    file, files = listed("a.mp4", "b.mp4", "c.mp4")
    file.changed({"datasets": {file.name: {"files": ["b.mp4"]}}}).save()

    assert len(files) == 3
    assert listed("a.mp4", "b.mp4", "c.mp4", "d.mp4")[1] == ["b.mp4"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("preset", "num_clips", "expected"),
    [("gpu", 500, 32), ("gpu", 20_000, 218), ("gpu", 10**6, 1000), ("", 20_000, 32)],
)
def test_the_preset_gpu_takes_its_clusters_from_the_folders_size(preset, num_clips, expected):
    _, values = after_a_run("mosi", num_clips, preset).resolved()

    assert values["clustering"]["kmeans"]["num_clusters"] == expected


@pytest.mark.slow
def test_a_released_file_and_the_user_keep_their_clusters():
    def clusters():
        values = after_a_run("mosi", 20_000, "gpu").resolved()[1]["clustering"]
        return values["kmeans"]["num_clusters"], values["vectors"]["num_clusters"]

    write_released_file("gpu_pretraining")
    assert clusters() == (32, 32)

    SettingsFile.read(NAME).changed({"targets": {NAME: {"fits_clusters": True}}}).save()
    edit({"clustering.kmeans.num_clusters": 50})
    assert clusters() == (50, 592)


@pytest.mark.slow
def test_hours_scale_the_schedules_by_a_pilot_and_a_second_run_keeps_them(monkeypatch):
    method = "motionfit"

    def forecast(options):  # 0.1 s for a step, and 600 s for the rest.
        num_steps = sum(training.min_steps for training in pretrainings(first))
        return 600 + 0.1 * num_steps, {"pretrain": [0.1 * num_steps] * num_networks}

    def pretrainings(file):
        return [
            training for training in trainings(file, method, 900) if "teacher" not in training.key
        ]

    def fit(hours, step_seconds, begins=False):
        monkeypatch.setattr(Fitting, "_time_pilot", lambda *_: step_seconds)
        file = read_file(VIDEOS, method, None, "").with_time_budget(method, {"hours": hours})
        scale = Fitting(file, method, 900, 40).scale([], step_seconds and print)
        (file := fitted(file.with_time_budget(method, {"scale": scale}), 900, 40)).save()
        if begins:
            model = file.models(method)[-1]
            write_text(model.with_name("steps.csv"), "step")
            plan = file.plan()
            export_network(plan, file.pool, method)
            write_text((stage := stage_of(plan, str(model))).path, stage.text())
        return sum(training.num_steps for training in pretrainings(file))

    Path("clips/annotations.csv").write_text("video,label,split1\na/w/1.mp4,a,train\n")
    first, num_networks = after_a_run(method, 900, "gpu", Path("clips")), 1
    monkeypatch.setattr(launch, "forecast", forecast)

    assert fit(40, None) == pytest.approx(40 * 36_000, rel=0.02)
    assert (slower := fit(40, 0.4, begins=True)) == pytest.approx(10 * 36_000, rel=0.03)
    assert fit(20, None) == pytest.approx(20 * 36_000, rel=0.02)
    first.path.unlink()
    after_a_run(method, 900, "gpu", Path("clips"))
    assert fit(40, None) == fit(40, 0.2) == slower
    with pytest.raises(ConfigError, match=r"at least 0\.[23]"):
        fit(0.1, 0.1)
    num_networks = 9
    with pytest.raises(ConfigError, match="pretraining_seed"):
        fit(10, None)


@pytest.mark.slow
def test_a_shortened_schedule_has_room_for_the_users_warmup():
    after_a_run("modist", 20_000, "gpu")
    edit({"pretraining.modist.schedule.warmup": 35})
    file = read_file(VIDEOS, "modist", None, "")

    file = fitted(file.with_time_budget("modist", {"hours": 1, "scale": 0.001}), 20_000, 0)

    assert file.resolved()[1]["pretraining"]["modist"]["schedule"]["warmup"] == 35


@pytest.mark.slow
def test_new_labels_get_one_pretraining_and_a_saved_target_keeps_its_choice():
    file = read_file(VIDEOS, "mosi", Path("clips"), "")
    assert file.values["targets"][NAME].pop("pretraining_seed") == 0
    file.save()

    again = read_file(VIDEOS, "mosi", Path("clips"), "")

    assert again.resolved()[0]["pretraining_seed"] is None

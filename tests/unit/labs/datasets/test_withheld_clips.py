"""Which clips a split's training loses, and which ordinary datasets lose none."""

import shutil
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

from pipelines.io.errors import DatasetError
from pipelines.labs.datasets import withheld_clips
from pipelines.labs.datasets.class_folders import INDEPENDENT
from pipelines.labs.datasets.random_splits import update_annotations
from pipelines.labs.web_pages.findings import scope
from pipelines.runner.datasets.catalog import list_videos
from pipelines.video.datasets.manifest import EXCLUDED, WITHHELD
from pipelines.video.decoding import VideoReader
from tests.films import copy_packets, write_film
from tests.footage import footage, trial, write, write_copy, write_h264
from tests.unit.labs.datasets.test_scene_groups import STANZA, TABLE, film, recordings
from tests.unit.labs.datasets.test_scene_groups import in_project as in_project
from tests.unit.labs.observations.test_independence import answer_all
from tests.unit.runner.plan.conftest import make_plan as make_plan


def write_table(header, *lines):
    """Write a table, and a file without frames for each of its missing clips."""
    TABLE.parent.mkdir(exist_ok=True)
    TABLE.write_text("\n".join([header, *lines]))
    for line in lines:
        if not (path := Path("clips", line.partition(",")[0])).exists():
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(line)


def listing(**options):
    update_annotations("mine", STANZA | options)
    return list_videos("mine", STANZA | options)


def withheld(**options):
    videos = listing(**options).videos
    return {video.path for video in videos if WITHHELD in video.roles.values()}


def in_roles(clips, is_tested):
    return [
        f"{clip},{clip[0]},{'test' if is_tested(n) else 'train'}" for n, clip in enumerate(clips)
    ]


@pytest.mark.parametrize("column", ["group", "mouse"])
def test_only_the_split_that_tests_an_animal_loses_its_clips(column):
    write_table(
        f"video,label,{column},split1,split2",
        *("1.avi,a,m1,test,train", "2.avi,b,m1,train,train", "3.avi,a,m2,train,train"),
        *("4.avi,b,m2,train,train", "5.avi,a,m3,train,test", "6.avi,,m1,unlabelled,unlabelled"),
    )

    listed = listing()

    roles = [video.roles for video in listed.videos]
    assert roles[1] == {"split1": WITHHELD, "split2": "train"}
    assert sum(WITHHELD in by_split.values() for by_split in roles) == 1
    assert roles[5]["split1"] == EXCLUDED or listed.final_only == {"split1": ["mine/6"]}
    assert (roles[5]["split2"], listed.refusals) == ("unlabelled", {})


def test_the_recording_pattern_names_the_groups_of_a_given_split():
    write_table("video,label,split1", "d1_1.avi,a,test", "d1_2.avi,a,train", "d2_1.avi,a,train")

    assert withheld(recording=r"d\d") == {"d1_2.avi"}


def test_a_copy_takes_its_recording_along_and_is_decoded_once(make_video, monkeypatch):
    for seed, name in enumerate(["original", "sibling", "other"]):
        make_video(Path(f"clips/{name}.avi"), seed=seed)
    monkeypatch.setattr("pipelines.io.file_identity.TIME_RESOLUTION_SECONDS", 0)
    copy_packets(Path("clips/original.avi"), Path("clips/copy.mkv"), 0)
    write_table(
        "video,label,group,split1",
        *("original.avi,a,1,train", "sibling.avi,a,1,train", "other.avi,a,2,train"),
        "copy.mkv,a,3,test",
    )
    assert withheld() == {"original.avi", "sibling.avi"}
    with monkeypatch.context() as patch:
        patch.setattr(withheld_clips, "frames_digest", lambda *_, **__: pytest.fail("decoded"))
        assert len(withheld()) == 2

    make_video(Path("clips/original.avi"), seed=7)
    assert not withheld()


def write_take(name, seed, drift_px=0):
    """Write a square that crosses a fixed camera's view, and drifts downwards."""
    scene = np.random.default_rng(seed).integers(0, 160, (6, 8, 3), np.uint8)
    frames = np.stack([scene.repeat(16, axis=0).repeat(16, axis=1)] * 40)
    for number, frame in enumerate(frames):
        top = 30 + drift_px * number // 40
        frame[top : top + 24, 2 * number : 2 * number + 24] = 255
    Path("clips").mkdir(exist_ok=True)
    return write_film(Path("clips", name), frames, fps=20)


@pytest.mark.parametrize(("side_px", "fps"), [(96, 20), (48, 20), (96, 10)])
def test_a_converted_copy_is_withheld_but_no_repeated_action(side_px, fps, monkeypatch):
    with VideoReader(write_take("original.avi", 0), side_px, fps) as frames:
        write_film(Path("clips/copy.mp4"), [*frames], "libx264", fps)
    write_take("repeated.avi", 0, drift_px=7)
    write_take("elsewhere.avi", 1)
    monkeypatch.setattr("pipelines.io.file_identity.TIME_RESOLUTION_SECONDS", 0)
    write_table(
        "video,label,group,split1",
        *("original.avi,a,1,test", "copy.mp4,a,2,train"),
        *("repeated.avi,a,3,train", "elsewhere.avi,a,4,train", "damaged.avi,a,5,train"),
    )
    assert withheld() == {"copy.mp4"}

    TABLE.write_text(TABLE.read_text().replace("a,1,test", "a,6,test"))
    with monkeypatch.context() as patch:
        patch.setattr(VideoReader, "__init__", lambda *_: pytest.fail("decoded"))
        assert withheld() == {"copy.mp4"}

    write_take("copy.mp4", 2)
    assert not withheld()


@pytest.mark.slow
def test_trials_with_one_stimulus_lose_only_copies_and_a_declaration_is_believed():
    for number in range(6):
        write_h264(Path(f"clips/{number}.mp4"), trial(number, 8, "turn", "screen"))
    write_copy(Path("clips/mirrored.mp4"), Path("clips/0.mp4"), "mirrored")
    copy_packets(Path("clips/1.mp4"), Path("clips/identical.mkv"), 0)
    clips = [*(f"{number}.mp4" for number in range(6)), "mirrored.mp4", "identical.mkv"]
    lines = (f"{clip},a,g{n},{'test' if n < 2 else 'train'}" for n, clip in enumerate(clips))
    write_table("video,label,group,split1", *lines)

    assert withheld() == {"mirrored.mp4", "identical.mkv"}
    assert withheld(recording=INDEPENDENT) == {"identical.mkv"}


@pytest.mark.slow
def test_a_table_without_groups_is_screened_by_its_scenes_and_not_edited():
    scenes = recordings()
    write_table("video,label,split1", *in_roles(scenes, lambda number: number == 0))
    text = TABLE.read_text()

    assert withheld() == {*[*scenes][1:3]}
    assert TABLE.read_text() == text
    assert not withheld(recording=INDEPENDENT)


@pytest.mark.slow
def test_an_emptied_class_is_refused_until_the_splits_are_generated(make_plan):
    write_table("video,label,split1", *in_roles(recordings(), lambda number: number % 3 == 0))
    datasets = make_plan(datasets={"mine": STANZA}).datasets

    with pytest.raises(DatasetError, match="split columns"):
        datasets.check_roles("", "mine.split1", ["train"])

    pd.read_csv(TABLE).drop(columns="split1").to_csv(TABLE, index=False)
    assert not withheld()


def test_classes_that_are_not_selected_withhold_nothing():
    write_table("video,label,group,split1", "1.avi,a,g,train", "2.avi,b,h,test", "3.avi,c,g,test")

    assert (withheld(), withheld(classes=["a", "b"])) == ({"1.avi"}, set())


def test_generated_splits_keep_the_recordings_of_a_subject_together():
    lines = [f"{n}.avi,{'ab'[n % 2]},day{n // 2},m{n // 4}" for n in range(24)]
    write_table("video,label,group,mouse", *lines)
    assert not withheld()

    with TABLE.open("a") as table:
        table.writelines(f"new{n}.avi,a,later{n},m{n}\n" for n in range(4))
    for number in range(4):
        Path(f"clips/new{number}.avi").touch()
    assert not withheld()
    assert all("test" in video.roles.values() for video in listing().videos)


def write_columns(**columns):
    """Write a table of 24 clips of alternating classes. Each column is a function of the number."""
    cells = [[f"{n}.avi", "ab"[n % 2], *(f(n) for f in columns.values())] for n in range(24)]
    write_table(",".join(["video", "label", *columns]), *map(",".join, cells))


def named(prefix, size, offset=0, period=24):
    return lambda number: f"{prefix}{(number + offset) // size % period}"


def answer_if_asked(column):
    if column:
        answer_all(listing, column)


@pytest.mark.parametrize(
    ("columns", "column", "expected"),
    [
        ({"group": named("m", 2), "id": named("", 2, period=3)}, "", []),
        ({"session": named("day", 2), "mouse": named("m", 8)}, "", []),
        ({"group": named("m", 6), "recording": named("r", 3)}, "", [12, 13, 14, 15]),
        ({"mouse": lambda n: f"{'m' if n < 16 else 'M'}{n // 3}"}, "", [15]),
        ({"group": named("m", 2), "session": named("", 2, period=3)}, "group", []),
        ({"group": named("day", 1), "animal": named("species", 1, period=2)}, "", []),
        ({"group": named("day", 1), "animal": named("species", 2, period=2)}, "group", []),
        ({"group": lambda n: f"m{n // 3}" * (n < 16), "mouse_tag": named("m", 3)}, "", [15]),
        ({"group": named("day", 4), "mouse": named("m", 4, offset=2)}, "", [14, 15]),
        ({"source_video": named("day", 4), "subject": named("c", 2, period=2)}, "source_video", []),
        ({"source_video": named("day", 6), "mouse": named("m", 2)}, "", [12, 13, 14, 15]),
        ({"subject": named("m", 4), "animal": named("kind", 12)}, "subject", []),
        ({"animal": lambda n: ("Fox", "Bear", "Max")[n // 9]}, "", range(9, 16)),
    ],
)
def test_the_columns_that_count_in_a_given_split(columns, column, expected):
    write_columns(**columns, split1=lambda number: "train" if number < 16 else "test")
    answer_if_asked(column)

    assert withheld() == {f"{number}.avi" for number in expected}


@pytest.mark.parametrize(
    ("columns", "column", "group_size"),
    [
        ({"group": named("day", 2), "mouse": named("m", 4)}, "", 4),
        ({"source_video": named("day", 4), "mouse": named("m", 2)}, "", 4),
        ({"animal": named("species", 12)}, "scene", 1),
        ({"animal": named("species", 1, period=2)}, "scene", 1),
        ({"group": named("day", 1), "animal": named("species", 2, period=2)}, "group", 1),
        ({"group": named("day", 2), "animal": named("species", 1, period=5)}, "group", 2),
        ({"recording": named("take", 2, period=2), "mouse": named("m", 4)}, "mouse", 4),
        ({"recording": named("day", 4), "subject": named("cage", 2, period=2)}, "recording", 4),
        ({"recording": named("day", 2), "mouse": named("m", 3)}, "all", 6),
        ({"dog": lambda n: ("Fox", "Bear", "Max")[n // 8]}, "dog", 8),
    ],
)
def test_generated_splits_test_every_clip_with_its_group(columns, column, group_size):
    write_columns(**columns)
    answer_if_asked(column)

    roles = {int(Path(video.path).stem): video.roles for video in listing().videos}

    folds = [[s for s, role in roles[n].items() if role == "test"] for n in range(24)]
    assert all(fold and fold == folds[n - n % group_size] for n, fold in enumerate(folds))
    assert len({*map(tuple, folds)}) == min(5, 24 // group_size)


@pytest.mark.parametrize(
    ("answer", "columns"), [("scene", {}), ("group", {"group": named("g", 2)})]
)
def test_an_earlier_answer_does_not_hide_a_new_column_of_animals(answer, columns):
    write_columns(mouse=named("m", 3), split1=lambda n: "train" if n < 16 else "test", **columns)
    Path("clips/study.yaml").write_text(f"independent: {answer}")

    assert withheld() == {"15.avi"}


@pytest.mark.parametrize(
    ("answer", "columns"),
    [("scene", {}), ("group", {"group": named("g", 2)}), ("session", {"session": named("s", 2)})],
)
def test_an_earlier_answer_does_not_hide_three_animals(answer, columns):
    write_columns(mouse=named("m", 8), **columns)
    Path("clips/study.yaml").write_text(f"independent: {answer}")
    answer_if_asked("mouse")

    roles = {int(Path(video.path).stem): video.roles for video in listing().videos}

    assert all(roles[number] == roles[number - number % 8] for number in range(24))


@pytest.mark.slow
@pytest.mark.parametrize(("unnamed", "expected"), [(0, [1, 2]), (1, [1])])
def test_a_clip_without_a_group_is_compared_with_named_ones(unnamed, expected):
    clips = [*recordings()]
    lines = in_roles(clips, lambda number: number == 0)
    groups = ["" if number == unnamed else f"g{number}" for number in range(len(lines))]
    write_table("video,label,split1,group", *map(",".join, zip(lines, groups, strict=True)))

    assert withheld() == {clips[number] for number in expected}


@pytest.mark.parametrize(
    ("scene", "is_camera"),
    [([0, 1, 2, 16], True), ([0, 1, 16], False), ([0, 2, 4, 6, 16], False)],
)
def test_a_large_scene_of_several_classes_is_a_fixed_camera(scene, is_camera):
    write_columns(
        group=lambda number: f"inferred_scene_{99 if number in scene else number + 1}",
        split1=lambda number: "train" if number < 16 else "test",
    )

    assert withheld() == (set() if is_camera else {f"{number}.avi" for number in scene[:-1]})


@pytest.mark.parametrize("has_unnamed", [False, True])
@pytest.mark.parametrize(("scene", "is_shared"), [([0, 1, 2, 16], True), ([0, 1, 2, 3], False)])
def test_terminal_and_report_agree_on_a_shared_scene(scene, is_shared, has_unnamed):
    groups = dict.fromkeys(scene, "inferred_scene_99") | ({9: ""} if has_unnamed else {})
    write_columns(
        group=lambda number: groups.get(number, f"inferred_scene_{number + 1}"),
        split1=lambda number: "train" if number < 16 else "test",
    )

    listed = listing()

    assert bool(listed.on_leaks) == bool(scope(listed.videos, ["split1"]).advice) == is_shared


@pytest.mark.parametrize(("label", "expected"), [("a", {"0.avi"}), ("b", set())])
def test_a_scene_leaks_only_if_it_can_reveal_a_label(label, expected):
    others = [f"{n}.avi,{'ab'[n % 2]},inferred_scene_{n},train" for n in range(2, 20)]
    shared = f"0.avi,{label},inferred_scene_1,train", "1.avi,a,inferred_scene_1,test"
    write_table("video,label,group,split1", *shared, *others)

    assert withheld() == expected


@pytest.mark.slow
def test_one_fixed_camera_keeps_its_training_clips():
    clips = [film("ab"[take % 2], 0, take, pan_px=0) for take in range(12)]
    write_table("video,label,split1", *in_roles(clips, lambda number: number < 4))

    assert not withheld()


def test_independent_clips_may_have_one_name_but_not_one_content(make_video):
    for seed, name in enumerate(["train/a/1", "train/a/2", "train/b/1", "test/a/1"]):
        make_video(Path(f"clips/{name}.avi"), seed=seed)
    shutil.copy("clips/train/a/2.avi", "clips/test/a/3.avi")

    assert withheld(recording=INDEPENDENT) == {"train/a/2.avi"}


def test_the_groups_of_ucf101_count_in_a_split_that_was_stored_with_inferred_ones():
    names = ["v_A_g01_c01.avi", "v_A_g01_c02.avi", "v_A_g02_c01.avi"]
    lines = (
        f"{name},a,inferred_scene_{n + 1},{'train' if n else 'test'}"
        for n, name in enumerate(names)
    )
    write_table("video,label,group,split1", *lines)

    assert withheld() == {names[1]}


@pytest.mark.slow
def test_a_compilation_with_a_test_clip_is_withheld_but_not_its_other_clip():
    first, second = footage(0, 2), footage(1, 2, scene=1)
    for name, frames in {"first": first, "second": second, "both": first + second}.items():
        write(Path(f"clips/{name}.avi"), frames)
    lines = "first.avi,a,1,test", "second.avi,a,2,train", "both.avi,a,3,train"
    write_table("video,label,group,split1", *lines)

    assert withheld() == {"both.avi"}

"""Copies of the public datasets as people have them: resized, renamed, and side by side."""

import re
from contextlib import nullcontext
from pathlib import Path

import pytest
import yaml
from hypothesis import given, settings
from hypothesis import strategies as st

from pipelines.io.errors import ConfigError, DatasetError
from pipelines.runner.datasets.catalog import list_videos, listing_digest
from pipelines.runner.plan import data
from pipelines.runner.plan.flow import clip_stores
from pipelines.video.datasets.spellings import match_classes
from tests.unit.runner.datasets.test_layouts import (
    HAIR,
    JUMP1,
    JUMP2,
    KINETICS,
    ava,
    hmdb51,
    ssv2,
    ucf101,
)
from tests.unit.runner.plan.conftest import make_plan as make_plan

BOXING = "punching person (boxing)"
A, B = "aaaaaaaaaaa_000000_000010", "bbbbbbbbbbb_000005_000015"
TRAIN, VAL = f"{KINETICS}{BOXING},{A[:11]},0,10,train\n", f"{KINETICS}{BOXING},{B[:11]},5,15,val\n"
TABLES = {"annotations/train.csv": TRAIN, "annotations/val.csv": VAL}


def write(root, texts, videos):
    """Write videos that all differ. A name that ends in / is a folder of frames."""
    files = dict(texts)
    for video in videos:
        frames = [f"{video}img_{number:05d}.jpg" for number in range(1, 9)]
        files |= dict.fromkeys(frames if video.endswith("/") else [video], video)
    for name, text in files.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text, "utf-8")


def listing(adapter, root, **options):
    return list_videos("x", {"adapter": adapter, "root": str(root), **options})


def jumps(pattern):
    return [pattern.format(JUMP1), pattern.format(JUMP2)]


def parts(pattern):
    return [pattern.format(part="train", clip=A), pattern.format(part="val", clip=B)]


def moved(texts, folder):
    return {f"{folder}{name.rpartition('/')[2]}": text for name, text in texts.items()}


# Adapter, annotations, the files to use, and other files.
COPIES = {
    "flow beside frames": (
        "ucf101", ucf101(), jumps("rgb/{}/"), [*jumps("flow/u/{}/"), *jumps("flow/v/{}/")]),
    "flow in class folders": (
        "ucf101", ucf101(), jumps("jpegs_256/{}/"), jumps("tvl1_flow/JumpRope/{}/")),
    "frames and a stray video": ("ucf101", ucf101(), jumps("rawframes/{}/"), ["demo.mp4"]),
    "videos and their frames": ("ucf101", ucf101(), jumps("videos/{}.mp4"), jumps("frames/{}/")),
    "the listed container": ("ucf101", ucf101(), jumps("b/{}.avi"), jumps("a/{}.mp4")),
    "a size in the name": ("ucf101", ucf101(), jumps("{}_256.MP4"), []),
    "lists in their archive's folder": (
        "ucf101", moved(ucf101(), "Splits/ucfTrainTestlist/"), jumps("{}.avi"), []),
    "lists saved on Windows": (
        "ucf101", {name: "\ufeff" + text.replace("/", "\\") for name, text in ucf101().items()},
        jumps("{}.avi"), []),
    "HMDB51 converted": ("hmdb51", hmdb51(), [f"Brush Hair/{HAIR}.mp4"], []),
    "HMDB51 converted carelessly": (
        "hmdb51", moved(hmdb51(), "test_train_splits/"), [f"{HAIR}.avi.mp4"], []),
    "Something-Something converted": (
        "ssv2", ssv2([("12", "hold")], folder="lists/"), ["videos/12.mp4"], ["rawframes/12/"]),
    "Kinetics resized": ("kinetics", {}, parts("{part}_256/yoga/{clip}.mp4"), []),
    "Kinetics from the torrent": (
        "kinetics", {}, parts("raw-part/compress/{part}_256/training dog/{clip}.mp4.mkv"),
        ["test/training dog/c.mp4"]),
    "Kinetics unpacked twice": ("kinetics", {}, parts("{part}/{part}/yoga/{clip}.mp4"), []),
    "Kinetics and mmaction2's resized copy": (
        "kinetics", {}, parts("videos_{part}/yoga/{clip}.mp4"),
        [*parts("videos_{part}_256p_dense_cache/yoga/{clip}.mp4"),
         *parts("rawframes_{part}/yoga/{clip}/"), *parts("videos_{part}/yoga/{clip}/")]),
    "Kinetics with two spellings": (
        "kinetics", {}, [f"train/{BOXING}/{A}.mp4", f"valid/punching_person_boxing/{B}.mp4"], []),
    "mmaction2's frames": (
        "kinetics",
        {"kinetics400_train_list_rawframes.txt": f"{A} 8 7",
         "kinetics400_val_list_rawframes.txt": f"{B} 8 7"},
        parts("rawframes_{part}/{clip}/"), []),
    "PySlowFast's lists": (
        "kinetics", {"train.csv": f"/old disk/{A}.mp4 7", "annotations/val.csv": f"{B}.mp4,7"},
        parts("videos/{clip}.mp4"), []),
    "lists beside tables": (
        "kinetics", TABLES | {"annotations/train.txt": f"{A}.mp4 0", "val.csv": f"{B}.mp4 0"},
        parts("{part}/{clip}.mp4"), []),
    "lists under the tables' names": (
        "kinetics", dict.fromkeys(TABLES, f"{A}.mp4 0"), parts("{part}/yoga/{clip}.mp4"), []),
    "DeepMind's archive": (
        "kinetics", {"kinetics400/train.csv": TRAIN, "kinetics400/validate.csv": VAL},
        parts("{part}/{clip}.mp4"), []),
    "the crawler's tables": (
        "kinetics", {"kinetics-400_train.csv": TRAIN, "kinetics-400_val.csv": VAL},
        [f"all/{A}.mp4.webm", f"all/{B[:11]}_5_15.mp4"], []),
}  # fmt: skip


@pytest.mark.parametrize("case", COPIES)
def test_the_right_files_are_used(tmp_path, case):
    adapter, texts, used, others = COPIES[case]
    write(tmp_path, texts, [*used, *others])

    result = listing(adapter, tmp_path)

    assert sorted(video.path for video in result.videos) == sorted(p.rstrip("/") for p in used)
    assert len({video.label for video in result.videos}) == 1
    assert not [problem for problem in result.problems if problem.is_harmful]
    if adapter == "kinetics":
        assert [video.roles["split1"] for video in result.videos] == ["train", "test"]


@pytest.mark.slow
@settings(max_examples=25)
@given(
    folder=st.from_regex(r"([a-z0-9 ,()]{1,9}/){0,3}", fullmatch=True),
    extension=st.sampled_from(["", ".mp4", ".mp4.mkv"]),
    separator=st.sampled_from([" ", "\t", ",", ", "]),
    numbers=st.lists(st.integers(0, 700), min_size=1, max_size=2),
)
def test_any_line_of_a_list_gives_the_class(
    tmp_path_factory, folder, extension, separator, numbers
):
    line = separator.join([f"{folder}{A}{extension}", *map(str, numbers)])
    write(root := tmp_path_factory.mktemp("copy"), {"train.txt": line}, [f"train/{A}.avi"])

    assert [video.label for video in listing("kinetics", root).videos] == [str(numbers[-1])]


def test_flow_never_replaces_missing_frames(tmp_path):
    write(tmp_path, ucf101(), [f"rgb/{JUMP1}/", f"optical_flow/{JUMP2}/"])

    assert [video.path for video in listing("ucf101", tmp_path).videos] == [f"rgb/{JUMP1}"]


@pytest.mark.parametrize(
    ("adapter", "texts", "first", "second"),
    [
        ("ucf101", ucf101(), jumps("UCF-101/{}.avi"), jumps("UCF-101_256/{}.avi")),
        ("ucf101", ucf101(), jumps("jpegs/{}/"), jumps("u/{}/")),
        ("ucf101", ucf101(), jumps("small/{}.avi"), jumps("{}.avi")),
        ("hmdb51", hmdb51(), [f"org/brush_hair/{HAIR}.avi"], [f"sta/brush_hair/{HAIR}.avi"]),
        ("ssv2", ssv2([("12", "hold")]), ["12.mp4"], ["12.webm"]),
        ("ava", ava("", "x,1000,0,0,1,1,12,5"), ["videos/x.mkv"], ["videos_15min/x.mkv"]),
        ("kinetics", TABLES, parts("{part}_256/{clip}.mp4"), parts("{part}_320/{clip}.mp4")),
        ("kinetics", {}, parts("{part}_256/a b/{clip}.mp4"), parts("{part}_320/a_b/{clip}.mkv")),
    ],
)
def test_two_copies_are_named_and_the_advice_chooses_one(tmp_path, adapter, texts, first, second):
    write(tmp_path, texts, [*first, *second])

    with pytest.raises(DatasetError) as refusal:
        listing(adapter, tmp_path)

    message = str(refusal.value)
    for files, advice in zip((first, second), re.findall("`(prefer.*?)`", message), strict=True):
        paths = [path.rstrip("/") for path in files]
        assert any(path in message for path in paths)
        videos = listing(adapter, tmp_path, **yaml.safe_load(advice)).videos
        assert [video.path for video in videos] == paths


def test_links_to_one_file_are_not_two_copies(tmp_path):
    write(tmp_path, ucf101(), jumps("a/{}.avi"))
    (tmp_path / "b").mkdir()
    (tmp_path / f"b/{JUMP1}.avi").hardlink_to(tmp_path / f"a/{JUMP1}.avi")

    assert len(listing("ucf101", tmp_path).videos) == 2


def test_the_official_folder_is_used_with_a_remark_until_another_is_preferred(tmp_path):
    write(tmp_path, {}, [*parts("{part}/a/{clip}.mp4"), *parts("{part}_256/a/{clip}.mp4")])

    official = listing("kinetics", tmp_path)

    assert [video.path for video in official.videos] == parts("{part}/a/{clip}.mp4")
    assert f"train_256/a/{A}.mp4" in official.remark
    named = listing("kinetics", tmp_path, prefer=["train", "val"])
    assert listing_digest(named) == listing_digest(official)
    assert "train_256" not in named.remark
    resized = listing("kinetics", tmp_path, prefer=["*_256"])
    assert [video.path for video in resized.videos] == parts("{part}_256/a/{clip}.mp4")


def test_choosing_the_copy_that_was_used_repeats_no_job(make_plan, tmp_path):
    write(tmp_path / "data/ucf101", ucf101(), jumps("videos/{}.avi"))

    plans = make_plan(), make_plan(datasets={"ucf101": {"prefer": ["videos"]}})

    assert len({data.build_manifest(plan, "ucf101").digest() for plan in plans}) == 1


@pytest.mark.parametrize(
    ("adapter", "texts", "videos", "named"),
    [
        ("kinetics", {"train.txt": f"{A} 1", "train.csv": f"{A} 2"}, [f"train/{A}.mp4"],
         ["train.txt", "train.csv"]),
        ("kinetics", {"a/train.csv": TRAIN, "b/train.csv": VAL}, [f"{A}.mp4"],
         ["a.train.csv", "b.train.csv"]),
        ("kinetics", {"annotations/val.csv": VAL}, [f"{B}.mp4"], ["train.csv"]),
        ("kinetics", {}, [f"clips/{A}.mp4"], ["clips"]),
        ("ucf101", moved(ucf101(), "a/") | moved(ucf101(classInd="1 Punch"), "b/"), ["x.avi"],
         ["a.classInd", "b.classInd"]),
    ],
)  # fmt: skip
def test_unclear_annotations_are_refused(tmp_path, adapter, texts, videos, named):
    write(tmp_path, texts, videos)

    with pytest.raises(DatasetError) as refusal:
        listing(adapter, tmp_path)

    assert all(map(refusal.match, named))


@pytest.mark.slow
@pytest.mark.parametrize("replacement", ["", "_"])
def test_hmdb51_without_special_characters(shared_data, tmp_path, replacement):
    lists = shared_data / "hmdb51" / "testTrainMulti_7030_splits"
    (tmp_path / lists.name).symlink_to(lists)
    files = {
        f"x/{label}/{stem}": f"{label}/{re.sub(r'[^-_a-zA-Z0-9]', replacement, stem)}.mp4"
        for path in lists.glob("*_test_split1.txt")
        for label in [path.stem.removesuffix("_test_split1")]
        for stem in re.findall(r"(.+)\.avi", path.read_text())
    }
    write(tmp_path, {}, files.values())

    result = listing("hmdb51", tmp_path, unused_videos="train")

    assert all(video.path == files[video.video_id] for video in result.videos)
    # Without its "!", one name becomes that of another video.
    assert len(result.videos) == len({*files.values()}) >= len(files) - 1


@pytest.mark.slow
@pytest.mark.parametrize(
    "folder", ["punching_person_(boxing)", "punching_person_boxing", "Punching_person_-boxing-"]
)
def test_a_view_finds_its_classes_in_any_spelling(make_plan, tmp_path, folder):
    write(tmp_path / "data/kinetics400", {}, [f"train/{folder}/{A}.mp4", f"train/yoga/{B}.mp4"])
    plan = make_plan(views={"rest": {"dataset": "kinetics400", "exclude_classes": [BOXING]}})

    [part] = data.select_source(plan, "rest.split1").settings["parts"]

    assert part["exclude_classes"] == [folder]


def test_a_view_of_numbered_classes_is_refused_while_planning(make_plan, tmp_path):
    lists = {"kinetics400_train_list_videos.txt": f"{A}.mp4 7"}
    write(tmp_path / "data/kinetics400", lists, [f"videos_train/{A}.mp4"])

    with pytest.raises(ConfigError, match=r"views\.kinetics400_without_ucf101.*train\.csv"):
        data.select_source(make_plan(), "kinetics400_without_ucf101.split1")


def test_a_name_that_fits_two_classes_is_refused():
    assert match_classes(["C+", "c-"], ["C+", "C-"], "key") == ["C+", "C-"]
    with pytest.raises(ConfigError, match=r"'a-b' or 'a\+b'|'a\+b' or 'a-b'"):
        match_classes(["AB"], ["a+b", "a-b"], "key")


def test_the_validation_videos_are_found_in_the_copy_of_kinetics(make_plan, tmp_path):
    write(tmp_path / "disk", {}, parts("compress/{part}_256/yoga/{clip}.mp4"))

    plan = make_plan(datasets={"kinetics400": {"root": "disk"}})

    assert [video.path for video in plan.datasets.videos("kinetics400_val").videos] == [
        f"yoga/{B}.mp4"
    ]


LISTS = {"train.csv": f"yoga/{A}.mp4 7", "val.csv": f"yoga/{B}.mp4 7"}
# Dataset, adapter, annotations, and videos without their extension.
LAYOUTS = {
    "UCF101": ("ucf101", "ucf101", ucf101(), jumps("x/JumpRope/{}")),
    "HMDB51": ("hmdb51", "hmdb51", hmdb51(), [f"x/brush_hair/{HAIR}"]),
    "SSv2": ("ssv2", "ssv2", ssv2([("12", "hold")], [("13", "move")]), ["x/12", "x/13"]),
    "AVA": ("ava", "ava", ava("a,902,0,0,1,1,12,5", "b,902,0,0,1,1,12,5"), ["x/a", "x/b"]),
    "Kinetics' tables": ("kinetics400", "kinetics", TABLES, parts("{part}/{clip}")),
    "lists": ("kinetics400", "kinetics", LISTS, parts("videos_{part}/{clip}")),
    "lists and one folder": ("kinetics400", "kinetics", LISTS, parts("x/{clip}")),
    "lists and classes": ("kinetics400", "kinetics", LISTS, parts("x/y/{part}/yoga/{clip}")),
}


@pytest.mark.parametrize("ending", [".mp4", "/"])
@pytest.mark.parametrize("case", LAYOUTS)
def test_every_layout_reports_a_missing_video(tmp_path, case, ending):
    _, adapter, texts, videos = LAYOUTS[case]
    write(tmp_path, texts, [video + ending for video in videos[1:] or ["other"]])

    result = listing(adapter, tmp_path)

    assert [problem.kind for problem in result.problems if problem.is_harmful] == ["missing"]


@pytest.mark.slow
@pytest.mark.parametrize("ending", [".mp4", "/"])
@pytest.mark.parametrize("case", LAYOUTS)
def test_every_layout_has_its_frame_rate_or_asks_for_it(make_plan, case, ending):
    dataset, _, texts, videos = LAYOUTS[case]
    write(Path("data", dataset), texts, [video + ending for video in videos])

    def advised_files():
        try:
            make_plan().datasets.check_frame_rate(dataset, None, "at_30_fps")
        except DatasetError as error:
            return re.findall(r"\S+fps\.txt", str(error))
        return []

    files = advised_files()
    for file in files:
        Path(file).write_text("30")

    assert bool(files) == (ending == "/" and dataset != "ucf101")
    assert advised_files() == []


@pytest.mark.parametrize(
    ("dataset", "preset", "is_refused"),
    [
        ("hmdb51", "paper", False),
        ("hmdb51", "cpu", False),  # Every second frame, of 25 or of 30 fps.
        ("hmdb51", "laptop", True),
        ("hmdb51", "modist", True),
        ("ssv2", "modist_ssv2", False),
        ("ssv2", "cpu", True),
    ],
)
def test_frames_need_a_rate_only_if_it_changes_the_clips(make_plan, dataset, preset, is_refused):
    _, _, texts, videos = next(layout for layout in LAYOUTS.values() if layout[0] == dataset)
    write(Path("data", dataset), texts, [f"{video}/" for video in videos])

    with pytest.raises(DatasetError, match=r"fps\.txt") if is_refused else nullcontext():
        clip_stores(make_plan(), preset, dataset, ["rgb"], "evaluation.clips")


@pytest.mark.parametrize(
    ("lists", "options"),
    [
        ({"train.txt": "another_copy.mp4 1"}, {}),
        ({"train.txt": f"{A}.mp4 1", "train.csv": f"{A[:11]}.mp4 2"}, {}),
        ({"train.txt": f"yoga/{A}.mp4 1\nzumba/{B}.mp4 2"}, {"classes": 1}),
        ({"train.txt": f"yoga/{A}.mp4 1\narchery/{B}.mp4 2"}, {"classes": 1}),
    ],
)
def test_lists_beside_class_folders_miss_no_video_that_is_not_wanted(tmp_path, lists, options):
    write(tmp_path, lists, [f"train/yoga/{A}.mp4"])

    result = listing("kinetics", tmp_path, **options)

    assert (len(result.videos), result.problems) == (1, [])

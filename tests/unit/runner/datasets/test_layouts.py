"""Official layouts in small: what adapters make of annotations and files."""

import json
from collections import Counter

import pytest

from pipelines.io.errors import DatasetError
from pipelines.runner.datasets.catalog import list_boxes, list_videos

TRAIN, TEST = {"split1": "train"}, {"split1": "test"}
JUMP1, JUMP2 = "v_JumpRope_g01_c01", "v_JumpRope_g08_c02"
HAIR = "April_09_brush_hair_u_nm_np1_ba_goo_0"
DRUMS = "0347ZoDXyP0_000095_000105"
KINETICS = "label,youtube_id,time_start,time_end,split\n"


def write(root, texts, files=()):
    for name, text in (texts | dict.fromkeys(files, "")).items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text)


def listed(adapter, root, **options):
    """(id, path, label, group, roles) of each video, and the kind of each problem by id."""
    listing = list_videos("x", {"adapter": adapter, "root": str(root), **options})
    videos = [(v.video_id[2:], v.path, v.label, v.group, v.roles) for v in listing.videos]
    return videos, {problem.video_id[2:]: problem.kind for problem in listing.problems}


def ucf101(**changes):
    """JUMP1 is test in split 1, JUMP2 is train; the other splits swap them."""
    texts = {"classInd": "1 JumpRope\r\n2 Punch\r\n"}
    for number, (train, test) in enumerate([(JUMP2, JUMP1), (JUMP1, JUMP2), (JUMP1, JUMP2)], 1):
        texts[f"trainlist0{number}"] = f"JumpRope/{train}.avi 1\r\n"
        texts[f"testlist0{number}"] = f"JumpRope/{test}.avi\r\n"
    return {f"ucfTrainTestlist/{name}.txt": text for name, text in (texts | changes).items()}


def hmdb51():
    """HAIR is train in split 1, test in 2, unused in 3."""
    folder = "testTrainMulti_7030_splits"
    texts = {f"{folder}/clap_test_split{split}.txt": "" for split in (1, 2, 3)}
    for split, code in ((1, 1), (2, 2), (3, 0)):
        texts[f"{folder}/brush_hair_test_split{split}.txt"] = f"{HAIR}.avi {code} \nx.avi 0 \n"
    return texts


def ssv2(train, validation=(), folder="labels/"):
    """Templates without brackets in the labels, with them elsewhere."""
    labels = {"Holding something next to something": "0", "Moving something up": "1"}
    templates = {"hold": "Holding [something] next to [something]", "move": "Moving [something] up"}
    parts = {"train": train, "validation": validation}
    texts = {f"{folder}labels.json": json.dumps(labels)}
    for name, records in parts.items():
        entries = [{"id": key, "template": templates[kind]} for key, kind in records]
        texts[f"{folder}{name}.json"] = json.dumps(entries)
    return texts


def ava(train, val="1j20qq1JyX4,1000,0.0,0.0,1.0,1.0,12,5\n", excluded=""):
    return {
        "annotations/ava_train_v2.2.csv": train,
        "annotations/ava_val_v2.2.csv": val,
        "annotations/ava_train_excluded_timestamps_v2.2.csv": excluded,
        "annotations/ava_val_excluded_timestamps_v2.2.csv": "",
        "annotations/ava_action_list_v2.2_for_activitynet_2019.pbtxt": "".join(
            f'item {{\n  name: "{name}"\n  id: {number}\n}}\n'
            for name, number in (("stand", 12), ("watch (a person)", 80))
        ),
    }


def both_jumps(folder):
    roles = {"split1": "test", "split2": "train", "split3": "train"}
    other = {"split1": "train", "split2": "test", "split3": "test"}
    return [
        (f"JumpRope/{JUMP1}", f"{folder}{JUMP1}.avi", "JumpRope", "g01", roles),
        (f"JumpRope/{JUMP2}", f"{folder}{JUMP2}.avi", "JumpRope", "g08", other),
    ]


CASES = {
    **{
        f"UCF101 in {folder}": (
            "ucf101", ucf101(), [f"{folder}{JUMP1}.avi", f"{folder}{JUMP2}.avi"],
            both_jumps(folder), {},
        )
        for folder in ("UCF-101/JumpRope/", "JumpRope/", "videos/", "")
    },
    "UCF101, absent and unlisted": (
        "ucf101", ucf101(), [f"videos/{JUMP1}.avi", "videos/v_Punch_g01_c01.avi"],
        both_jumps("videos/")[:1],
        {f"JumpRope/{JUMP2}": "missing", "videos/v_Punch_g01_c01": "unlisted"},
    ),
    "UCF101, another class's folder": (
        "ucf101", ucf101(), [f"Punch/{JUMP1}.avi", f"JumpRope/{JUMP2}.avi"],
        both_jumps("JumpRope/")[1:], {f"JumpRope/{JUMP1}": "mislabelled"},
    ),
    "UCF101, another class's number": (
        "ucf101", ucf101(trainlist01=f"JumpRope/{JUMP2}.avi 2\n"), [f"{JUMP1}.avi", f"{JUMP2}.avi"],
        both_jumps("")[:1], {f"JumpRope/{JUMP2}": "mislabelled"},
    ),
    "UCF101, trained and tested on": (
        "ucf101", ucf101(trainlist01=f"JumpRope/{JUMP1}.avi 1\nJumpRope/{JUMP2}.avi 1\n"),
        [f"{JUMP1}.avi", f"{JUMP2}.avi"],
        both_jumps("")[1:], {f"JumpRope/{JUMP1}": "mislabelled"},
    ),
    "HMDB51": (
        "hmdb51", hmdb51(), [f"brush_hair/{HAIR}.avi", "brush_hair/x.avi"],
        [(f"brush_hair/{HAIR}", f"brush_hair/{HAIR}.avi", "brush_hair", "April_09",
          {"split1": "train", "split2": "test"})],
        {"brush_hair/x": "unlisted"},
    ),
    "Kinetics in folders": (
        "kinetics", {},
        [f"train/air drumming/{DRUMS}.mp4", "val/air drumming/x.mp4", "train/y.mp4", "test/z.mp4"],
        [(f"train/air drumming/{DRUMS}", f"train/air drumming/{DRUMS}.mp4", "air drumming",
          "0347ZoDXyP0", TRAIN),
         ("val/air drumming/x", "val/air drumming/x.mp4", "air drumming", None, TEST)],
        {"train/y": "mislabelled", "test/z": "unlisted"},
    ),
    "Kinetics with tables": (
        "kinetics",
        {"annotations/train.csv": f'{KINETICS}"air drumming",0347ZoDXyP0,95,105,train\n',
         "annotations/val.csv": f"{KINETICS}jump,3E7Jib8Yq5M,118,128,val\njump,a,1,2,val\n"},
        [f"train/air_drumming/{DRUMS}.mp4", "val/3E7Jib8Yq5M.webm"],
        [(DRUMS, f"train/air_drumming/{DRUMS}.mp4", "air drumming", "0347ZoDXyP0", TRAIN),
         ("3E7Jib8Yq5M", "val/3E7Jib8Yq5M.webm", "jump", "3E7Jib8Yq5M", TEST)],
        {"a_000001_000002": "missing"},
    ),
    "Kinetics-400 with replacements for corrupted files": (
        "kinetics",
        {"annotations/train.csv": f"{KINETICS}jump,0347ZoDXyP0,95,105,train\n",
         "annotations/val.csv": f"{KINETICS}jump,3E7Jib8Yq5M,118,128,val\n"},
        [f"train/{DRUMS}.mp4", f"replacement/replacement_for_corrupted_k400/{DRUMS}.mp4",
         "val/3E7Jib8Yq5M_000118_000128.mp4"],
        [(DRUMS, f"replacement/replacement_for_corrupted_k400/{DRUMS}.mp4", "jump",
          "0347ZoDXyP0", TRAIN),
         ("3E7Jib8Yq5M_000118_000128", "val/3E7Jib8Yq5M_000118_000128.mp4", "jump",
          "3E7Jib8Yq5M", TEST)],
        {f"train/{DRUMS}": "unlisted"},
    ),
    "Kinetics-600": (
        "kinetics",
        {"annotations/train.csv": KINETICS,  # CVDF's, which is incomplete
         "annotations/train.txt": "label,youtube_id,time_start,time_end,split,is_cc\n"
                                  "abseiling,0347ZoDXyP0,95,105,train,0\n",
         "annotations/val.txt": f"{KINETICS}zumba,3E7Jib8Yq5M,118.0,128.0,val\n"},
        [f"train/abseiling/{DRUMS}.mp4", "val/3E7Jib8Yq5M_000118_000128.mp4"],
        [(DRUMS, f"train/abseiling/{DRUMS}.mp4", "abseiling", "0347ZoDXyP0", TRAIN),
         ("3E7Jib8Yq5M_000118_000128", "val/3E7Jib8Yq5M_000118_000128.mp4", "zumba",
          "3E7Jib8Yq5M", TEST)],
        {},
    ),
    **{
        f"Something-Something in {folder}": (
            "ssv2", ssv2([("78687", "hold"), ("3", "hold")], [("74225", "move")], folder),
            ["v/78687.webm", "v/74225.webm", "v/4.webm"],
            [("74225", "v/74225.webm", "Moving something up", None, TEST),
             ("78687", "v/78687.webm", "Holding something next to something", None, TRAIN)],
            {"3": "missing", "v/4": "unlisted"},
        )
        for folder in ("labels/", "", "annotations/something-something-v2-")
    },
    "ImageNet": (
        "images", {},
        ["ILSVRC/train/n01440764/n01440764_9.JPEG", "ILSVRC/train/n01440764/n01440764_9.png",
         "ILSVRC/val/ILSVRC2012_val_1.JPEG"],
        [("ILSVRC/train/n01440764/n01440764_9", "ILSVRC/train/n01440764/n01440764_9.JPEG",
          "n01440764", None, {"all": "train"})],
        {"ILSVRC/train/n01440764/n01440764_9": "duplicate",
         "ILSVRC/val/ILSVRC2012_val_1": "unlisted"},
    ),
    "images in folders": (
        "images", {}, ["cat/a.JPEG", "dog/deep/b.png", "cat/notes.txt", "x.jpg"],
        [("cat/a", "cat/a.JPEG", "cat", None, {"all": "train"}),
         ("dog/deep/b", "dog/deep/b.png", "dog", None, {"all": "train"})],
        {"x": "mislabelled"},
    ),
    "a folder": (
        "folder", {}, ["x.mp4", "x.avi", "deep/er/y.avi", "notes.txt"],
        [("deep/er/y", "deep/er/y.avi", None, None, {"all": "unlabelled"}),
         ("x", "x.avi", None, None, {"all": "unlabelled"})],
        {"x": "duplicate"},
    ),
    "AVA": (
        "ava", ava("-5KQ66BBWC4,0902,0.077,0.151,0.283,0.811,80,1\n"),
        ["trainval/-5KQ66BBWC4.mkv", "another.mp4"],
        [("-5KQ66BBWC4", "trainval/-5KQ66BBWC4.mkv", None, None, TRAIN)],
        {"1j20qq1JyX4": "missing", "another": "unlisted"},
    ),
}  # fmt: skip


@pytest.mark.parametrize("case", CASES)
def test_videos_and_problems_of_every_layout(tmp_path, case):
    adapter, texts, files, videos, problems = CASES[case]
    write(tmp_path, texts, files)

    assert listed(adapter, tmp_path) == (videos, problems)


@pytest.mark.parametrize(
    ("adapter", "texts"),
    [
        ("ucf101", ucf101(trainlist02="no class.avi 1\n")),
        ("ucf101", ucf101(classInd="JumpRope\n")),
        ("hmdb51", hmdb51() | {"testTrainMulti_7030_splits/clap_test_split2.txt": "x.avi 3\n"}),
        ("kinetics", dict.fromkeys(("annotations/train.csv", "annotations/val.csv"),
                                   f"{KINETICS}jump,a,soon,105,train\n")),
        ("ssv2", ssv2([]) | {"labels/train.json": '[{"id": "1", "template": "Juggling"}]'}),
        ("ssv2", ssv2([]) | {"labels/train.json": "{"}),
        ("ssv2", ssv2([]) | {"labels/labels.json": "[]"}),
    ],
)  # fmt: skip
def test_malformed_annotations_are_refused(tmp_path, adapter, texts):
    write(tmp_path, texts, ["x.avi", "x.webm"])

    with pytest.raises(DatasetError):
        listed(adapter, tmp_path)


@pytest.mark.parametrize("role", ["train", "unlabelled"])
def test_videos_that_no_split_of_hmdb51_uses_can_have_a_role(tmp_path, role):
    write(tmp_path, hmdb51(), [f"brush_hair/{HAIR}.avi"])

    [(*_, roles)], _ = listed("hmdb51", tmp_path, unused_videos=role)

    assert roles == {"split1": "train", "split2": "test", "split3": role}


@pytest.mark.slow
def test_official_lists_of_hmdb51(shared_data, tmp_path):
    # All videos as empty files: 51 classes, 70 training and 30 test videos each.
    lists = shared_data / "hmdb51" / "testTrainMulti_7030_splits"
    (tmp_path / lists.name).symlink_to(lists)
    for path in lists.glob("*_test_split1.txt"):
        names = [line.split()[0] for line in path.read_text().splitlines()]
        write(tmp_path / path.stem.removesuffix("_test_split1"), {}, names)

    videos, problems = listed("hmdb51", tmp_path)

    for split in ("split1", "split2", "split3"):
        roles = Counter(roles.get(split) for *_, roles in videos)
        assert (roles["train"], roles["test"]) == (3570, 1530)
    assert len({label for _, _, label, _, _ in videos}) == 51
    assert all(group for *_, group, _ in videos)
    assert len(videos) + len(problems) == 6766


@pytest.mark.slow
def test_official_lists_of_ucf101(shared_data):
    videos, problems = listed("ucf101", shared_data / "ucf101")

    # UCF101 has 13,320 videos; six of them are at hand.
    assert len(videos) == 6
    assert Counter(problems.values()) == {"missing": 13_314}


@pytest.fixture
def many(tmp_path):
    """20 images of each of two classes."""
    write(tmp_path, {}, [f"{name}/{n:02d}.JPEG" for name in ("cat", "dog") for n in range(20)])
    return tmp_path


def test_images_are_drawn_by_seed_and_a_larger_draw_holds_the_smaller(many):
    def drawn(**options):
        return {video[0] for video in listed("images", many, **options)[0]}

    five = drawn(images_per_class=5)

    assert Counter(key[:3] for key in five) == {"cat": 5, "dog": 5}
    assert drawn(images_per_class=5, seed=1) != five
    assert five < drawn(images_per_class=10)
    write(many, {}, ["ant/0.jpg", "ant/1.jpg", "ant/2.jpg", "ant/3.jpg", "ant/4.jpg"])
    assert five < drawn(images_per_class=5)
    with pytest.raises(DatasetError, match="ant"):
        drawn(images_per_class=6)


# --- boxes of AVA ---------------------------------------------------------------------------------

ROWS = """\
-5KQ66BBWC4,0902,0.077,0.151,0.283,0.811,80,1
-5KQ66BBWC4,0902,0.077,0.151,0.283,0.811,9,1
-5KQ66BBWC4,0903,0.1,0.2,0.3,0.4,12,0
"""


def boxes(root, **options):
    return list_boxes("x", {"adapter": "ava", "root": str(root), **options})


def test_every_row_of_ava_is_an_action_of_a_person(tmp_path):
    write(tmp_path, ava(ROWS), ["-5KQ66BBWC4.mkv"])

    second, first, third, last = boxes(tmp_path)

    corners = (0.077, 0.151, 0.283, 0.811)
    assert first == ("x/-5KQ66BBWC4", 902, 2.0, *corners, "watch (a person)", True, 1)
    # Number 9 is one of the 20 classes that are not evaluated.
    assert (second.action, second.is_evaluated, second[3:7]) == ("action 9", False, corners)
    assert (third.timestamp, third.action) == (903, "stand")
    assert (last.video_id, last.at_seconds, last.person_id) == ("x/1j20qq1JyX4", 100.0, 5)
    assert boxes(tmp_path, first_second=0)[0].at_seconds == 902


def test_training_sees_boxes_that_a_detector_is_sure_of(tmp_path):
    detected = (
        "-5KQ66BBWC4,0902,0.1,0.1,0.3,0.8,80,0.95\n"
        "-5KQ66BBWC4,0902,0.5,0.1,0.7,0.8,,0.99\n"
        "-5KQ66BBWC4,0902,0.6,0.1,1.002,0.8,-1,0.99\n"
        "1j20qq1JyX4,1000,0.1,0.1,0.3,0.8,80,0.95\n"
        "-5KQ66BBWC4,0903,0.1,0.1,0.3,0.8,80,0.85\n"
    )
    write(tmp_path, ava(ROWS) | {"annotations/people.csv": detected}, ["-5KQ66BBWC4.mkv"])

    found = boxes(tmp_path, detected_boxes="people.csv")

    more = sorted({*found} - {*boxes(tmp_path)})
    assert [(box.x1, box.action, box.is_evaluated) for box in more] == [
        (0.1, "watch (a person)", True),
        (0.5, "", False),
        (0.6, "", False),
    ]


def test_excluded_times_and_times_without_people_have_no_box(tmp_path):
    excluded = "-5KQ66BBWC4,0902\n1j20qq1JyX4,1000\n"
    val = "1j20qq1JyX4,1000,0.0,0.0,1.0,1.0,12,5\n1j20qq1JyX4,1001,,,,,,\n"
    write(tmp_path, ava(ROWS, val, excluded), ["-5KQ66BBWC4.mkv"])

    # The list of one part does not touch the other.
    assert [box.timestamp for box in boxes(tmp_path)] == [903, 1000]


@pytest.mark.parametrize(
    "row",
    [
        "x,0902,0.1,0.2,0.3",
        "x,0902,0.1,0.2,left,0.4,12,1",
        "x,0902,0.3,0.2,0.1,0.4,12,1",
        "x,0902,0.3,0.2,1.5,0.4,12,1",
        "x,0902,nan,0.2,0.5,0.4,12,1",
        "x,0899,0.1,0.2,0.3,0.4,12,1",
    ],
)
def test_rows_of_another_form_are_refused(tmp_path, row):
    write(tmp_path, ava(ROWS, f"{row}\n"), ["-5KQ66BBWC4.mkv"])

    with pytest.raises(DatasetError, match=r"line 1|second 899"):
        boxes(tmp_path)

from collections import defaultdict

import numpy as np
import pandas as pd
import pytest

from pipelines.features.trajectories.boxes_store import (
    CORNERS,
    BoxesTable,
    FrameBoxes,
    build_detector,
    clipped,
    decode_yolox,
    read_external_boxes,
    write_boxes,
)
from pipelines.io.errors import ContractError
from pipelines.settings.motion import PeopleParameters
from tests.unit.features.trajectories.conftest import frames_of

BOX = [[1, 2, 3, 4, 0.5], [5, 6, 7, 8, 0.75]]


def test_boxes_come_back_by_frame(tmp_path):
    path = tmp_path / "boxes.parquet"
    boxes = np.array(BOX, np.float32)
    write_boxes(path, [FrameBoxes("a", 0, boxes), FrameBoxes("a", 2, boxes[1:])], {})

    table = BoxesTable(path)

    found = table.boxes_of("a", scale=0.5)
    assert [frame.tolist() for frame in found] == [
        [[0.5, 1, 1.5, 2], [2.5, 3, 3.5, 4]], [], [[2.5, 3, 3.5, 4]],
    ]  # fmt: skip
    assert [frame.shape for frame in found] == [(2, 4), (0, 4), (1, 4)]
    assert table.boxes_of("b") == []


@pytest.mark.parametrize("ending", ["csv", "parquet"])
def test_foreign_boxes_are_read(tmp_path, ending):
    path = tmp_path / f"boxes.{ending}"
    if ending == "csv":
        path.write_text("video_id,frame,x1,y1,x2,y2,score,more\na,3,1,2,3,4,0.5,x\nb,0,1,2,3,4,1,x\n"
                        "a,1,5,6,7,8,0.75,x\na,1,0,0,1,1,0.1,x\n")  # fmt: skip
    else:
        boxes = np.array(BOX, np.float32)
        write_boxes(path, [FrameBoxes("a", 3, boxes[:1]), FrameBoxes("a", 1, boxes[1:])], {})

    found = read_external_boxes(path, ["a"], 0.5)

    assert [(f.video_id, f.frame, f.boxes.tolist()) for f in found] == [
        ("a", 1, BOX[1:]), ("a", 3, BOX[:1]),
    ]  # fmt: skip


def yolox_output(*people):
    """A 416 px network's output: people as (stride, column, row, dx, dy, log w, log h, score)."""
    raw = np.zeros((1, 3549, 85), np.float32)
    first = {8: 0, 16: 52 * 52, 32: 52 * 52 + 26 * 26}
    for stride, column, row, *box, score in people:
        raw[0, first[stride] + row * (416 // stride) + column, :6] = [*box, score, 1.0]
    return raw


def test_yolox_boxes_stand_where_their_grid_says():
    raw = yolox_output((16, 3, 5, 0.5, 0.25, np.log(2), np.log(4), 0.9))

    [box] = decode_yolox(raw)

    # Centre (3.5, 5.25) strides, 2 by 4 strides large.
    assert box == pytest.approx([40, 52, 72, 116, 0.9])


def test_one_person_gives_one_box():
    same = [(8, 20, 20, d, 0, 3, 3, 0.5 + d) for d in (0.0, 0.1, 0.2)]
    other = (32, 10, 2, 0, 0, 1, 1, 0.6)

    assert sorted(decode_yolox(yolox_output(*same, other))[:, 4]) == pytest.approx([0.6, 0.7])


def test_boxes_are_cut_to_the_frame():
    boxes = np.array([[-5, 2, 20, 99, 1], [200, 0, 300, 10, 1], [3, 3, 3, 9, 1]], np.float32)

    assert clipped(boxes, 50, 60).tolist() == [[0, 2, 20, 49, 1]]


def overlap(a, b):
    width = min(a[2], b[2]) - max(a[0], b[0])
    height = min(a[3], b[3]) - max(a[1], b[1])
    inner = max(width, 0) * max(height, 0)
    return inner / ((a[2] - a[0]) * (a[3] - a[1]) + (b[2] - b[0]) * (b[3] - b[1]) - inner)


def frame_of(path, wanted):
    return next(frame for number, frame in enumerate(frames_of(path)) if number == wanted)


# Frame 40, drawn by eye.
PEOPLE = {
    "trajectories/person01_boxing_d1_uncomp.avi": [(58, 14, 93, 107)],
    "ut_interaction/videos/set1_14_3_1.avi": [(57, 11, 125, 264), (175, 5, 308, 253)],
}


@pytest.mark.parametrize("name", sorted(PEOPLE))
def test_people_of_real_videos_are_found_by_yolox(shared_data, name):
    weights = shared_data / "weights" / "yolox_nano_Bigisland1729.onnx"
    detect = build_detector(PeopleParameters("onnx", str(weights)))

    found = detect(frame_of(shared_data / name, 40))

    assert len(found) == len(PEOPLE[name])
    for person in PEOPLE[name]:
        assert max(overlap(person, box) for box in found) > 0.8


@pytest.mark.slow
def test_people_of_real_videos_are_found_by_hog(shared_data):
    detect = build_detector(PeopleParameters("hog"))

    for name, people in PEOPLE.items():
        found = detect(frame_of(shared_data / name, 40))
        assert len(found) == len(people)
        for person in people:
            assert max(overlap(person, box) for box in found) > 0.4
    assert detect(np.zeros((24, 32, 3), np.uint8)).shape == (0, 5)


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(4))
@pytest.mark.parametrize("ending", ["csv", "parquet"])
def test_foreign_boxes_do_not_depend_on_the_chunks(monkeypatch, tmp_path, ending, seed):
    monkeypatch.setattr("pipelines.io.large_tables.CHUNK_ROWS", 7)
    rng, path = np.random.default_rng(seed), tmp_path / f"boxes.{ending}"
    table = pd.DataFrame(rng.integers(0, 8, (60, 5)) / 8, columns=[*CORNERS, "score"])
    table["frame"] = rng.integers(0, 4, 60)
    table["video_id"] = pd.Categorical(rng.choice(["x/a", "x/b", "x/c"], 60))
    table.to_csv(path) if ending == "csv" else table.set_index("video_id").to_parquet(path)
    expected = defaultdict(list)
    for *box, frame, video_id in table.itertuples(index=False):
        if video_id != "x/b" and box[4] >= 0.5:
            expected[video_id, frame].append(box)

    found = read_external_boxes(path, ["x/a", "x/c"], 0.5)

    assert [((f.video_id, f.frame), f.boxes.tolist()) for f in found] == sorted(expected.items())
    assert read_external_boxes(path, ["x/empty"], 0.5) == []


@pytest.mark.parametrize("ending", ["csv", "parquet"])
def test_foreign_boxes_need_all_columns(tmp_path, ending):
    table, path = pd.DataFrame({"video_id": ["a"], "frame": [0]}), tmp_path / f"boxes.{ending}"
    table.to_csv(path) if ending == "csv" else table.to_parquet(path)

    with pytest.raises(ContractError, match="x1"):
        read_external_boxes(path, ["a"], 0.5)


def test_a_float32_score_at_the_threshold_is_kept(tmp_path):
    row = {"video_id": "a", "frame": 0, **dict.fromkeys(CORNERS, 1), "score": np.float32([0.7])}
    pd.DataFrame(row).to_parquet(path := tmp_path / "boxes.parquet")

    assert len(read_external_boxes(path, ["a"], 0.7)) == 1


def test_a_folder_of_parquet_parts_is_read(tmp_path):
    rows = {"video_id": ["x/a", "x/b"], "frame": 0, **dict.fromkeys(CORNERS, 1), "score": 1}
    pd.DataFrame(rows).to_parquet(path := tmp_path / "boxes.parquet", partition_cols=["video_id"])

    assert len(read_external_boxes(path, ["x/a"], 0.5)) == 1


def test_a_row_with_a_decimal_comma_is_refused(tmp_path):
    path = tmp_path / "boxes.csv"
    path.write_text("video_id,frame,x1,y1,x2,y2,score\na,0,1,2,3,4,1\na,1,1,5,2,3,4,1\n")

    with pytest.raises(ContractError, match="line 3"):
        read_external_boxes(path, ["a"], 0.5)

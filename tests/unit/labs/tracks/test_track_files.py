"""Each format is written here as its program writes it; see the readers for the sources."""

import csv
import json
import pickle
import shutil

import h5py
import numpy as np
import pandas as pd
import pytest

from pipelines.io.errors import DatasetError
from pipelines.labs.tracks.keypoints import CENTROID, Skeleton
from pipelines.labs.tracks.track_files import find_track_files, without_track_files
from pipelines.labs.tracks.track_reading import read_tracks

NAMES, PARTS = ("male", "weißes"), ("nose", "tail")


def drawn(seed):
    """Points (animals, frames, parts, 2); animals are lost now and then, but not at the end."""
    rng = np.random.default_rng(seed)
    points = rng.uniform(5, 100, (2, rng.integers(2, 30), 2, 2)).round(2)
    points[:, :-1][rng.random((2, points.shape[1] - 1)) < 0.2] = np.nan
    return points


def deeplabcut_table(points):
    columns = [
        ("net", name, part, coordinate)
        for name in (*NAMES, "single")
        for part in PARTS
        for coordinate in ("x", "y", "likelihood")
    ]
    points = np.concatenate([points, np.ones_like(points[:1])])
    # Occluded keypoints still have coordinates.
    likelihoods = np.where(np.isnan(points[..., :1]), 0.01, 0.9)
    values = np.concatenate([np.nan_to_num(points, nan=-1), likelihoods], axis=3).swapaxes(0, 1)
    levels = ["scorer", "individuals", "bodyparts", "coords"]
    index = pd.MultiIndex.from_tuples(columns, names=levels)
    return pd.DataFrame(values.reshape(len(values), -1), columns=index)


def deeplabcut_csv(folder, points):
    deeplabcut_table(points).to_csv(folder / "day1DLC_resnet50_miceshuffle1_100_el.csv")


def deeplabcut_csv_from_a_spreadsheet(folder, points):
    options = {"sep": ";", "decimal": ",", "encoding": "utf-8-sig", "lineterminator": "\r\n"}
    deeplabcut_table(points).to_csv(folder / "day1DLC_resnet50.csv", **options)


def deeplabcut_h5(folder, points):
    table = deeplabcut_table(points)
    rows = np.zeros(len(table), [("index", "i8"), ("values_block_0", "f8", table.shape[1])])
    rows["index"], rows["values_block_0"] = table.index, table.to_numpy()
    with h5py.File(folder / "day1DLC_resnet50_el.h5", "w") as file:
        file["tracks/table"] = rows
        names = pickle.dumps(table.columns.tolist(), protocol=0)
        file["tracks/table"].attrs["values_block_0_kind"] = np.bytes_(names)


def sleap_h5(folder, points):
    with h5py.File(folder / "labels.v001.000_day1.analysis.h5", "w") as file:
        file["tracks"] = points.transpose(0, 3, 2, 1)
        file["track_names"] = [name.encode() for name in NAMES]
        file["node_names"] = [part.title().encode() for part in PARTS]


def sleap_csv(folder, points):
    rows = [
        [name, frame, 0.9, *points[animal, frame].ravel()]
        for animal, name in enumerate(NAMES)
        for frame in range(points.shape[1])
    ]
    columns = ["track", "frame_idx", "instance.score", "nose.x", "nose.y", "tail.x", "tail.y"]
    table = pd.DataFrame([*rows, ["", 0, 0.1, 1, 2, 3, 4]], columns=columns)
    table.to_csv(folder / "day1.mp4.predictions.analysis.csv", index=False)


def sleap_csv_by_frames(folder, points):
    """The animals change slots from frame to frame, and a missing one leaves the last empty."""
    rows = []
    for frame in range(points.shape[1]):
        animals = [n for n in (frame % 2, 1 - frame % 2) if np.isfinite(points[n, frame]).all()]
        cells = [cell for n in animals for cell in (NAMES[n], 0.9, *points[n, frame].ravel())]
        rows.append([frame, *cells, *[""] * (12 - len(cells))])
    titles = "track", "score", "nose.x", "nose.y", "tail.x", "tail.y"
    columns = ["frame_idx", *(f"inst{slot}.{title}" for slot in range(2) for title in titles)]
    pd.DataFrame(rows, columns=columns).to_csv(folder / "day1.analysis.csv", index=False)


def simba_table(points):
    columns = [
        f"{name}_{part.title()}_{number}_{axis}"
        for number, name in enumerate(NAMES, 1)
        for part in PARTS
        for axis in "xyp"
    ]
    values = np.concatenate([np.nan_to_num(points), np.ones_like(points[..., :1])], axis=3)
    return pd.DataFrame(values.swapaxes(0, 1).reshape(points.shape[1], -1), columns=columns)


def simba_imported(folder, points):
    table = simba_table(points)
    columns = [("IMPORTED_POSE", "IMPORTED_POSE", title) for title in table]
    table.columns = pd.MultiIndex.from_tuples(columns, names=["scorer", "bodypart", "coords"])
    table.to_csv(folder / "day1.csv")


def simba_with_features(folder, points):
    simba_table(points).assign(Mouse_1_width=3.5, Attack=0).to_csv(folder / "day1.csv")


def long_csv(folder, points):
    rows = [
        [frame, NAMES[animal], PARTS[part].upper(), *points[animal, frame, part]]
        for animal, frame, part in np.ndindex(points.shape[:3])
    ]
    table = pd.DataFrame(rows, columns=["frame", "subject", "keypoint", "x", "y"])
    table.to_csv(folder / "day1.csv", index=False)


def idtracker_h5(folder, points):
    (folder / "session_day1/trajectories").mkdir(parents=True, exist_ok=True)
    with h5py.File(folder / "session_day1/trajectories/trajectories.h5", "w") as file:
        file["trajectories"] = points.mean(axis=2).swapaxes(0, 1)
        file.attrs.update({"identities_labels": [*NAMES], "body_length": 12.0})


def idtracker_csv(folder, points, first_column="time"):
    folder = folder / "session_day1/trajectories/trajectories_csv"
    folder.mkdir(parents=True)
    centres = points.mean(axis=2).swapaxes(0, 1).reshape(-1, 4)
    values = np.column_stack([np.arange(len(centres)) / 25, centres])
    header = f"{first_column},x1,y1,x2,y2"
    np.savetxt(folder / "trajectories.csv", values, "%.3f", ",", header=header, comments="")
    (folder / "attributes.json").write_text(json.dumps({"identities_labels": NAMES}))


def idtracker_csv_in_seconds(folder, points):
    idtracker_csv(folder, points, "seconds")


def movement_nc(folder, points):
    axes = {
        "time": np.arange(points.shape[1]) / 25,
        "space": ["x", "y"],
        "keypoints": [*PARTS],
        "individuals": [*NAMES],
    }
    with h5py.File(folder / "day1.nc", "w") as file:
        file.attrs.update({"fps": [25.0], "time_unit": np.bytes_(b"seconds")})
        file["position"] = points.transpose(1, 3, 2, 0)
        for axis, (name, values) in zip(file["position"].dims, axes.items(), strict=True):
            file[name] = values
            file[name].make_scale(name)
            axis.attach_scale(file[name])


def ultralytics(folder, points):
    (folder / "labels").mkdir()
    for frame in range(points.shape[1]):
        centres = enumerate(points[:, frame].mean(axis=1) / 200, 1)
        lines = [f"0 {x:g} {y:g} 0.1 0.1 0.87 {track}\n" for track, (x, y) in centres if x > 0]
        if lines:
            (folder / f"labels/day1_{frame + 1}.txt").write_text("".join(lines))


POSE_WRITERS = [
    *(deeplabcut_csv, deeplabcut_csv_from_a_spreadsheet, deeplabcut_h5, sleap_h5, sleap_csv),
    *(movement_nc, long_csv, simba_imported, simba_with_features),
]
WRITERS = [
    *(*POSE_WRITERS, sleap_csv_by_frames),
    *(idtracker_h5, idtracker_csv, idtracker_csv_in_seconds, ultralytics),
]


def written(folder, write, seed):
    video, points = folder / "day1.mp4", drawn(seed)
    video.touch()
    write(folder, points)
    return video, find_track_files([video])[video], points


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(4))
@pytest.mark.parametrize("write", WRITERS)
def test_every_program_gives_the_same_positions(tmp_path, monkeypatch, write, seed):
    for module in ("track_store", "track_tables"):
        monkeypatch.setattr(f"pipelines.labs.tracks.{module}.CHUNK", 7)
    video, path, points = written(tmp_path, write, seed)

    tracks = read_tracks(path, video)

    names = ("1", "2") if write is ultralytics else NAMES
    assert sorted(tracks.subjects) == sorted(read_tracks(path, video, 1).subjects) == [*names]
    boxes = tracks.boxes[[*map(tracks.subjects.index, names)]] * (200 if tracks.is_relative else 1)
    np.testing.assert_allclose(
        (boxes[..., :2] + boxes[..., 2:]) / 2, points.mean(axis=2), atol=0.01
    )


@pytest.mark.slow
@pytest.mark.parametrize(("seed", "max_points"), [(0, 1000), (1, 1000), (2, 30), (3, 30)])
@pytest.mark.parametrize("write", POSE_WRITERS)
def test_keypoints_are_read_by_name_in_bounded_memory(
    tmp_path, monkeypatch, write, seed, max_points
):
    for module in ("track_store", "track_tables"):
        monkeypatch.setattr(f"pipelines.labs.tracks.{module}.CHUNK", 7)
    monkeypatch.setattr("pipelines.labs.tracks.keypoints.MAX_POINTS", max_points)
    video, path, points = written(tmp_path, write, seed)

    header = read_tracks(path, video, 1)
    tracks = read_tracks(path, video, keypoints=Skeleton(PARTS[::-1]))

    assert (header.skeleton, header.points) == (Skeleton(PARTS), None)
    assert (tracks.point_stride > 1) == (points[..., 0].size > max_points)
    assert tracks.points[:, 1:, :, 0].size <= max_points
    np.testing.assert_allclose(tracks.points, points[:, :: tracks.point_stride, ::-1], atol=1e-4)
    with pytest.raises(DatasetError, match="'nose'"):
        read_tracks(path, video, 1, Skeleton(("tail", "noses")))


@pytest.mark.parametrize("write", [idtracker_h5, idtracker_csv, sleap_h5])
def test_all_tracks_have_a_centroid(tmp_path, write):
    video, path, points = written(tmp_path, write, 0)
    tracks = read_tracks(path, video, keypoints=Skeleton((CENTROID,)))
    assert tracks.skeleton.names == (PARTS if write is sleap_h5 else (CENTROID,))
    np.testing.assert_allclose(tracks.points, points.mean(axis=2, keepdims=True), atol=0.01)


@pytest.mark.parametrize("placeholder", [0, -1, -999, np.inf])
@pytest.mark.parametrize("write", [sleap_h5, sleap_csv, movement_nc, long_csv, idtracker_csv])
def test_placeholders_are_missing_values(tmp_path, write, placeholder):
    video, points = tmp_path / "day1.mp4", drawn(1)
    write(tmp_path, np.nan_to_num(points, nan=placeholder))
    tracks = read_tracks(find_track_files([video])[video], video)
    np.testing.assert_array_equal(np.isnan(tracks.boxes[..., 0]), np.isnan(points[..., 0, 0]))


@pytest.mark.parametrize("write", POSE_WRITERS)
def test_landmarks_are_left_out_of_the_boxes(tmp_path, write):
    video, path, points = written(tmp_path, write, 0)
    boxes = read_tracks(path, video, landmarks=["tail"]).boxes
    np.testing.assert_allclose(boxes, np.tile(points[:, :, 0], 2), atol=1e-4)


def test_jabs_has_y_before_x_and_animals_in_any_slot(tmp_path):
    points = np.arange(1, 1 + 3 * 2 * 12 * 2, dtype=np.uint16).reshape(3, 2, 12, 2)
    confidence = np.ones((3, 2, 12))
    confidence[1, 0, 0] = 0
    path, video = tmp_path / "day1_pose_est_v5.h5", tmp_path / "day1.avi"
    with h5py.File(path, "w") as file:
        file["poseest/points"], file["poseest/confidence"] = points, confidence
        file["poseest/instance_embed_id"] = np.array([[1, 2], [2, 1], [2, 0]], np.uint32)
        file["poseest/id_mask"] = [[False, False], [False, False], [False, True]]
        file["static_objects/corners"] = np.ones((4, 2))

    tracks = read_tracks(find_track_files([video])[video], video, keypoints=Skeleton(("nose",)))

    noses, missing = points[:, :, 0, ::-1], [np.nan] * 2
    assert tracks.subjects == ("0", "1")
    np.testing.assert_array_equal(
        tracks.points[:, :, 0],
        [[noses[0, 0], noses[1, 1], missing], [noses[0, 1], missing, noses[2, 0]]],
    )


@pytest.mark.parametrize(
    "table",
    [
        "frame_idx,node,x,y,track\n0,nose,5,5,\n0,tail,6,6,\n0,nose,50,50,\n",
        "frame_idx,inst0.track,inst0.a.x,inst0.a.y,inst1.track,inst1.a.x,inst1.a.y\n0,,5,5,,9,9\n",
    ],
)
def test_animals_without_identities_are_not_merged(tmp_path, table):
    (tmp_path / "day.csv").write_text(table)
    with pytest.raises(DatasetError, match="identity tracking"):
        read_tracks(tmp_path / "day.csv", tmp_path / "day.mp4")


def test_a_correction_in_sleap_replaces_the_prediction(tmp_path):
    rows = "a,0,,7,7", "a,0,0.9,1,1", "a,1,0.9,2,2", "a,1,,8,8"
    path = tmp_path / "day.csv"
    path.write_text("\n".join(["track,frame_idx,instance.score,nose.x,nose.y", *rows]))
    tracks = read_tracks(path, tmp_path / "day.mp4", keypoints=Skeleton(("nose",)))
    assert tracks.points.ravel().tolist() == [7, 7, 8, 8]


@pytest.mark.parametrize("has_box_confidence", [False, True])
@pytest.mark.parametrize("has_confidences", [False, True])
@pytest.mark.parametrize("num_keypoints", [2, 3, 6, 17])
def test_ultralytics_poses_with_and_without_confidences(
    tmp_path, num_keypoints, has_confidences, has_box_confidence
):
    points = np.random.default_rng(0).uniform(0.25, 0.35, (5, num_keypoints, 3))
    points[..., 2] += 0.6
    points[2, 1] = 0.3 * has_confidences, 0.3 * has_confidences, 0.1  # occluded
    (tmp_path / "labels").mkdir()
    for frame, pose in enumerate(points, 1):
        values = [*pose[:, : 2 + has_confidences].ravel(), *[0.9] * has_box_confidence]
        line = f"0 0.3 0.3 0.1 0.1 {' '.join(map(str, values))} 4"
        (tmp_path / f"labels/day_{frame}.txt").write_text(line)
    source = tmp_path / "labels", tmp_path / "day.mp4"

    tracks = read_tracks(*source, keypoints=read_tracks(*source).skeleton)

    points[2, 1] = np.nan
    np.testing.assert_allclose(tracks.points[0], points[..., :2], atol=1e-6)


@pytest.mark.slow
@pytest.mark.parametrize("write", WRITERS)
def test_a_damaged_file_is_read_or_refused_with_a_message(tmp_path, write):
    video, path, _ = written(tmp_path, write, 0)
    file = min(path.iterdir()) if path.is_dir() else path
    content, rng, refused = file.read_bytes(), np.random.default_rng(0), 0
    for place in rng.integers(len(content), size=15):
        file.write_bytes(
            content[:place] + (b"" if file.suffix in (".h5", ".nc") else b"?" + content[place:])
        )
        try:
            skeleton = read_tracks(path, video, 1).skeleton
            tracks = read_tracks(path, video, keypoints=skeleton)
            assert tracks.boxes.shape == (*tracks.points.shape[:2], 4)
        except DatasetError:
            refused += 1
    assert refused


def test_tracks_belong_to_the_recording_with_the_longest_name(tmp_path):
    videos = [tmp_path / f"{name}.mp4" for name in ("day1", "day1_b", "day10", "other")]
    for video in videos:
        video.touch()
    for name in ("day1DLC_filtered", "day1DLC", "day1_bDLC", "day10_events"):
        path = tmp_path / f"{name}.csv"
        path.write_text("start,end,label\n" if "events" in name else "frame,x,y\n0,5,5\n")

    found = {video.stem: path.stem for video, path in find_track_files(videos).items()}
    assert found == {"day1": "day1DLC_filtered", "day1_b": "day1_bDLC"}

    (tmp_path / "boxes.csv").write_text("subject,left,top,right,bottom\ncage 1,0,0,40,30\n")
    cages = read_tracks(find_track_files(videos)[videos[3]], videos[3])
    assert (cages.subjects, cages.is_fixed) == (("cage 1",), True)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("table", "store"),
    [(deeplabcut_csv, deeplabcut_h5), (sleap_csv, sleap_h5), (idtracker_csv, idtracker_h5)],
)
def test_two_exports_must_agree_in_every_frame(tmp_path, table, store):
    video, path, points = written(tmp_path, table, 0)
    store(tmp_path, points)
    assert find_track_files([video]) == {video: path}

    shutil.rmtree(tmp_path)
    tmp_path.mkdir()
    table(tmp_path, points)
    points[:, -1] = points[::-1, -1].copy()  # a corrected swap of identities
    store(tmp_path, points)
    with pytest.raises(DatasetError, match=path.name):
        find_track_files([video])


def test_frames_of_ultralytics_are_no_annotation_files(tmp_path):
    written(tmp_path, ultralytics, 0)
    audacity = tmp_path / "labels/day_2.txt"
    audacity.write_text("1.5\t2.5\tgroom\n")
    assert without_track_files((tmp_path / "labels").iterdir()) == [audacity]


@pytest.mark.parametrize(
    "rows", ["1e12,a,5,5\n", "-1,a,5,5\n", "", "".join(f"0,{n},5,5\n" for n in range(101))]
)
def test_tracks_beyond_the_limits_are_refused(tmp_path, rows):
    (tmp_path / "day.csv").write_text(f"frame,subject,x,y\n{rows}")
    with pytest.raises(DatasetError, match="expected"):
        read_tracks(tmp_path / "day.csv", tmp_path / "day.mp4")


def test_boxes_as_people_type_them(tmp_path):
    rows = [
        "Cages",
        "",
        "Frame;Subject;Left;Top;Right;Bottom",
        "0;hen;1,5;2;3;4",
        "1;Hen.;#N/A;2;3;4",
    ]
    (tmp_path / "day.csv").write_text("\r\n".join([*rows, "2;hen;1,5;2;3;4"]), "utf-16")
    tracks = read_tracks(tmp_path / "day.csv", tmp_path / "day.mp4")
    np.testing.assert_array_equal(tracks.boxes, [[[1.5, 2, 3, 4], [np.nan] * 4, [1.5, 2, 3, 4]]])


@pytest.mark.parametrize("seed", range(12))
def test_a_table_gives_the_same_boxes_however_it_was_saved(tmp_path, monkeypatch, seed):
    monkeypatch.setattr("pipelines.labs.tracks.track_tables.CHUNK", 7)
    rng = np.random.default_rng(seed)
    boxes = np.sort(rng.integers(0, 4000, (20, 2, 2)) / rng.choice([1, 4], (20, 1, 1)), axis=1)
    separator, mark = rng.choice([*",;\t|"]), rng.choice([*".,"])
    rows = [["Frame", "subject", "left", "top", "right", "bottom"]] + [
        [number, " weißes", *(f"{side:g}".replace(".", mark) for side in box.ravel())]
        for number, box in enumerate(boxes)
    ]
    encoding = rng.choice(["utf-8", "utf-8-sig", "utf-16"])
    with (tmp_path / "day.csv").open("w", encoding=encoding, newline="") as file:
        file.write(rng.choice(["", f"sep={separator}\n", "My boxes\n\n"]))
        ending = rng.choice(["\n", "\r\n", "\r"])
        writer = csv.writer(file, delimiter=separator, lineterminator=ending)
        writer.writerows([*rows, [""] * 6])

    tracks = read_tracks(tmp_path / "day.csv", tmp_path / "day.mp4")

    assert tracks.subjects == ("weißes",)
    np.testing.assert_array_equal(tracks.boxes, boxes.reshape(1, -1, 4))


@pytest.mark.parametrize(
    "table",
    [
        "subject,left,top,right,bottom\na,0,0,9,9\nb,,0,9,9",
        "subject,left,top,right,bottom\na,0,0,9,9\n,9,0,19,9",
        "subject,left,top,right,bottom\na,0,0,9,9\na,9,0,19,9",
        "frame,x,y\n0,1,1\n1,one,1",
        "frame,x,y\n0,1,1\n,1,1",
        "frame,x,y\n0,1,1\n1,1,5,2,5",
        "frame,x,y,subject\n0,1,1,a\n1,1,1,weiß",
    ],
)
def test_a_bad_cell_is_named_with_its_line(tmp_path, table):
    (tmp_path / "day_tracks.csv").write_text(table, "cp1252")
    video = tmp_path / "day.mp4"
    with pytest.raises(DatasetError, match="line 3"):
        read_tracks(find_track_files([video])[video], video)


@pytest.mark.parametrize("header", ["frame,Fuß_x,Fuß_y", "Frame;Fuß.X;Fuß.Y"])
def test_a_wide_table_in_another_encoding_is_refused_and_not_ignored(tmp_path, header):
    (tmp_path / "day_tracks.csv").write_text(f"{header}\n0{header[5]}1{header[5]}1\n", "cp1252")
    video = tmp_path / "day.mp4"
    with pytest.raises(DatasetError, match="UTF-8"):
        read_tracks(find_track_files([video])[video], video)


def test_cages_may_differ_between_videos(tmp_path):
    rows = "day1,a,0,0,9,9", "day2.mp4,a,5,5,9,9", ",b,9,0,19,9"
    (tmp_path / "boxes.csv").write_text("\n".join(["video,subject,left,top,right,bottom", *rows]))
    tracks = read_tracks(tmp_path / "boxes.csv", tmp_path / "day2.mp4")
    assert tracks.boxes[:, 0].tolist() == [[5, 5, 9, 9], [9, 0, 19, 9]]

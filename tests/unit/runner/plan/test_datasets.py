import json
import re
from pathlib import Path

import pytest

from pipelines.io.errors import ConfigError
from pipelines.runner.plan.datasets import check_shard_count, choose_shard_count, fit_shard_count
from pipelines.runner.plan.student import clip_list
from tests.workflow.workspace import write_ucf101


@pytest.fixture
def results(tmp_path):
    """Results of a dataset in two shards."""
    for name in ("data/mine/probed/shard-{}.parquet", "frames/demo/mine/shard-{}.h5"):
        for shard in ("0000-of-0002", "0001-of-0002"):
            path = tmp_path / name.format(shard)
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_bytes(bytes(1000))
    return tmp_path


def test_another_number_is_explained_with_both_ways_on(results):
    with pytest.raises(ConfigError, match=f"back to 2.* remove {results}/data/mine/probed"):
        check_shard_count("mine", 5, results)


def test_a_change_that_was_begun_goes_on(results):
    (results / "data/mine/probed/shard-0003-of-0005.parquet").touch()

    check_shard_count("mine", 5, results)


@pytest.mark.parametrize(
    ("num_videos", "expected"), [(0, 1), (30, 1), (398, 4), (3000, 8), (240_000, 480)]
)
def test_the_number_follows_from_the_videos(tmp_path, num_videos, expected):
    assert choose_shard_count("mine", num_videos, tmp_path) == expected


@pytest.mark.parametrize(("num_videos", "expected"), [(30, 2), (800, 2), (4500, 9)])
def test_the_number_stays_until_there_are_many_more_videos(results, num_videos, expected):
    assert choose_shard_count("mine", num_videos, results) == expected
    for shard in range(expected):
        (results / f"data/mine/probed/shard-{shard:04d}-of-{expected:04d}.parquet").touch()
    assert choose_shard_count("mine", num_videos + 100, results) == expected


@pytest.mark.parametrize(("num_probed", "expected"), [(0, 72), (2, 72), (30, 1)])
def test_long_recordings_get_more_shards_unless_many_are_finished(
    tmp_path, monkeypatch, num_probed, expected
):
    monkeypatch.setattr("pipelines.runner.plan.datasets.read_probed", lambda _: range(num_probed))
    if num_probed:
        (tmp_path / "data/mine/probed").mkdir(parents=True)
        (tmp_path / "data/mine/probed/shard-0000-of-0001.parquet").touch()

    assert choose_shard_count("mine", 100, tmp_path, 100, lambda: 3600) == expected


@pytest.mark.parametrize(
    ("built_in", "num_videos", "are_long", "expected"),
    [
        (480, 9, False, 1),
        (480, 5000, False, 10),
        (480, 200_000, False, 480),
        (52, 13_320, False, 52),
        (10, 30, False, 1),
        (60, 20, True, 20),
        (60, 299, True, 60),
    ],
)
def test_a_small_copy_gets_fewer_shards(tmp_path, built_in, num_videos, are_long, expected):
    assert fit_shard_count("mine", built_in, num_videos, tmp_path, are_long) == expected


def test_only_finished_shards_of_a_small_copy_are_kept(results):
    for shard in range(10):
        assert fit_shard_count("mine", 10, 9, results) == 2
        (results / f"data/mine/probed/shard-{shard:04d}-of-0010.parquet").touch()
    assert fit_shard_count("mine", 10, 9, results) == 10
    assert fit_shard_count("mine", 480, 240_000, results) == 480


def test_the_number_that_a_user_sets_is_not_lowered(make_plan):
    write_ucf101(Path("data/ucf101"))

    assert len(make_plan().datasets.shards("ucf101")) == 1
    assert len(make_plan(datasets={"ucf101": {"num_shards": 52}}).datasets.shards("ucf101")) == 52


@pytest.mark.parametrize("has_results", [False, True])
def test_fewer_shards_are_advised_only_before_the_first_run(make_plan, caplog, has_results):
    write_ucf101(Path("data/ucf101"))
    if has_results:
        Path("results/data/ucf101/probed").mkdir(parents=True)
        Path("results/data/ucf101/probed/shard-0000-of-0052.parquet").touch()

    with caplog.at_level("INFO"):
        make_plan(datasets={"ucf101": {"num_shards": 52}}).datasets.shards("ucf101")

    assert ("num_shards" in caplog.text) != has_results


@pytest.mark.slow
def test_the_student_decodes_exactly_the_clips_that_its_teacher_can_label(make_plan):
    Path("pool").mkdir()
    for number in range(4500):
        Path(f"pool/{number}.mp4").write_text("video")
    plan = make_plan(datasets={"pool": {"root": "pool", "labels": "none"}})

    lists = [Path(clip_list(plan, "pool", shard)) for shard in plan.datasets.shards("pool")]

    decoded = {key for path in lists for key in json.loads(path.read_text())}
    subsets = plan.datasets.described_videos("pool").values()
    assert decoded == {key for shards in subsets for ids in shards for key in ids}
    assert (len(decoded), plan.datasets.num_described("pool")) == (4000, 200)


@pytest.mark.parametrize(
    ("others", "counts"),
    [
        ("train/b train/c train_256/c val/w", ["3", "1", "1", "1"]),
        ("train_256/a replacement/a replacement/x", []),
    ],
)
def test_kinetics_videos_without_a_row_are_counted(make_plan, caplog, others, counts):
    root = Path("data/kinetics400")
    for name in "train/a", "val/v", *others.split():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / f"{name}{name[-1] * 10}_000001_000011.mp4").write_text(name)
    for part, letter in ("train", "a"), ("val", "v"):
        rows = f"label,youtube_id,time_start,time_end\nyoga,{letter * 11},1,11\n"
        (root / f"{part}.csv").write_text(rows)

    with caplog.at_level("INFO"):
        make_plan().datasets.videos("kinetics400")

    assert re.findall(r"(\d+) (?:videos|in) ", caplog.text) == counts

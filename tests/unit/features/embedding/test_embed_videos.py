"""Tables and folders of features grow, and never lose or repeat work."""

import json
import multiprocessing
import os
import random
import shutil
import signal
import sys
from contextlib import suppress
from itertools import count
from pathlib import Path
from unittest.mock import Mock

import numpy as np
import pandas as pd
import pyarrow as pa
import pyarrow.parquet as pq
import pytest

from pipelines.features.embedding import embed_videos, growing_table
from pipelines.features.embedding.search import search
from pipelines.features.embedding.table_store import FeatureTable
from pipelines.features.encoders.encoder import Embedding
from pipelines.features.encoders.encoder_description import Description
from pipelines.io.errors import ConfigError, PipelineError
from pipelines.io.file_identity import file_digest, sampled_digest, size_and_time
from tests.unit.features.made_up_encoder import (
    MadeUpEncoder,
    embed,
    num_rows_of,
    vectors_of,
    write_video,
)

TABLE = "t.parquet"
OUTPUTS = pytest.mark.parametrize(("out", "every"), [(TABLE, None), (TABLE, 1), ("arrays", 1)])


@pytest.fixture(autouse=True)
def days(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(embed_videos, "num_parts", num_rows_of)
    for seed, name in enumerate(["monday/a", "monday/b", "tuesday/c"]):
        write_video(f"{name}.avi", seed, 5)


def stored(out):
    """Return the rows by the videos' stems."""
    if out != TABLE:
        return {path.stem: np.load(path) for path in Path(out).rglob("*.npy")}
    groups = pd.read_parquet(out).groupby("video")["embedding"]
    assert len({Path(video).stem for video, _ in groups}) == len(groups)
    return {Path(video).stem: np.stack(rows) for video, rows in groups}


def assert_fresh(out, every, others=()):
    videos, rows = [*Path().glob("*day/*.avi")], stored(out)
    assert rows.keys() - {*others} == {video.stem for video in videos} - {*others}
    for video in videos:
        np.testing.assert_array_equal(rows[video.stem], vectors_of(video, every))


def stopping_after(num_rows):
    calls = count()

    def stop():
        if next(calls) == num_rows:
            raise KeyboardInterrupt

    return MadeUpEncoder(stop)


@OUTPUTS
def test_only_new_content_is_embedded(out, every, tmp_path):
    embed("monday", out, every)
    assert {video for video, _ in embed("tuesday", out, every)} == {"tuesday/c.avi"}
    Path("monday/a.avi").rename("monday/renamed.avi")
    shutil.copy("monday/b.avi", "tuesday/copy.avi")
    os.utime("tuesday/c.avi", (1, 1))
    Path("link").symlink_to("tuesday")

    assert embed(f"{tmp_path}/monday tuesday", out, every) == []
    assert embed("link", out, every) == []
    write_video("monday/b.avi", 9, 3)
    assert {video for video, _ in embed("monday", out, every)} == {"monday/b.avi"}

    assert_fresh(out, every)
    assert not [*Path().glob(f"{TABLE}.*")]


@OUTPUTS
def test_a_deleted_video_keeps_its_rows_and_a_damaged_one_loses_them(out, every):
    embed("monday tuesday", out, every)
    Path("monday/a.avi").unlink()
    Path("monday/b.avi").write_text("damaged")

    embed("monday tuesday", out, every)

    assert stored(out).keys() == {"a", "c"}


@OUTPUTS
def test_an_interrupted_run_outlives_other_runs_and_a_renaming(out, every):
    with pytest.raises(KeyboardInterrupt):
        embed("monday", out, every, stopping_after(7 if every else 1))
    with pytest.raises(KeyboardInterrupt):
        embed("monday", out, every, stopping_after(0))
    embed("tuesday", out, every)
    Path("monday/b.avi").rename("monday/d.avi")

    computed = embed("monday", out, every)

    assert computed == [("monday/d.avi", index) for index in ([2, 3, 4] if every else [0])]
    assert_fresh(out, every)
    assert not [*Path().glob(f"{TABLE}.*"), *Path().glob("*/.motion/unfinished/*")]


@OUTPUTS
def test_a_video_that_changes_meanwhile_gets_no_rows(out, every):
    embed("tuesday", out, every)

    embed("monday/a.avi", out, every, MadeUpEncoder(lambda: write_video("monday/a.avi", 8, 5)))

    assert stored(out).keys() == {"c"}


@OUTPUTS
@pytest.mark.parametrize("change", ["digest", "settings", "every", "shown"])
def test_other_features_are_never_mixed_in(out, every, change):
    embed("monday", out, every)
    encoder = MadeUpEncoder()
    encoder.description = Description("made_up", "2" if change == "digest" else "1")
    if change == "settings":
        encoder.description.settings["size"] = 2
    options = {"every": (2, None), "shown": (1, 9)}.get(change, (every, None))

    with pytest.raises(ConfigError, match="another -o"):
        embed("tuesday", out, options[0], encoder, options[1])

    assert stored(out).keys() == {"a", "b"}


def test_equal_names_in_other_working_folders_are_other_videos(monkeypatch):
    write_video("tuesday/a.avi", 7)
    monkeypatch.chdir("monday")
    embed(".", f"../{TABLE}")
    monkeypatch.chdir("../tuesday")
    shutil.rmtree("../monday")

    embed(".", f"../{TABLE}")

    videos = pd.read_parquet(f"../{TABLE}")["video"].tolist()
    assert videos == ["monday/a.avi", "monday/b.avi", "tuesday/a.avi", "tuesday/c.avi"]


def test_a_moved_project_keeps_its_rows(monkeypatch, tmp_path):
    embed("monday tuesday", TABLE)
    moved = tmp_path.rename(tmp_path.with_name(f"{tmp_path.name}_moved"))
    monkeypatch.chdir(moved)
    write_video("tuesday/d.avi", 7)

    assert embed("tuesday", TABLE) == [("tuesday/d.avi", 0)]
    assert all(Path(video).exists() for video in pd.read_parquet(TABLE)["video"])


def test_a_copied_project_has_each_video_once(monkeypatch, tmp_path):
    embed("monday", TABLE)
    monkeypatch.chdir(shutil.copytree(tmp_path, tmp_path.with_name(f"{tmp_path.name}_copy")))

    assert embed("monday", TABLE) == []
    assert pd.read_parquet(TABLE)["video"].tolist() == ["monday/a.avi", "monday/b.avi"]


def test_identical_videos_in_two_working_folders_both_get_rows(monkeypatch):
    shutil.copy("monday/a.avi", "tuesday")
    for day in ("monday", "../tuesday"):
        monkeypatch.chdir(day)
        embed("a.avi", f"../{TABLE}")

    assert len(pd.read_parquet(f"../{TABLE}")) == 2


def test_a_table_of_two_folders_is_no_copy_of_its_namesake(monkeypatch):
    shutil.copy("monday/a.avi", "tuesday")
    for day in ("monday", "../tuesday"):
        monkeypatch.chdir(day)
        embed("a.avi", TABLE)
    embed("a.avi", f"../monday/{TABLE}")
    monkeypatch.chdir("../monday")

    embed("b.avi", TABLE)

    assert len(pd.read_parquet(TABLE)) == 3


def test_a_copied_recording_is_not_read_for_each_batch(monkeypatch, tmp_path):
    monkeypatch.setattr("pipelines.features.embedding.table_store.BATCH_SIZE", 1)
    embed("tuesday", TABLE, 1)
    monkeypatch.chdir(shutil.copytree(tmp_path, tmp_path.with_name(f"{tmp_path.name}_copy")))
    os.utime("tuesday/c.avi", (1, 1))  # As after `cp -r`.
    counted_digest = Mock(wraps=file_digest)
    monkeypatch.setattr("pipelines.video.video_versions.file_digest", counted_digest)

    assert embed("tuesday", TABLE, 1) == []
    assert counted_digest.call_count <= 2


@pytest.mark.parametrize("statement", ["import layers", "from . import layers"])
@pytest.mark.parametrize("init", ["", "from . import losses"])
def test_a_backbones_hash_depends_on_its_code_and_not_on_its_path(statement, init, tmp_path):
    Path("nets").mkdir()
    for name, text in {"__init__": init, "net": statement, "layers": "", "losses": "x = 1"}.items():
        Path(f"nets/{name}.py").write_text(text)

    def digests():
        references = "nets/net.py:build", f"{tmp_path}/nets/net.py:build"
        return {Description("", "").with_code(reference).code_digest for reference in references}

    before = digests()
    Path("nets/layers.py").write_text("width = 8")

    assert len(before) == len(digests()) == 1
    assert digests() != before


@pytest.mark.parametrize("name", ["note", "predicted"])
def test_a_users_column_is_kept(name):
    embed("monday", TABLE)
    pq.write_table(pq.read_table(TABLE).append_column(name, pa.array(["x", "y"])), TABLE)

    embed("tuesday", TABLE)

    assert pq.read_table(TABLE)[name].to_pylist() == ["x", "y", None]


@OUTPUTS
def test_swapped_videos_swap_their_rows(out, every):
    embed("monday", out, every)
    for old, new in ("ax", "ba", "xb"):
        Path(f"monday/{old}.avi").rename(f"monday/{new}.avi")

    assert {video for video, _ in embed("monday tuesday", out, every)} == {"tuesday/c.avi"}
    assert_fresh(out, every)
    assert not [*Path().rglob("*replaced")]


@pytest.mark.parametrize(
    ("commands", "names"),
    [
        (["study", "study/1", "study/2/b.avi"], "1/a 1/cam 2/b 2/cam a cam"),
        (["study/1/a.avi", "study/2/b.avi", "study"], "1/a 1/cam 2/b 2/cam a b"),
        (["study/1/a.avi", "study/1/a.avi study/2/b.avi"], "a b"),
        (["linked", "linked study/2"], "b cam day/a day/cam"),
    ],
)
def test_given_folders_name_new_arrays_and_existing_ones_stay(commands, names):
    for seed, name in enumerate(["1/a", "1/cam", "2/b", "2/cam"]):
        write_video(f"study/{name}.avi", seed)
    Path("linked").mkdir()
    Path("linked/day").symlink_to("../study/1")

    computed = [row for paths in commands for row in embed(paths, "arrays", 1)]

    assert {*Path().rglob("*.npy")} == {Path(f"arrays/{name}.npy") for name in names.split()}
    assert len(computed) == len({Path(video).resolve() for video, _ in computed})


def test_a_replaced_video_leaves_no_outdated_array():
    embed("monday/a.avi", "arrays", 1)
    embed(".", "arrays", 1)
    write_video("monday/a.avi", 9)

    embed("monday", "arrays", 1)

    assert [*Path().rglob("a.npy")] == [Path("arrays/a.npy")]
    assert_fresh("arrays", 1)


def test_an_output_within_another_is_left_alone():
    embed("monday/a.avi", "arrays/fine", 0.5)
    fine = Path("arrays/fine/a.npy").read_bytes()

    embed("monday/a.avi", "arrays", 1)

    assert Path("arrays/fine/a.npy").read_bytes() == fine
    np.testing.assert_array_equal(np.load("arrays/a.npy"), vectors_of("monday/a.avi", 1))


def test_an_emptied_array_is_embedded_again():
    embed("monday tuesday", "arrays", 1)
    Path("arrays/a.npy").write_bytes(b"")

    embed("monday", "arrays", 1)

    assert_fresh("arrays", 1)


def test_listed_videos_keep_their_folders():
    write_video("tuesday/a.avi", 7)

    embed("monday/a.avi tuesday/a.avi", "arrays", 1)

    assert sorted(path.parent.name for path in Path().rglob("a.npy")) == ["monday", "tuesday"]


def test_no_array_is_read_if_nothing_is_new(monkeypatch):
    embed("monday", "arrays", 1)
    os.utime("monday/a.avi", (1, 1))
    monkeypatch.setattr("pipelines.io.written_files.file_digest", None)

    assert embed("monday", "arrays", 1) == []


def test_an_edited_array_is_not_overwritten():
    embed("monday", "arrays", 1)
    np.save("arrays/a.npy", np.ones(3))
    write_video("monday/a.avi", 9)

    with pytest.raises(ConfigError, match=r"a\.npy"):
        embed("monday", "arrays", 1)


def test_arrays_stay_inside_their_folder_and_follow_a_conversion(monkeypatch):
    monkeypatch.chdir("monday")
    embed(". ../tuesday", "arrays", 1)
    Path("a.avi").unlink()
    write_video("a.mkv", 7, 2)

    embed(". ../tuesday", "arrays", 1)

    assert sorted(path.parent.name for path in Path("..").rglob("*.npy")) == ["arrays"] * 3
    assert len(np.load("arrays/a.npy")) == 2


def test_a_table_of_0_16_is_reused():
    a = "monday/a.avi"
    cells = {"video_id": [a], "video": [a], "predicted": [""], "probabilities": [[1.0]]}
    cells |= dict.fromkeys(["start", "end"], pa.nulls(1, pa.float64()))
    versions = json.dumps({a: [sampled_digest(Path(a)), *size_and_time(a)]})
    stamp = {"model": "1", "classes": '[""]', "folder": str(Path.cwd()), "versions": versions}
    table = pa.table(cells | {"embedding": [*vectors_of(a)]}, metadata={"stamp": json.dumps(stamp)})
    pq.write_table(table, TABLE)
    ((_, hits),) = search(
        [Embedding("query", vectors_of(a)[0])], [FeatureTable(Path(TABLE))], 5
    ).rankings

    assert [hit.video for hit in hits] == [a]
    assert embed("monday tuesday", TABLE) == [("monday/b.avi", 0), ("tuesday/c.avi", 0)]
    assert_fresh(TABLE, None)
    assert "predicted" not in pd.read_parquet(TABLE)


def test_an_array_of_0_16_is_reused_unless_its_video_is_newer():
    embed("monday", "arrays", 1)
    for path in Path("arrays/.motion").glob("*.written"):
        record = json.loads(path.read_text())
        record["origin"]["digest"] = record["origin"]["digest"][:16]
        del record["origin"]["status"]
        path.write_text(json.dumps(record))
    os.utime("monday/b.avi", (2e9, 2e9))

    assert {video for video, _ in embed("monday", "arrays", 1)} == {"monday/b.avi"}


def test_search_equals_a_ranking_of_all_rows(monkeypatch):
    monkeypatch.setattr("pipelines.features.embedding.table_store.BATCH_SIZE", 3)
    embed("monday", "1.parquet", 1)
    embed("monday/b.avi tuesday", "2.parquet", 1)
    embed("monday tuesday", TABLE, 1)
    query, rows = np.float32([0.5, -0.5, 0.5, 0.5]), pd.read_parquet(TABLE)
    rows["similarity"] = np.stack(rows["embedding"]) @ query

    tables = [FeatureTable(Path(name)) for name in ("1.parquet", "2.parquet")]
    ((_, hits),) = search([Embedding("query", query)], tables, 9).rankings

    best = rows.nlargest(9, "similarity")[["video", "start"]].to_numpy().tolist()
    assert [[hit.video, hit.start] for hit in hits] == best


def run_with_fault(out, every, fault, number):
    """Embed all videos in this child process, until the fault happens."""
    calls = count()

    def kill(*_):
        if next(calls) == number:
            os.kill(os.getpid(), signal.SIGKILL)

    if fault == "kill":  # Python audits each opening, renaming and removal of a file.
        sys.addaudithook(lambda event, _: event in ("open", "os.rename", "os.remove") and kill())
    elif fault == "full disk":
        import resource

        signal.signal(signal.SIGXFSZ, signal.SIG_IGN)
        resource.setrlimit(resource.RLIMIT_FSIZE, (number * 50,) * 2)
    with suppress(PipelineError, OSError):
        embed("monday tuesday", out, every)
    os._exit(0)


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore:This process.*multi-threaded")
@pytest.mark.parametrize("seed", os.environ.get("FAULT_SEEDS", "0").split())
@OUTPUTS
def test_edits_and_faults_leave_the_rows_of_a_fresh_run(out, every, seed, monkeypatch):
    monkeypatch.setattr(growing_table, "BATCH_SIZE", 2)
    rng, context, gone = random.Random(seed), multiprocessing.get_context("fork"), set()
    for step in range(10, 40):
        video, new = rng.choice(sorted(Path().glob("*day/*.avi"))), f"monday/{step}.avi"
        edit = rng.choice(["add", "add", "rename", "copy", "replace", "delete"])
        if edit in ("add", "replace"):
            write_video(new if edit == "add" else video, step, rng.randint(1, 7))
        elif edit == "copy":
            shutil.copy(video, new)
        elif video.stem not in "ac":  # No folder becomes empty.
            gone.add(video.stem)
            video.rename(new) if edit == "rename" else video.unlink()
        fault = rng.choice(["kill", "kill", "full disk", "two commands"])
        arguments = out, every, fault, rng.randrange(120)
        children = [
            context.Process(target=run_with_fault, args=arguments)
            for _ in range(1 + (fault == "two commands"))
        ]
        for child in children:
            child.start()
        for child in children:
            child.join()
            assert child.exitcode in (0, -signal.SIGKILL)
        if step % 3 == 0:
            embed("monday tuesday", out, every)
            assert_fresh(out, every, gone)
    assert embed("monday tuesday", out, every) == []


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore:This process.*multi-threaded")
@OUTPUTS
def test_a_killed_run_loses_only_its_last_seconds(out, every, monkeypatch):
    monkeypatch.setattr(growing_table, "SAVE_SECONDS", 0)
    calls, num_done = count(), 7 if every else 1
    encoder = MadeUpEncoder(lambda: next(calls) == num_done and os._exit(9))
    arguments = "monday", out, every, encoder
    (child := multiprocessing.get_context("fork").Process(target=embed, args=arguments)).start()
    child.join()

    assert len(embed("monday", out, every)) == (10 if every else 2) - num_done

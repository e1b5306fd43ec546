"""A table of features survives what people do with tables, files and projects."""

import json
import os
import random
import shutil
from pathlib import Path

import numpy as np
import pandas as pd
import pyarrow as pa
import pyarrow.parquet as pq
import pytest

from pipelines.features.embedding import embed_videos, growing_table, table_store
from pipelines.features.embedding.search import search
from pipelines.features.embedding.table_store import FeatureTable, has_embeddings
from pipelines.features.encoders.encoder import Embedding
from pipelines.features.encoders.encoder_description import Description
from pipelines.io.errors import ConfigError, PipelineError
from pipelines.video.video_versions import version_of
from tests.unit.features.made_up_encoder import (
    MadeUpEncoder,
    embed,
    num_rows_of,
    vectors_of,
    write_video,
)

TABLE = "t.parquet"
VIDEOS = ["videos/a.avi", "videos/b.avi"]


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch):
    (tmp_path / "project").mkdir()
    monkeypatch.chdir(tmp_path / "project")
    monkeypatch.setattr(embed_videos, "num_parts", num_rows_of)
    for seed, video in enumerate(VIDEOS):
        write_video(video, seed, 3)


def edit(change, path=TABLE):
    change(pd.read_parquet(path)).to_parquet(path)


def hits(path=TABLE):
    query = Embedding("query", np.float32([0.5, 0.5, 0.5, 0.5]))
    return search([query], [FeatureTable(Path(path))], 1000).rankings[0].hits


def found_videos(path=TABLE):
    return sorted({hit.video for hit in hits(path)})


def labels(path=TABLE):
    return pd.read_parquet(path).dropna(subset="label").set_index("video")["label"].to_dict()


def edit_at_random(rng, table, ledger):
    """Edit a table with pandas. `ledger` has each content's label; return the dropped contents."""
    rows, dropped = pd.read_parquet(table), set()
    contents = {video: (table.parent / video).read_text() for video in rows["video"]}
    action = rng.choice(["merge", "merge", "sort", "filter", "concat"])
    if action == "merge":
        ledger |= {text: f"{rng.random():.3f}" for text in rng.sample([*contents.values()], 2)}
        notes = pd.DataFrame({"video": [*contents], "status": map(ledger.get, contents.values())})
        rows = rows.drop(columns="status", errors="ignore").merge(notes, on="video")
    elif action == "sort":
        rows = rows.sample(frac=1, random_state=rng.randrange(100))
    elif action == "filter":
        video = rng.choice([*contents])
        rows, dropped = rows[rows["video"] != video], {contents[video]}
    else:
        rows = pd.concat([rows[2:], rows[:2]])
    rows.to_parquet(table)
    return dropped


def act_at_random(rng, project, number, tmp_path):
    """Change the videos, or move or copy the project; return its folder."""
    first, second = rng.sample(sorted(project.glob("videos/**/*.avi")), 2)
    new = project / rng.choice(["videos", "videos/day"]) / f"{number}.avi"
    new.parent.mkdir(exist_ok=True)
    action = rng.choice(["add", "rename", "swap", "replace", "move", "copy"])
    if action in ("add", "replace"):
        write_video(new if action == "add" else first, number, rng.randint(1, 4))
    elif action in ("rename", "swap"):
        first.rename(new)
        if action == "swap":
            second.rename(first)
            new.rename(second)
    else:
        transfer = shutil.move if action == "move" else shutil.copytree
        project = Path(transfer(project, tmp_path / f"{number}/project"))
    return project


@pytest.mark.slow
@pytest.mark.parametrize("seed", os.environ.get("EDIT_SEEDS", "0").split())
@pytest.mark.parametrize(("name", "every"), [(TABLE, None), (f"out/{TABLE}", 1)])
def test_random_actions_leave_a_fresh_table_with_the_users_cells(
    name, every, seed, tmp_path, monkeypatch
):
    for module in (table_store, growing_table):
        monkeypatch.setattr(module, "BATCH_SIZE", 5)
    rng, ledger, project = random.Random(seed), {}, Path.cwd()
    embed("videos", name, every)
    embedded = {Path(video).read_text() for video in VIDEOS}
    for step in range(10, 250, 10):
        if rng.random() < 0.6:
            for content in edit_at_random(rng, project / name, ledger):
                ledger.pop(content, None)
                embedded.remove(content)
        for number in range(step, step + rng.randint(1, 3)):
            project = act_at_random(rng, project, number, tmp_path)
        os.chdir(rng.choice([project, project.parent, project / "videos"]))
        spell = rng.choice([str, os.path.relpath])

        computed = embed(spell(project / "videos"), spell(project / name), every)

        assert not embedded & {Path(video).read_text() for video, _ in computed}
        rows, table = pd.read_parquet(project / name), project / name
        videos = {os.path.relpath(path, table.parent): path for path in project.rglob("*.avi")}
        # A video that was both renamed and replaced counts as deleted, and so keeps its rows. So
        # does the original of a video that was renamed or replaced in a copy of the project.
        digests = {version_of(str(path)).digest for path in videos.values()}
        is_deleted = ~rows["_motion_digest"].isin(digests)
        is_original = [(table.parent / video).exists() for video in rows["video"]]
        if (is_extra := ~rows["video"].isin(videos) & (is_deleted | np.array(is_original))).any():
            (rows := rows[~is_extra]).to_parquet(table)
        assert {*rows["video"]} == {*videos}
        for video, group in rows.sort_values("start").groupby("video"):
            vectors = vectors_of(videos[video], every)
            np.testing.assert_array_equal(np.stack(group["embedding"]), vectors)
            cells = {*group.get("status", pd.Series([None])).fillna("")}
            assert cells == {ledger.get(videos[video].read_text(), "")}
        assert {Path(hit.video).resolve() for hit in hits(table)} == {*videos.values()}
        embedded = {path.read_text() for path in videos.values()}


def as_other_programs_save_it(table):
    """Use the types of Polars, without metadata."""
    kinds = {pa.string(): pa.large_string(), table["embedding"].type: pa.large_list(pa.float32())}
    return table.cast(pa.schema((one.name, kinds.get(one.type, one.type)) for one in table.schema))


@pytest.mark.parametrize(
    "change",
    [
        lambda rows: rows.dropna(axis=1),
        lambda rows: rows.set_index("video"),
        lambda rows: rows.astype({"video": "category"}),
        lambda rows: rows.merge(pd.DataFrame({"video": VIDEOS * 2, "digest": range(4)})),
        lambda rows: as_other_programs_save_it(pa.table(rows)).to_pandas(
            types_mapper=pd.ArrowDtype
        ),
    ],
)
def test_an_edited_table_is_searched_and_grows(change):
    embed("videos", TABLE)
    before = hits()
    rows = change(pd.read_parquet(TABLE))
    pq.write_table(pa.table(rows).replace_schema_metadata(), TABLE)

    assert hits() == before
    write_video("videos/c.avi", 2)
    assert embed("videos", TABLE) == [("videos/c.avi", 0)]
    assert len(pd.read_parquet(TABLE)) == len(rows) + 1


def test_a_table_in_half_precision_is_searched():
    embed("videos", TABLE)
    before = [hit.video for hit in hits()]

    vectors = [vector.astype("float16") for vector in pd.read_parquet(TABLE)["embedding"]]
    edit(lambda rows: rows.assign(embedding=vectors))

    assert [hit.video for hit in hits()] == before


@pytest.mark.parametrize(
    ("column", "change"),
    [
        ("embedding", lambda cells: cells * 2),
        ("embedding", lambda cells: cells[::-1].to_numpy()),
        ("embedding", lambda cells: cells.mask(cells.index == 1)),
        ("start", lambda cells: cells + 1),
        ("end", lambda cells: "soon"),
        ("video", lambda cells: cells.mask(cells.index == 1)),
        ("_motion_model", lambda cells: "mine"),
        ("_motion_digest", None),
    ],
)
def test_an_edit_of_our_column_is_named_before_any_work(column, change):
    embed("videos", TABLE, 1)
    edit(
        lambda rows: (
            rows.assign(**{column: change(rows[column])}) if change else rows.drop(columns=column)
        )
    )
    write_video("videos/c.avi", 2)
    encoder = MadeUpEncoder()

    for command in (hits, lambda: embed("videos", TABLE, 1, encoder)):
        with pytest.raises(ConfigError, match=f"column {column}"):
            command()
    assert not encoder.computed


@pytest.mark.parametrize(("digest", "every", "named"), [("2", 1, "other"), ("1", 2, "every")])
def test_rows_of_two_requests_are_refused(digest, every, named):
    embed("videos/a.avi", TABLE, 1)
    (encoder := MadeUpEncoder()).description = Description("other", digest)
    embed("videos/b.avi", "b.parquet", every, encoder)
    edit(lambda rows: pd.concat([rows, pd.read_parquet("b.parquet")]))

    with pytest.raises(ConfigError, match=f"found .*{named}"):
        hits()


@pytest.mark.parametrize("out", ["all.parquet", TABLE, "../all.parquet", "deep/er/all.parquet"])
def test_tables_of_two_folders_are_concatenated_anywhere(out):
    write_video("other/videos/a.avi", 7)
    embed("videos", TABLE)
    embed("other/videos", f"other/{TABLE}")
    Path(out).parent.mkdir(parents=True, exist_ok=True)

    pd.concat(map(pd.read_parquet, [TABLE, f"other/{TABLE}"])).to_parquet(out)

    assert found_videos(out) == ["other/videos/a.avi", *VIDEOS]
    assert embed("videos", out) == []
    assert len(pd.read_parquet(out)) == 3


def test_a_table_that_moves_alone_finds_its_videos_and_shares_rows_with_a_copy():
    embed("videos", TABLE)
    Path("out").mkdir()
    moved = shutil.move(TABLE, "out")
    shutil.copy(VIDEOS[0], "videos/copy.avi")

    assert found_videos(moved) == VIDEOS
    assert embed("videos/copy.avi", moved) == []
    assert found_videos(moved) == [*VIDEOS, "videos/copy.avi"]


def test_a_moved_project_finds_the_videos_that_stayed(tmp_path):
    write_video("../data/c.avi", 2)
    embed("videos ../data", TABLE)

    os.chdir(shutil.move(Path.cwd(), tmp_path / "deep/er"))

    assert found_videos() == [(tmp_path / "data/c.avi").as_posix(), *VIDEOS]


@pytest.mark.parametrize("is_first_copied", [False, True])
def test_a_table_beside_other_videos_of_the_same_names_keeps_its_rows(is_first_copied):
    embed("videos", TABLE)
    originals = [Path(video).resolve().as_posix() for video in VIDEOS]
    os.chdir(shutil.copytree(".", "../other"))
    for video in VIDEOS[is_first_copied:]:
        write_video(video, 7, 3)
    expected = [*originals[is_first_copied:], *VIDEOS[:is_first_copied]]

    assert found_videos() == expected
    embed("videos", TABLE)
    assert len(pd.read_parquet(TABLE)) == 4 - is_first_copied


@pytest.mark.parametrize("transfer", [shutil.move, shutil.copytree])
@pytest.mark.parametrize("out", ["all.parquet", "out/all.parquet", "videos/all.parquet"])
def test_a_table_that_was_saved_elsewhere_follows_its_project(out, transfer, tmp_path):
    write_video("more/c.avi", 2)
    embed("videos", f"out/{TABLE}")
    embed("more", f"more/{TABLE}")
    pd.concat(map(pd.read_parquet, [f"out/{TABLE}", f"more/{TABLE}"])).to_parquet(out)

    os.chdir(transfer(Path.cwd(), tmp_path / "new"))

    assert found_videos(out) == ["more/c.avi", *VIDEOS]
    assert embed("videos more", out) == []
    assert len(pd.read_parquet(out)) == 3


def test_cells_wait_for_their_video_and_never_pass_to_its_namesake():
    embed("videos", TABLE)
    edit(lambda rows: rows.assign(label=["x", "y"]))
    Path("videos").rename("archive")
    write_video(VIDEOS[0], 7)

    embed("videos", TABLE)
    assert labels() == {VIDEOS[1]: "y"}

    assert embed("archive", TABLE) == []
    assert labels() == {"archive/a.avi": "x", "archive/b.avi": "y"}


def test_of_identical_videos_the_renamed_one_keeps_its_cells():
    shutil.copy(*VIDEOS)
    embed("videos", TABLE)
    edit(lambda rows: rows.assign(label=["x", "y"]))
    Path(VIDEOS[1]).rename("videos/c.avi")

    embed("videos", TABLE)

    assert labels() == {VIDEOS[0]: "x", "videos/c.avi": "y"}


def test_an_edit_during_a_command_is_kept_and_so_is_the_work():
    embed(VIDEOS[0], TABLE)
    encoder = MadeUpEncoder(lambda: edit(lambda rows: rows.assign(label="x")))

    with pytest.raises(PipelineError, match="again"):
        embed("videos", TABLE, encoder=encoder)

    assert embed("videos", TABLE) == []
    assert (labels(), found_videos()) == ({VIDEOS[0]: "x"}, VIDEOS)


def test_without_locks_two_commands_lose_no_rows(monkeypatch):
    def refuse(file):
        raise OSError

    monkeypatch.setattr("pipelines.io.system.lock", refuse)

    with pytest.raises(PipelineError, match="again"):
        embed(VIDEOS[0], TABLE, encoder=MadeUpEncoder(lambda: embed(VIDEOS[1], TABLE)))

    assert embed("videos", TABLE) == []
    assert found_videos() == VIDEOS


def test_a_linked_table_grows_with_its_mode_unless_it_is_read_only():
    embed(VIDEOS[0], target := f"shared/{TABLE}")
    Path(TABLE).symlink_to(target)
    Path(target).chmod(0o444)
    encoder = MadeUpEncoder()
    assert embed(VIDEOS[0], TABLE) == []
    with pytest.raises(PipelineError, match="read-only"):
        embed("videos", TABLE, encoder=encoder)
    Path(target).chmod(0o660)

    assert embed("videos", TABLE, encoder=encoder) == [(VIDEOS[1], 0)]

    assert Path(target).stat().st_mode & 0o777 == 0o660
    assert found_videos(target) == found_videos() == VIDEOS


def write_table_of_0_17(path, names, **cells):
    digests, statuses = zip(*map(version_of, names), strict=True)
    columns = {"video_id": names, "video": names}
    columns |= dict.fromkeys(["start", "end"], pa.nulls(len(names), pa.float64()))
    columns |= {"embedding": [vectors_of(name)[0] for name in names]}
    columns |= {"digest": digests, "status": statuses} | cells
    request = json.dumps({"every_seconds": None, "window_seconds": None})
    stamp = {"encoder": "made_up", "model": "1", "settings": "{}", "request": request}
    text = json.dumps(stamp | {"folder": Path.cwd().as_posix()})
    Path(path).parent.mkdir(exist_ok=True)
    pq.write_table(pa.table(columns, metadata={"stamp": text, "PANDAS_ATTRS": text}), path)


@pytest.mark.parametrize("transfer", [None, shutil.move, shutil.copytree])
@pytest.mark.parametrize("spell", [str, os.path.abspath])
def test_a_table_of_0_17_grows_wherever_its_project_is(transfer, spell, tmp_path):
    write_table_of_0_17(path := f"out/{TABLE}", [*map(spell, VIDEOS)], label=["x", "y"])
    edit(lambda rows: rows.assign(status=["ok", "blurred"]), path)
    if transfer:
        os.chdir(transfer(Path.cwd(), tmp_path / "new"))

    assert found_videos(path) == (VIDEOS if transfer else [*map(spell, VIDEOS)])
    assert embed("videos", path) == []
    assert labels(path) == {"../videos/a.avi": "x", "../videos/b.avi": "y"}
    assert pd.read_parquet(path)["status"].tolist() == ["ok", "blurred"]


@pytest.mark.parametrize(("every", "value"), [(None, 0), (None, -1), (1, 0)])
def test_filling_the_empty_cells_of_a_merged_table_changes_no_time(every, value):
    embed("videos", TABLE, every)
    before, notes = hits(), pd.DataFrame({"video": VIDEOS[:1], "count": 3})
    edit(lambda rows: rows.merge(notes, how="left").fillna(value))

    assert hits() == before
    write_video("videos/c.avi", 2)
    assert {video for video, _ in embed("videos", TABLE, every)} == {"videos/c.avi"}
    rows = pd.read_parquet(TABLE)
    assert rows["end"].isna().all() == (every is None)
    assert rows.groupby("video")["count"].first().tolist()[:2] == [3, value]


def test_a_table_of_0_17_without_metadata_is_repaired_as_its_refusal_says():
    write_table_of_0_17(TABLE, VIDEOS)
    before = hits()
    edit(lambda rows: rows.merge(pd.DataFrame({"video": VIDEOS, "label": "x"})))
    assert has_embeddings(Path(TABLE))  # Otherwise it would be scored without the check for leaks.
    with pytest.raises(ConfigError) as refusal:
        hits()

    embed(VIDEOS[0], "one.parquet")
    table = pd.read_parquet(TABLE)
    exec(str(refusal.value).rpartition("pandas: ")[2], {"pd": pd, "table": table})
    table.to_parquet(TABLE)

    assert hits() == before
    assert embed("videos", TABLE) == []
    assert [name for name in pd.read_parquet(TABLE) if name[0] != "_"][5:] == ["label"]


def test_a_concatenated_table_of_0_17_gets_the_advice_to_convert_it():
    write_table_of_0_17("old.parquet", VIDEOS[:1])
    embed(VIDEOS[1], TABLE)
    edit(lambda rows: pd.concat([rows, pd.read_parquet("old.parquet")]))

    with pytest.raises(ConfigError, match=r"0\.17, convert"):
        hits()


def test_standardised_vectors_of_0_17_are_refused():
    write_table_of_0_17(TABLE, VIDEOS)
    edit(lambda rows: rows.assign(embedding=rows["embedding"] * 2))

    with pytest.raises(ConfigError, match="column embedding"):
        hits()

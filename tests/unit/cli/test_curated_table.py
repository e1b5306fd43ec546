"""The table of `motion inspect` as a dataset."""

import csv
import random
import shutil
from pathlib import Path

import pandas as pd
import pytest

from pipelines import evaluate, inspect_videos
from pipelines.cli.extract_inputs import find_videos
from pipelines.cli.probe_clips import list_probe_clips
from pipelines.cli.train import read_dataset_options, write_settings
from pipelines.io.curated_table import cell_of, kept_videos
from pipelines.io.errors import DatasetError
from pipelines.labs.annotations.annotation_table import read_annotations
from pipelines.labs.datasets import curation
from pipelines.labs.datasets.random_splits import update_annotations
from pipelines.labs.labelling.labelled_clips import ClipFolder
from pipelines.runner.datasets.catalog import list_videos
from pipelines.runner.offline import read_quietly
from pipelines.settings.datasets import CsvOptions
from pipelines.video import video_paths
from pipelines.video.related_videos import Relations
from tests.footage import footage, write
from tests.searches import motion as run

TABLE = Path("inspect.csv")
COPY, SOURCE = "clips/a/other/copy.avi", "clips/a/day0/0.avi"


@pytest.fixture(autouse=True)
def _in_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def inspect_clips():
    """Inspect two classes of three days, and a mirrored, trimmed copy in a group of its own."""
    for seed in range(6):
        write(Path(f"clips/{'ab'[seed % 2]}/day{seed // 2}/{seed}.avi"), footage(seed, 2, seed))
    write(Path(COPY), [frame[:, ::-1].copy() for frame in footage(0, 2)[10:]])
    return inspect_videos("clips").set_index("video")


def edit(change):
    """Save the table as a German spreadsheet does, in another order."""
    table = pd.read_csv(TABLE, sep=None, engine="python", encoding="utf-8-sig", dtype=str)
    table = change(table.set_index("video"))
    table.iloc[::-1].to_csv(TABLE, sep=";", encoding="utf-8-sig", lineterminator="\r\n")


def roles(**options):
    stanza = read_quietly([{"datasets": {"mine": {"root": str(TABLE), **options}}}]).datasets[
        "mine"
    ]
    update_annotations("mine", stanza)
    return {f"clips/{video.path}": video.roles for video in list_videos("mine", stanza).videos}


@pytest.mark.slow
def test_each_command_reads_the_kept_videos_and_pretraining_no_test_video():
    table = inspect_clips()
    kept = table[table["keep"] == "yes"]
    edit(lambda cells: cells.replace({"yes": "WAHR", "no": "FALSCH"}))

    assert table.index.difference(kept.index).tolist() == [COPY]
    assert table["split1"][COPY] == table["split1"][SOURCE]
    assert kept.groupby("group")["split1"].nunique().max() == 1
    assert {*kept["label"][kept["split1"] == "test"]} == {"a", "b"}
    assert roles() == {video: {"split1": role} for video, role in kept["split1"].items()}
    assert {*roles(labels="none")} == {*kept.index[kept["split1"] == "train"]}
    assert {*video_paths.list_videos([str(TABLE)])} == {*kept.index}
    assert len(find_videos([TABLE]).files) == len(kept)
    options = read_dataset_options(TABLE)
    assert len(ClipFolder(Path(options.root), None, options.annotations).clips) == len(kept)
    assert {*evaluate("builtin", TABLE).predictions["video"]} == {
        *kept.index[kept["split1"] == "test"]
    }
    assert write_settings(TABLE, None, None)[0] == "inspect"
    run(f"embed {TABLE} -o kept.parquet")
    assert len(pd.read_parquet("kept.parquet")) == len(kept)


@pytest.mark.slow
def test_edits_outlast_inspections_and_a_copy_across_the_split_is_not_trained_on(caplog):
    inspect_clips()

    def change(cells):
        cells["split1"] = ["test" if "day0" in video else "train" for video in cells.index]
        cells.loc[COPY, ["keep", "Note"]] = "yes", "mine"
        cells.loc["clips/b/day1/3.avi", "label"] = "a"
        return cells.drop("clips/a/day2/4.avi")

    edit(change)
    inspect_videos("clips/a/day1")
    shutil.copy("clips/b/day0/1.avi", "clips/b/day0/1 again.avi")
    table = inspect_videos("clips").set_index("video")

    assert table.loc[COPY, ["keep", "split1"]].tolist() == ["yes", "train"]
    assert table["note"][COPY] == "mine"
    assert table["label"]["clips/b/day1/3.avi"] == "a"
    assert table["keep"]["clips/a/day2/4.avi"] == "no"
    assert table.loc["clips/b/day0/1 again.avi", ["keep", "split1"]].tolist() == ["no", ""]
    assert "divides" in caplog.text
    assert roles()[COPY] == {"split1": "withheld"}

    Path("clips/b/day0/1.avi").unlink()
    assert inspect_videos("clips").set_index("video")["keep"]["clips/b/day0/1 again.avi"] == "yes"

    edit(lambda cells: cells.drop(columns="split1"))
    assert all(len(by_split) > 1 for by_split in roles().values())
    assert "4.avi" in TABLE.read_text("utf-8-sig")


@pytest.mark.slow
def test_a_table_elsewhere_keeps_its_subjects_together_and_its_edits(monkeypatch):
    rows = [(f"{seed}.avi", "ab"[seed % 2], f"mouse{seed // 2}") for seed in range(10)]
    for seed, (name, *_) in enumerate(rows):
        write(Path("clips", name), footage(seed, 1, seed))
    pd.DataFrame(rows, columns=["video", "label", "subject"]).to_csv(
        "clips/annotations.csv", index=False
    )
    Path("out").mkdir()
    inspect_videos("clips", "out/inspect.html")
    monkeypatch.chdir("out")
    edit(lambda cells: cells.drop("../clips/3.avi"))
    shutil.copy("../clips/3.avi", "../clips/x.avi")

    table = inspect_videos("../clips").set_index("video")

    assert table.index[table["keep"] == "no"].tolist() == ["../clips/3.avi", "../clips/x.avi"]
    assert table[table["subject"] != ""].groupby("subject")["split1"].nunique().max() == 1
    assert {*table["split1"]} == {"train", "test"}


@pytest.mark.parametrize("linked", ["clips", "out"])
def test_training_follows_the_table_behind_a_linked_folder(linked):
    Path("far/away").mkdir(parents=True)
    Path(linked).symlink_to(Path("far/away").absolute())
    Path("out").mkdir(exist_ok=True)
    table, lines = Path("out/inspect.csv"), ["video,duplicate_of,keep,label,group,split1"]
    for seed, role in enumerate(["train", "train", "test", "test", "train"]):
        write(video := Path(f"clips/{seed}.avi"), footage(seed, 1, seed))
        keep = "yes" if seed < 4 else "no"
        lines.append(f"{cell_of(table, str(video))},,{keep},{'ab'[seed % 2]},{seed},{role}")
    table.write_text("\n".join(lines))

    assert roles(root=str(table)) == {
        f"clips/{seed}.avi": {"split1": "train" if seed < 2 else "test"} for seed in range(4)
    }

    pd.read_csv(table).drop(columns="split1").to_csv(table, index=False)
    assert len(list_probe_clips(read_dataset_options(table), []).clips) == 4


def test_a_clip_beside_the_root_keeps_the_name_that_labelling_gives_it():
    for seed, video in enumerate(["clips/a.avi", "pool/p.avi"]):
        write(Path(video), footage(seed, 1, seed))
    TABLE.write_text("video,duplicate_of,keep,label\nclips/a.avi,,yes,a\npool/p.avi,,yes,b\n")

    assert [*read_annotations(Path("clips"), TABLE).by_clip()] == ["a.avi", "../pool/p.avi"]


@pytest.mark.parametrize("seed", range(10))
def test_any_dialect_gives_the_kept_videos(seed):
    rng = random.Random(seed)
    words = rng.choice([("yes", "no"), ("TRUE", "FALSE"), ("1", "0"), ("VRAI", "FAUX")])
    videos = {f"ä;{n}, b.mp4": n == 0 or rng.random() < 0.5 for n in range(6)}
    columns = rng.sample(["video", "Keep", "duplicate_of", "x"], 4)
    with TABLE.open("w", newline="", encoding=rng.choice(["utf-8", "utf-8-sig", "utf-16"])) as file:
        writer = csv.DictWriter(file, columns, delimiter=rng.choice(",;\t"))
        writer.writeheader()
        writer.writerows({"video": v, "Keep": words[not k], "x": "0,5"} for v, k in videos.items())

    assert video_paths.with_kept_videos([TABLE]) == [v for v, keep in videos.items() if keep]


@pytest.mark.parametrize(("keep", "fact"), [("", "line 2"), ("maybe", "line 2"), ("no", "none")])
def test_an_unclear_or_empty_selection_is_refused(keep, fact):
    TABLE.write_text(f"video,duplicate_of,keep\na.mp4,,{keep}\n")

    with pytest.raises(DatasetError, match=fact):
        kept_videos(TABLE)


def test_copies_without_a_group_get_no_path_that_would_pass_for_one(monkeypatch):
    monkeypatch.setattr(curation, "infer_groups", lambda *_: None)  # As for an ambiguous scene.
    videos = [f"clips/{'ab'[seed % 2]}/{seed}.avi" for seed in range(6)]
    for seed, video in enumerate(videos):
        write(Path(video), footage(seed, 0.5))
    relations = Relations([[videos[0], videos[2]]], [], [])
    earlier, is_usable = curation.read_earlier(TABLE), dict.fromkeys(videos, True)

    rows, _ = curation.curate(TABLE, earlier, is_usable, relations, CsvOptions(root="clips"))

    assert {row["group"] for row in rows.values()} == {""}
    assert rows[videos[0]]["split1"] == rows[videos[2]]["split1"]

import os
import shutil
import subprocess
import sys
from pathlib import Path

import numpy as np
import pandas as pd
import pyarrow.parquet as pq
import pytest
from msgspec.structs import replace

from pipelines import find_events, time_budget
from pipelines.cli import main
from pipelines.features.encoders.encoder import Unusable
from pipelines.io.errors import ConfigError, DatasetError, UnreadableVideoError
from pipelines.io.threads import num_processors
from pipelines.labs.inference.model import Model, Prediction
from tests.unit.labs.inference.conftest import CLASSES, build_parts


def test_help_needs_no_pytorch_and_no_numpy():
    code = "import sys; from pipelines.cli import main; main.build_parser()"
    code += "; sys.exit('torch' in sys.modules or 'numpy' in sys.modules)"

    assert subprocess.run([sys.executable, "-c", code], check=False).returncode == 0


@pytest.mark.slow
def test_loading_a_model_needs_no_slow_imports():
    code = "import sys, pipelines.labs.inference.model_folder; print(*sys.modules)"

    modules = subprocess.check_output([sys.executable, "-c", code], text=True).split()

    assert not {"torch", "pandas", "sklearn", "scipy.linalg", "scipy.special"} & {*modules}


@pytest.mark.slow
def test_folders_and_files_are_classified_and_bad_ones_named(motion, videos, tmp_path, caplog):
    (tmp_path / "notes.txt").write_text("no video")

    lines = motion("predict", videos, tmp_path / "notes.txt", videos / "1.avi")
    motion("predict", videos, "notes.txt", "-o", "found/all.csv")

    assert len(lines) == len({*lines}) == 4
    assert ["notes.txt" in text for text in caplog.messages if text.startswith("skipped")] == [
        True
    ] * 2
    assert len(pd.read_csv("found/all.csv")) == 4


@pytest.mark.slow
@pytest.mark.parametrize("command", ["train", "find", "predict", "embed"])
def test_cores_and_provider_are_set_before_any_work(monkeypatch, folder, videos, command):
    monkeypatch.setattr(os, "environ", os.environ.copy())
    out = "out.parquet" if command == "embed" else "out.csv"
    paths = [videos] if command == "train" else [folder, videos, "-o", out]

    def run(*options):
        args, cores = main.build_parser().parse_args([command, *map(str, paths), *options]), []
        args.command = lambda _: cores.append(num_processors())
        main.main(args)
        return cores

    assert run("--cores", "all") == run("--cores", "9999") == [num_processors()]
    assert run("--cores", "1", "--provider", "cpu") == [1]
    with pytest.raises(ConfigError, match="Abacus"):
        run("--provider", "Abacus")
    for wrong in ("0", "-1", "1.5"):
        with pytest.raises(SystemExit):
            run("--cores", wrong)


def test_recordings_are_judged_part_by_part(motion, videos):
    motion("predict", videos / "0.avi", "--every", "500ms", "-o", "parts.parquet")

    assert pd.read_parquet("parts.parquet")["end"].tolist() == [0.5, 1.0, 1.5, 2.0]


def test_a_recording_that_fails_midway_leaves_no_rows(motion, videos, monkeypatch, caplog):
    usual = Model.results

    def results(model, *arguments, **options):
        for result in usual(model, *arguments, **options):
            fails = result.video.endswith("0.avi") and result.end == 2.0
            yield (
                Unusable(result.video, UnreadableVideoError("truncated", "0")) if fails else result
            )

    monkeypatch.setattr(Model, "results", results)

    motion("predict", videos / "0.avi", videos / "1.avi", "--every", "500ms", "-o", "parts.csv")

    assert pd.read_csv("parts.csv")["video"].str[-5:].tolist() == ["1.avi"] * 4
    assert "truncated" in caplog.text


@pytest.mark.slow
def test_similar_videos_are_found_and_shown(motion, videos, tmp_path):
    (tmp_path / "copy.avi").write_bytes((videos / "2.avi").read_bytes())
    motion("embed", videos, "-o", "all.parquet")

    query, first, *others, page = motion("search", "copy.avi", "--in", "all.parquet", "-n", 3)

    assert "copy.avi" in query
    assert "1.000" in first
    assert "2.avi" in first
    assert len(others) == 2
    assert (tmp_path / "search.html").read_text().count("data:image/webp;base64") == 4
    assert "search.html" in page


@pytest.mark.parametrize("name", ["all.pq", "ALL.PARQUET"])
def test_embeddings_may_have_another_ending_of_parquet(motion, videos, name):
    motion("embed", videos / "0.avi", "-o", name)

    assert len(pd.read_parquet(name)) == 1


@pytest.mark.slow
def test_a_classifier_finds_events_with_a_background_or_exhaustive_classes(motion, videos):
    with pytest.raises(SystemExit, match="--exhaustive"):
        motion("find", videos / "0.avi", "-o", "events.csv")
    motion("find", videos / "0.avi", "-o", "events.csv", "--exhaustive")
    assert {*pd.read_csv("events_budget.csv")["label"]} == {*CLASSES}

    config, arrays = build_parts()
    model = Model(replace(config, classes=("kick", "punch", "Background")), arrays, "cpu")
    assert not find_events(model, videos / "0.avi").attrs["skipped"]


@pytest.mark.parametrize("name", ["events.csv", "events.boris", "events.eaf"])
def test_time_that_a_classifier_rejects_is_not_observed(
    folder, videos, tmp_path, monkeypatch, name
):
    def results(_, paths, every):
        for index, (confidence, is_rejected) in enumerate(windows):
            probabilities = {"kick": confidence, "punch": 1 - confidence}
            times = {"start": index * every, "end": (index + 1) * every}
            yield Prediction(
                video=paths[0],
                embedding=np.ones(1),
                predicted="kick",
                probabilities=probabilities,
                is_unfamiliar=is_rejected,
                **times,
            )

    monkeypatch.setattr(Model, "results", results)
    windows = [(0.6, False), (0.9, True), (0.6, True), (0.6, True)]

    find_events(folder, videos / "0.avi", tmp_path / name, exhaustive=True)

    for budget in (pd.read_csv(tmp_path / "events_budget.csv"), time_budget(tmp_path / name)):
        kicks = budget.query("label == 'kick' and bin == 0")
        assert kicks[["observed", "percent"]].to_numpy().tolist() == [[1, 100]]
    windows = [(0.6, True)] * 4
    with pytest.raises(DatasetError, match="unlike"):
        find_events(folder, videos / "0.avi", exhaustive=True)


def test_confident_background_is_observed_unless_all_of_a_video_is_rejected(
    folder, videos, tmp_path, monkeypatch
):
    def results(_, paths, every):
        for index, label in enumerate(labels):
            yield Prediction(
                video=paths[0],
                embedding=np.ones(1),
                predicted=label,
                probabilities={label: 0.9, "punch": 0.1},
                is_unfamiliar=label == "nothing",
                start=index * every,
                end=(index + 1) * every,
            )

    monkeypatch.setattr(Model, "results", results)
    labels = ["nothing", "kick", "nothing", "nothing"]

    find_events(folder, videos / "0.avi", tmp_path / "events.csv", exhaustive=True)

    kicks = time_budget(tmp_path / "events.csv").query("label == 'kick' and bin == 0")
    assert kicks[["observed", "percent"]].to_numpy().tolist() == [[2, 25]]
    labels = ["nothing"] * 4
    with pytest.raises(DatasetError, match="unlike"):
        find_events(folder, videos / "0.avi", exhaustive=True)


def test_a_query_that_was_replaced_since_the_index_is_read_again(motion, videos, tmp_path):
    (tmp_path / "query.avi").write_bytes((videos / "1.avi").read_bytes())
    motion("embed", videos, "query.avi", "-o", "all.parquet")
    (tmp_path / "query.avi").write_bytes((videos / "2.avi").read_bytes())

    _, nearest, _ = motion("search", "query.avi", "--in", "all.parquet", "-n", 1)

    assert "2.avi" in nearest


def test_replaced_videos_are_not_searched_but_touched_and_missing_ones_are(motion, videos):
    shutil.copytree(videos, "clips")
    motion("embed", "clips", "-o", "all.parquet")
    shutil.copy(videos / "1.avi", "clips/0.avi")
    os.utime("clips/1.avi", (1, 1))
    Path("clips/2.avi").unlink()

    _, *hits, _ = motion("search", videos / "0.avi", "--in", "all.parquet")

    assert sorted(hit.split()[1] for hit in hits) == [f"clips/{n}.avi" for n in (1, 2, 3)]
    assert "clips/0.avi" in Path("search.html").read_text("utf-8").split('class="note"')[1]


def test_embeddings_of_a_newer_format_are_not_overwritten(motion, videos):
    motion("embed", videos / "0.avi", "-o", "all.parquet")
    table = pq.read_table("all.parquet")
    pq.write_table(table.replace_schema_metadata({"format": "99"}), "all.parquet")
    content = Path("all.parquet").read_bytes()

    with pytest.raises(SystemExit, match="99"):
        motion("embed", videos / "0.avi", "-o", "all.parquet")

    assert Path("all.parquet").read_bytes() == content


@pytest.mark.parametrize(
    "arguments",
    [
        ["predict"],
        ["predict", "none.avi"],
        ["predict", "."],
        ["predict", "none.avi", "-o", "table.txt"],
        ["predict", "none.avi", "--every", "soon"],
        ["search", "none.avi", "--in", "none.parquet"],
    ],
)
def test_what_cannot_be_done_ends_with_a_message(motion, arguments):
    with pytest.raises(SystemExit) as ended:
        motion(*arguments)

    assert ended.value.code not in (0, None)


def test_a_wrong_option_shows_the_usage_of_its_command(capsys):
    with pytest.raises(SystemExit):
        main.build_parser().parse_args(["train", "clips", "--nmae", "x"])

    said = capsys.readouterr().err
    assert "usage: motion train" in said
    assert "--nmae" in said


def test_a_model_after_the_videos_is_named(folder, videos):
    args = main.build_parser().parse_args(["predict", str(videos / "0.avi"), str(folder)])

    with pytest.raises(ConfigError, match="model first"):
        main.main(args)


def test_a_list_of_videos_is_embedded_and_several_tables_give_a_table_of_hits(motion, videos):
    Path("list.txt").write_text(f"{videos}/0.avi\r\n\r\n{videos}/1.avi\n")
    motion("embed", "list.txt", "-o", "a.parquet")
    motion("embed", videos / "2.avi", "-o", "b.parquet")
    search = "search", videos / "3.avi", "--in", "a.parquet", "--in", "b.parquet"

    for _ in range(2):
        motion(*search, "-o", "hits.csv")

    hits = pd.read_csv("hits.csv")
    assert sorted(Path(video).name for video in hits["video"]) == ["0.avi", "1.avi", "2.avi"]
    assert hits["rank"].tolist() == [1, 2, 3]
    assert hits["similarity"].is_monotonic_decreasing
    with pytest.raises(SystemExit):
        motion(*search, "-n", "-1")


@pytest.mark.skipif(sys.platform != "linux", reason="other systems have only Unicode names")
def test_names_that_are_not_utf8_are_embedded_and_searched(motion, videos):
    names = [os.fsdecode(name) for name in (b"\xe4.avi", b"\xf6.avi")]
    for number, name in enumerate(names):
        shutil.copy(videos / f"{number}.avi", name)
    for _ in range(2):
        motion("embed", *names, "-o", "a.parquet")

    _, hit, _ = motion("search", names[0], "--in", "a.parquet")

    assert hit.split()[1] == "\\xf6.avi"


def test_too_many_segments_are_refused(motion, videos):
    with pytest.raises(SystemExit, match="none"):
        motion("embed", videos / "0.avi", "--every", "0.0001ms", "-o", "features/")

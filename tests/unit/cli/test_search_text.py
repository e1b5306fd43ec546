"""`motion search --text`, with a small X-CLIP of random weights."""

import shutil
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

from pipelines import load_model
from pipelines.cli.main import build_parser, main
from pipelines.io.errors import ConfigError
from tests.encoders import write_encoder
from tests.footage import footage, write
from tests.searches import motion as run

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def project(tmp_path_factory):
    folder = tmp_path_factory.mktemp("text")
    with pytest.MonkeyPatch.context() as patch:
        patch.chdir(folder)
        patch.setenv("OPENBLAS_NUM_THREADS", "1")  # Otherwise `motion` sets it for good.
        write_encoder(Path("encoder"), "xclip")
        for seed in range(3):
            write(Path(f"videos/{seed}.avi"), footage(seed, 2, scene=seed))
        run("embed encoder videos -o videos.parquet")
        run("embed encoder videos --every 1s --shown 1s -o segments.parquet")
        run("embed videos/0.avi --every 1s -o builtin.parquet")
    return folder


@pytest.fixture(autouse=True)
def _in_project(project, tmp_path, monkeypatch):
    monkeypatch.chdir(shutil.copytree(project, tmp_path / "project"))
    monkeypatch.setenv("OPENBLAS_NUM_THREADS", "1")


def search(*arguments):
    main(build_parser().parse_args(["search", *arguments]))


@pytest.mark.parametrize("table", ["videos.parquet", "segments.parquet"])
def test_each_text_ranks_all_rows_by_the_library_s_text_features(table):
    from transformers import AutoModel, AutoTokenizer

    texts = ["A person kicks", "videos/0.avi"]  # A text is no file, and hides none.

    search("--text", texts[0], "--text", texts[1], "--in", table, "-o", "hits.parquet")

    rows, hits = pd.read_parquet(table), pd.read_parquet("hits.parquet")
    tokens = AutoTokenizer.from_pretrained("encoder")(texts, padding=True, return_tensors="pt")
    features = AutoModel.from_pretrained("encoder").get_text_features(**tokens).pooler_output
    for text, vector in zip(texts, features.detach().numpy(), strict=True):
        unit, columns = vector / np.linalg.norm(vector), ["video", "start", "similarity"]
        expected = rows.assign(similarity=np.stack(rows["embedding"]) @ unit)
        pd.testing.assert_frame_equal(
            hits.loc[hits["query"] == text, columns].reset_index(drop=True),
            expected.sort_values("similarity", ascending=False, ignore_index=True)[columns],
            check_dtype=False,
            atol=1e-5,
        )
        np.testing.assert_allclose(load_model("encoder").embed_text(text), unit, atol=1e-5)


def test_a_moved_model_is_given_and_the_page_shows_the_text_as_it_is():
    Path("encoder").rename("moved")
    query = "--text", "/a/<b>kick", "--in", "videos.parquet"

    with pytest.raises(ConfigError, match="MODEL"):
        search(*query)
    search("moved", *query)

    page = Path("search.html").read_text("utf-8")
    assert "/a/&lt;b&gt;kick" in page
    assert page.count('class="film') == page.count("data:image") == 3


def test_bad_input_is_refused_before_the_weights_are_loaded(monkeypatch):
    monkeypatch.setattr("pipelines.features.encoders.frozen_encoder.load_encoder", None)

    for arguments, fact in [
        (["--text", "a", "--in", "builtin.parquet"], "motion embed microsoft/xclip.* --every 1s"),
        (["--text", " "], "words"),
        (["--text", "\udcff"], "words"),
        (["--text", "a " * 76], "77"),
        (["--text", "a", "--by", "motion"], "--by"),
        (["videos/0.avi", "--text", "a"], "QUERY"),
        (["--text", "person", "kicks"], "quotes"),
        (["videos", "--text", "a"], "QUERY"),
        ([], "QUERY"),
    ]:
        with pytest.raises(ConfigError, match=fact):
            search(*arguments, "--in", "videos.parquet")
    with pytest.raises(ConfigError, match="X-CLIP"):
        load_model("builtin").embed_text("a")
    shutil.copytree("encoder", "incomplete", ignore=shutil.ignore_patterns("tokenizer.json"))
    with pytest.raises(ConfigError, match=r"tokenizer\.json"):
        search("incomplete", "--text", "a", "--in", "videos.parquet")


def test_the_page_names_a_query_that_was_skipped():
    Path("broken.avi").write_text("no video")

    search("videos/1.avi", "broken.avi", "--in", "builtin.parquet")

    assert "broken.avi" in Path("search.html").read_text("utf-8")

import base64
import io
import json
import re
import shlex
from pathlib import Path
from types import SimpleNamespace

import numpy as np
import pandas as pd
import pytest

from pipelines.cli.main import build_parser
from pipelines.features.reports.clips import DatasetConfig
from pipelines.io.parquet import write_table
from pipelines.labs.labelling import choose_clips
from pipelines.labs.web_pages import build_page
from pipelines.papers.evaluation.prediction_store import PredictionRow, write_predictions
from pipelines.papers.tables.compare_methods import MethodConfig, compare, write_comparison
from pipelines.video.datasets.manifest import ProbedVideo, write_manifest
from pipelines.video.datasets.report_overlap import OVERLAP_SCHEMA
from pipelines.video.probed_files import Problem, write_problems
from tests.browser import browser_page
from tests.commands import run_command

EVIL = "<img src=x onerror=alert(1)>"
CLASSES = ("jump", EVIL)
NUM_TESTS, NUM_POOL = 6, 16


@pytest.fixture(scope="module")
def page(tmp_path_factory, make_video):
    """The page of a target whose second class, and one of whose files, is called like markup."""
    folder = tmp_path_factory.mktemp("page")
    videos = {"mine": [], "pool": []}
    for number in range(2 * NUM_TESTS + NUM_POOL):
        dataset = "mine" if number < 2 * NUM_TESTS else "pool"
        role = "test" if number < NUM_TESTS else "train" if dataset == "mine" else "unlabelled"
        path = f"{number}.avi" if number else "<b>0.avi"
        make_video(folder / path, num_frames=20, size=(48, 64), seed=number)
        label = CLASSES[number % 2] if dataset == "mine" else None
        group = f"inferred_scene_{1 + number}" if label else None
        facts = (0, 20 / 12, 12.0, 48, 64, 20, 1, str(number))
        videos[dataset].append(
            ProbedVideo(f"{dataset}/{path[:-4]}", path, label, group, {"split1": role}, *facts)
        )
    datasets = []
    for name, found in videos.items():
        write_manifest(folder / f"{name}.parquet", found, {})
        problem = Problem(f"{name}/cut", "probe_videos", "truncated", "3 of 9 frames decode")
        write_problems(folder / f"{name}_problems.parquet", [problem], {})
        embeddings = np.eye(4, dtype=np.float32)[np.arange(len(found)) % 4]
        pd.DataFrame(
            {
                "video_id": [video.video_id for video in found],
                "predicted": EVIL,
                "probabilities": [np.array([0.25, 0.75], np.float32)] * len(found),
                "embedding": list(embeddings),
            }
        ).to_parquet(folder / f"{name}_embeddings.parquet")
        datasets.append(
            {
                "name": name,
                "root": str(folder),
                "manifest": str(folder / f"{name}.parquet"),
                "problems": [str(folder / f"{name}_problems.parquet")],
                "embeddings": [str(folder / f"{name}_embeddings.parquet")],
            }
        )
    tested = [
        PredictionRow(video.video_id, video.label, guess, [0.9, 0.1])
        for video, guess in zip(videos["mine"], [*CLASSES, *CLASSES, *CLASSES[::-1]], strict=False)
    ]
    write_predictions(folder / "test.parquet", tested, {}, CLASSES)
    write_table(
        folder / "overlap.parquet", pd.DataFrame(columns=OVERLAP_SCHEMA.names), OVERLAP_SCHEMA, {}
    )
    write_comparison(
        folder / "mine.csv",
        compare([MethodConfig("random", (str(folder / "test.parquet"),), ())], {}),
    )
    config = {
        "target": "mine",
        "splits": ["split1"],
        "datasets": datasets,
        "methods": [{"method": "random", "test": [str(folder / "test.parquet")], "validation": []}],
        "is_smoke": False,
        "is_drawn": False,
        "larger_preset": "gpu",
        "config_files": ["my own.yaml"],
    }
    (folder / "config.json").write_text(json.dumps(config))
    run_command(
        build_page,
        **config,
        comparison=folder / "mine.csv",
        overlap=folder / "overlap.parquet",
        out=folder / "mine.html",
    )
    return folder / "mine.html"


@pytest.mark.slow
def test_names_of_classes_and_files_are_text(page):
    text = page.read_text()

    assert "&lt;img src=x" in text
    assert "&lt;b&gt;0" in text
    assert EVIL not in text
    assert "<b>0" not in text


@pytest.mark.slow
def test_the_page_links_a_table_of_all_errors(page):
    (content,) = re.findall(r'href="data:text/csv;base64,([^"]+)"', page.read_text())

    errors = pd.read_csv(io.BytesIO(base64.b64decode(content)))

    assert errors["video"].tolist() == ["4.avi", "5.avi"]
    assert errors["label"].tolist() == errors["predicted"].tolist()[::-1] == [*CLASSES]


@pytest.mark.slow
def test_the_page_says_what_must_be_known(page):
    text = page.read_text()

    # 4 of 6 right, Wilson's interval is 30 to 90 %.
    assert "67\u00a0%" in text
    assert "only 6 test clips" in text
    assert "mine/cut" in text
    assert "pool/cut" in text
    assert "--configfile &#39;my own.yaml&#39;" in text.replace("&#34;", "&#39;")


@pytest.mark.slow
def test_scenes_are_shown_and_galleries_are_folded(page):
    body = page.read_text().partition("<main>")[2]
    scenes = body.partition('id="scenes"')[2].partition("</section>")[0]

    assert scenes.count("data:image/webp") == 2 * NUM_TESTS
    assert len(re.findall(r"\d to \d+\s%", body)) == 1  # the interval
    assert all(f'<details id="{name}">' in body for name in ("motion", "alike"))


@pytest.mark.parametrize("settings", ["mine.yaml", "my own.yaml"])
def test_every_next_step_is_a_command_that_motion_takes(settings):
    dataset = DatasetConfig("mine", "my clips", "", ())
    args = SimpleNamespace(
        target="mine",
        datasets=[dataset],
        config_files=[settings],
        is_drawn=False,
        larger_preset="gpu",
    )

    steps = build_page.next_steps(args, "motion_and_looks", SimpleNamespace(name="a", right=50))

    commands = [shlex.split(line) for _, lines in steps for line in lines.splitlines()]
    assert len(commands) == 4
    for command in commands:
        build_parser().parse_args(command[1:])


@pytest.mark.slow
def test_labels_are_clicked_and_saved(page, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    config = json.loads((page.parent / "config.json").read_text())
    config = {key: config[key] for key in ("target", "splits", "datasets")}

    config |= {
        "label_options": "--into clips",
        "config_files": [],
        "table": "next.csv",
        "page": "next.html",
    }
    run_command(choose_clips, **config)

    table = pd.read_csv("next.csv")
    # The pool's clips alone have no label.
    assert len(table) == NUM_POOL
    assert {int(Path(video).stem) for video in table["video"]} == set(range(12, 12 + NUM_POOL))
    assert all(Path(video).is_file() for video in table["video"])
    with browser_page() as tab:
        tab.goto((tmp_path / "next.html").as_uri())
        tab.locator("main input").first.fill('a "b"')
        tab.locator(".guess").last.click()
        with tab.expect_download() as download:
            tab.click("#save")
        saved = download.value.path().read_text("utf-8-sig")
    found = pd.read_csv(io.StringIO(saved))
    assert found["video"].tolist() == table["video"].tolist()
    assert found["label"].dropna().tolist() == ['a "b"', EVIL]

    # Typed labels outlive a new choice.
    Path("next.csv").write_text(saved)
    run_command(choose_clips, **config)
    again = pd.read_csv("next.csv")
    assert again["label"].dropna().tolist() == ['a "b"', EVIL]
    assert sorted(again["video"]) == sorted(table["video"])


@pytest.mark.slow
@pytest.mark.parametrize("width", [360, 1200])
def test_a_browser_shows_it_without_a_network(page, width):
    urls, errors = [], []
    with browser_page(width, is_mobile=width < 600) as tab:
        tab.on("request", lambda request: urls.append(request.url))
        tab.on("console", lambda message: errors.append(message.text))  # such as blocked scripts
        tab.on("pageerror", lambda error: errors.append(error))
        tab.goto(page.as_uri())
        shown = tab.evaluate(
            "Promise.all([...document.images].map(image => image.decode()))"
            ".then(() => document.images.length)"
        )
        overflow = tab.evaluate("document.documentElement.scrollWidth - innerWidth")
        links = tab.evaluate(
            "[...document.links].filter(a => a.hash && !document.querySelector(a.hash)).length"
        )

    assert shown > 20
    assert overflow <= 0
    assert links == 0
    assert urls == [page.as_uri()]
    assert errors == []

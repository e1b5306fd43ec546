"""The report of Table 5, from the finished smoke target."""

import html
import re

import pandas as pd
import pytest

pytestmark = pytest.mark.slow

PAGE = "results/smoke_table5.html"


def read_page(work):
    page = (work.folder / PAGE).read_text()
    return page, html.unescape(re.sub(r"<style>.*?</style>|<[^>]*>", " ", page, flags=re.DOTALL))


def test_the_report_shows_the_table_and_follows_clips_through_the_stages(smoke, tmp_path):
    work = smoke.copy(tmp_path / "work")
    methods = ["random", "motionfit", "motion_teacher"]
    overlay = {"targets": {"smoke": {"methods": methods}}}

    assert work.counts(PAGE) == {"build_table5_page": 1}
    answer = work.snakemake(PAGE, "--cores", "2", overlay=overlay)

    assert answer.returncode == 0, answer.stdout
    table = pd.read_csv(work.folder / "results/smoke_table5.csv").set_index("method")
    assert [*table.index[-2:]] == ["motionfit", "motion_teacher"]
    page, text = read_page(work)
    scores = [*map(float, re.findall(r'<td class="value">([\d.]+)<', page))]
    assert scores == table["top1_mean"][methods].round(1).tolist()
    assert page.count('class="range"') == len(methods)
    assert re.findall(r'class="paper">([\d.]*)</td', page) == ["58.9", "87.4", ""]
    assert len(re.findall(r'<td class="gain">\S+<small>\S+ to \S+</small>', page)) == 2
    assert re.findall(r'class="chosen">\s*<th scope="row">([^<]+)', page) == ["MotionFit"]
    assert re.search(r"Not run: .*MERS, MARS", text)
    assert page.count("<polyline") == 4
    # Each cluster has its members, and the frames and flow of the first.
    assert page.count("data:image/webp") >= 3 * text.count("Assigned to cluster") > 0
    assert "cannot be read" not in text
    option = re.search('--config "(.*?)"', text)[1]
    assert "fetch_image_network" in work.counts(PAGE, "--config", option)


def test_the_report_needs_neither_motionfit_nor_the_baseline(smoke, tmp_path):
    work = smoke.copy(tmp_path / "work")

    answer = work.snakemake(
        PAGE, "--cores", "2", overlay={"targets": {"smoke": {"methods": ["mers"]}}}
    )

    assert answer.returncode == 0, answer.stdout
    page, text = read_page(work)
    assert page.count('class="range"') == 1
    assert "points" not in text

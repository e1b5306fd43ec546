"""The manual's site, opened from its files and without the internet."""

import re
import subprocess
import sys
from pathlib import Path

import pytest

from tests.browser import browser_page

REPOSITORY = Path(__file__).parents[2]
# The search's own worker answers each query with the locations that it found.
SEARCH = """async (queries) => {
  const { search } = JSON.parse(document.getElementById("__config").textContent);
  const worker = new Worker(search);
  const ask = (type, data) => new Promise((resolve) => {
    worker.addEventListener("message", (event) => resolve(event.data.data), { once: true });
    worker.postMessage({ type, data });
  });
  await ask(0, { ...__index, options: {} });
  const answers = [];
  for (const query of queries) {
    answers.push((await ask(2, query)).items.flat().map((item) => item.location.split("#")[0]));
  }
  return answers;
}"""


@pytest.mark.slow
def test_the_search_finds_every_setting_and_option(tmp_path):
    build = [sys.executable, "-m", "mkdocs", "build", "--quiet", "--site-dir", tmp_path]
    subprocess.run(build, cwd=REPOSITORY, check=True)
    settings, commands = (
        (REPOSITORY / f"docs/{name}.md").read_text() for name in ("settings", "commands")
    )
    keys = re.findall(r"^\| `([\w.]+)` \|", settings, re.MULTILINE)
    pages = dict.fromkeys([key.rpartition(".")[2] for key in keys] + keys[::20], "settings.html")
    pages |= dict.fromkeys(re.findall(r"(?<!\w)--[a-z][\w-]+", commands), "commands.html")
    requested = []

    with browser_page() as page:
        page.on("request", lambda request: requested.append(request.url))
        page.goto((tmp_path / "index.html").as_uri())
        page.get_by_placeholder("Search").press_sequentially("--method")
        page.locator(".md-search-result__link[href*='commands.html']").first.wait_for()
        answers = dict(zip(pages, page.evaluate(SEARCH, [*pages]), strict=True))
        page.reload()
        page.get_by_placeholder("Search").press_sequentially("features without labels")
        page.locator(".md-search-result__item").first.get_by_text("motion embed").first.wait_for()
        page.goto((tmp_path / "architecture.html").as_uri())

    assert {"weight_decay", "--method"} < pages.keys()
    assert [query for query, expected in pages.items() if expected not in answers[query]] == []
    assert [url for url in requested if not url.startswith(("file:", "data:"))] == []

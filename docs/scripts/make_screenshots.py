"""Run both tutorials and save their screenshots to docs/pictures/. Requires Chromium.

    python -m docs.scripts.make_screenshots FOLDER

FOLDER receives the videos and results. If it exists, its trained models are reused. If the argument
is Table 5's HTML report instead, a screenshot of it is saved, without its videos.
"""

import argparse
import io
import shlex
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from PIL import Image
from playwright.sync_api import Page

from docs.scripts.make_tutorial_videos import write_all
from tests.browser import browser_page
from tests.editor import EditorPage, running

PICTURES = Path(__file__).parents[1] / "pictures"
MOTION = Path(sys.executable).with_name("motion")
WIDTH_PX, MARGIN_PX = 900, 12


def motion(folder: Path, arguments: str) -> None:
    sys.stdout.write(f"$ motion {arguments}\n")
    sys.stdout.flush()
    subprocess.run([MOTION, *shlex.split(arguments)], cwd=folder, check=True)


def open_page(browser: Page, address: str) -> None:
    browser.set_viewport_size({"width": WIDTH_PX, "height": 768})
    browser.goto(address)


@contextmanager
def labelling_interface(browser: Page, folder: Path, path: str) -> Iterator[None]:
    """Start `motion label` and open the URL that it prints."""
    with running([MOTION, "label", path], cwd=folder) as address:
        open_page(browser, address)
        yield


def save(browser: Page, name: str, start: str = "h1", end: str | None = None) -> None:
    """Save the page from the top of one element to that of another, given as CSS selectors."""

    def edge(selector: str, side: str) -> float:
        return browser.evaluate(
            f"document.querySelector('{selector}').getBoundingClientRect().{side}"
        )

    browser.wait_for_function("[...document.images].every(image => image.complete)")
    top = max(0, edge(start, "top") - MARGIN_PX)
    bottom = edge(end, "top") - MARGIN_PX if end else edge("body", "bottom")
    clip = {"x": 0, "y": top, "width": browser.evaluate("innerWidth"), "height": bottom - top}
    image = Image.open(io.BytesIO(browser.screenshot(clip=clip, full_page=True)))
    image.save(PICTURES / f"{name}.webp", quality=75)


def clips_tutorial(browser: Page, folder: Path) -> None:
    motion(folder, "train clips/ --unlabelled unlabelled/")
    open_page(browser, (folder / "results/clips.html").as_uri())
    save(browser, "clips_report", end="#mistakes")
    save(browser, "clips_errors", "#mistakes", "#data")
    motion(folder, "predict results/clips_model new_clips/")
    with labelling_interface(browser, folder, "clips/"):
        browser.wait_for_function("document.getElementById('guess').textContent")
        browser.wait_for_function("document.getElementById('position').value > 10")
        save(browser, "clips_labelling")


def recordings_tutorial(browser: Page, folder: Path) -> None:
    with running([MOTION, "label", "recordings/"], cwd=folder) as address:
        EditorPage(browser, address).press("Home", *["ArrowRight"] * 4)
        browser.wait_for_function("editor.state.shownTime !== undefined")
        save(browser, "recordings_annotation")
    motion(folder, "train recordings/")
    open_page(browser, (folder / "results/recordings.html").as_uri())
    save(browser, "recordings_report", end="#totals")
    save(browser, "recordings_timelines", "#when", "#r2")
    # Delete the outputs of a previous run, which `motion find` would not overwrite.
    for name in ("events.csv", "events_reviewed.csv"):
        (folder / name).unlink(missing_ok=True)
    motion(folder, "find results/recordings_model new_recordings/ -o events.csv")
    motion(folder, "compare observer.csv events.csv --videos new_recordings/ -o agreement.html")
    open_page(browser, (folder / "agreement.html").as_uri())
    save(browser, "recordings_agreement", "#totals", "#differences")
    with running([MOTION, "label", "events.csv"], cwd=folder) as address:
        editor = EditorPage(browser, address)
        editor.press(" ")
        editor.wait_until(browser.evaluate("editor.timeline.bars[2].entry.start"))
        editor.press("Shift+M", " ")
        browser.wait_for_function("editor.state.shownTime !== undefined")
        save(browser, "recordings_review")
    motion(folder, "budget events_reviewed.csv --variables treatments.csv -o budget.csv")
    open_page(browser, (folder / "budget.html").as_uri())
    save(browser, "recordings_budget", "#by1", "#when")


def table5(browser: Page, report: Path) -> None:
    open_page(browser, report.as_uri())
    browser.evaluate("document.documentElement.style.overflow = 'hidden'")  # no scroll bar
    save(browser, "table5_report", end="#flow")


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=Path)
    folder = parser.parse_args().folder.resolve()
    if not folder.exists():
        write_all(folder)
    with browser_page(bypass_csp=True) as page:
        if folder.is_file():
            table5(page, folder)
        else:
            clips_tutorial(page, folder)
            recordings_tutorial(page, folder)

"""Run both tutorials and save their screenshots to docs/pictures/. Requires Chromium.

    python -m docs.scripts.make_screenshots FOLDER

FOLDER receives the videos and results. If it exists, its trained models are reused. Given a report
of Table 5 instead, the command saves the README's picture, without the part that shows videos.
"""

import argparse
import base64
import shlex
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory

from docs.scripts.make_tutorial_videos import write_all
from tests.browser import Browser

PICTURES = Path(__file__).parents[1] / "pictures"
MOTION = Path(sys.executable).with_name("motion")
WIDTH_PX, MARGIN_PX = 900, 12
FRAME_IS_VISIBLE = "document.querySelector('canvas').getContext('2d').getImageData(9,9,1,1).data[0]"


def motion(folder: Path, arguments: str) -> None:
    sys.stdout.write(f"$ motion {arguments}\n")
    sys.stdout.flush()
    subprocess.run([MOTION, *shlex.split(arguments)], cwd=folder, check=True)


@contextmanager
def labelling_interface(browser: Browser, folder: Path, path: str) -> Iterator[None]:
    """Start `motion label` and open the URL that it prints."""
    command = [MOTION, "label", path]
    with subprocess.Popen(command, cwd=folder, stdout=subprocess.PIPE, text=True) as server:
        try:
            url = next(line for line in server.stdout if line.startswith("http"))
            browser.open_address(url.strip(), WIDTH_PX)
            yield
        finally:
            server.terminate()


def save(browser: Browser, name: str, start: str = "h1", end: str | None = None) -> None:
    """Save the page from the top of one element to that of another, given as CSS selectors."""

    def edge(selector: str, side: str) -> float:
        return browser.ask(f"document.querySelector('{selector}').getBoundingClientRect().{side}")

    browser.wait_for("[...document.images].every(image => image.complete)")
    top = max(0, edge(start, "top") - MARGIN_PX)
    bottom = edge(end, "top") - MARGIN_PX if end else edge("body", "bottom")
    image = browser.tell(
        "Page.captureScreenshot",
        format="webp",
        quality=75,
        captureBeyondViewport=True,
        clip={"x": 0, "y": top, "width": WIDTH_PX, "height": bottom - top, "scale": 1},
    )
    (PICTURES / f"{name}.webp").write_bytes(base64.b64decode(image["data"]))


def clips_tutorial(browser: Browser, folder: Path) -> None:
    motion(folder, "train clips/ --unlabelled unlabelled/")
    browser.open(folder / "results/clips.html", WIDTH_PX)
    save(browser, "clips_report", end="#mistakes")
    save(browser, "clips_errors", "#mistakes", "#motion")
    motion(folder, "predict results/clips_model new_clips/")
    with labelling_interface(browser, folder, "clips/"):
        browser.wait_for("document.getElementById('guess').textContent")
        save(browser, "clips_labelling")


def recordings_tutorial(browser: Browser, folder: Path) -> None:
    with labelling_interface(browser, folder, "recordings/mouse1.mp4"):
        browser.wait_for("document.getElementById('lanes').children.length")
        for _ in range(4):
            browser.press("ArrowRight")
        browser.wait_for(FRAME_IS_VISIBLE)
        save(browser, "recordings_annotation")
    motion(folder, "train recordings/")
    browser.open(folder / "results/recordings.html", WIDTH_PX)
    save(browser, "recordings_report", end="#when")
    save(browser, "recordings_timelines", "#when", "#r2")
    # `motion find` never overwrites events.
    (folder / "events.csv").unlink(missing_ok=True)
    motion(folder, "find results/recordings_model new_recordings/ -o events.csv")
    browser.open(folder / "events_budget.html", WIDTH_PX)
    save(browser, "recordings_budget", "#when")
    motion(folder, "budget events.csv")
    motion(folder, "compare observer.csv events.csv --videos new_recordings/")


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=Path)
    folder = parser.parse_args().folder.resolve()
    if not folder.exists():
        write_all(folder)
    with TemporaryDirectory(ignore_cleanup_errors=True) as profile, Browser(Path(profile)) as page:
        if folder.is_file():
            page.open(folder, WIDTH_PX)
            page.ask("document.documentElement.style.overflow = 'hidden'")  # no scroll bar
            save(page, "table5_report", end="#flow")
        else:
            clips_tutorial(page, folder)
            recordings_tutorial(page, folder)

"""Made-up clips, and pages that a program of this computer answers."""

import threading

import av
import numpy as np
import pytest

from pipelines.labs.labelling.annotate_recording import Editor
from pipelines.labs.labelling.local_server import local_server
from tests.browser import browser_page
from tests.editor import EditorPage

WORD = "a-long-word"


def write_clip(path, direction, seconds=1):
    """A block that moves along one axis."""
    noise = np.random.default_rng(len(path.name)).integers(0, 90, (60, 80, 3), dtype=np.uint8)
    path.parent.mkdir(exist_ok=True, parents=True)
    with av.open(str(path), "w") as container:
        stream = container.add_stream("mpeg4", rate=10)
        stream.cctx.height, stream.cctx.width, stream.cctx.pix_fmt = 60, 80, "yuv420p"
        for number in range(10 * seconds):
            frame, place = noise.copy(), 3 * (number % 12)
            down, right = (place, 20) if direction == "down" else (20, place)
            frame[down : down + 15, right : right + 15] = 240
            container.mux(stream.encode(av.VideoFrame.from_ndarray(frame, format="rgb24")))
        container.mux(stream.encode())


@pytest.fixture
def served(monkeypatch):
    """Starts a server of some answers; returns its address.

    It ends before `monkeypatch` leaves the test's folder, since a page saves as it closes.
    """
    servers = []

    def serve(answers):
        server = local_server(answers, WORD)
        servers.append(server)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        return f"http://127.0.0.1:{server.port}/{WORD}/"

    yield serve
    for server in servers:
        server.shutdown()
        server.server_close()


@pytest.fixture(scope="module")
def tab():
    with browser_page() as page:
        page.on("dialog", lambda dialog: dialog.accept())  # "Leave this page?"
        yield page


@pytest.fixture
def editor(tab, served):
    """Function `editor(playlist)`: opens it in the browser."""
    yield lambda playlist: EditorPage(tab, served(Editor(playlist, "day").list_handlers()))
    tab.unroute_all()
    tab.goto("about:blank")

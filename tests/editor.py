"""Operate the editor of `motion label` in a browser."""

import subprocess
from contextlib import contextmanager

LAPTOP_PX = 1366


class EditorPage:
    """In its expressions, an element's id stands for the element."""

    def __init__(self, browser, address):
        self.browser = browser
        browser.open_address(address, LAPTOP_PX)
        browser.wait_for("window.editor?.state.isShown")

    def press(self, *keys):
        """Press keys such as Enter or Shift-S, and wait until their changes are saved."""
        for key in keys:
            if "-" in key[1:]:
                self.browser.press_with(*key.split("-"))
            else:
                # The same timestamp makes it a tap on a busy machine too.
                for kind in ("keyDown", "keyUp"):
                    self.browser.tell("Input.dispatchKeyEvent", type=kind, key=key, timestamp=4e9)
        self.settle()

    def settle(self):
        self.browser.ask(
            "editor.commands.then(() => editor.saving)"
            ".then(() => new Promise(requestAnimationFrame))"
        )
        failures = ("Runtime.exceptionThrown", "Runtime.consoleAPICalled")
        assert [event for event in self.browser.events if event.get("method") in failures] == []

    def seek(self, seconds):
        """Move the slider."""
        self.browser.ask(f"position.value = {seconds}; position.dispatchEvent(new Event('input'))")
        self.settle()

    def wait_until(self, seconds):
        self.browser.wait_for(f"editor.state.time >= {seconds}")

    def wait_until_paused(self):
        self.browser.wait_for("editor.state.playback === 'paused'")

    def drag_end(self, bar_index, distance_px):
        box = self.browser.ask("timeline.getBoundingClientRect().toJSON()")
        bar = self.browser.ask(f"editor.timeline.bars[{bar_index}]")
        x, y = box["x"] + bar["x"] + bar["w"], box["y"] + bar["y"] + 5
        self.browser.drag((x, y), (x + distance_px, y))
        self.settle()

    def key_of(self, label):
        return self.browser.ask(f"editor.state.classes.find(({{name}}) => name === {label!r}).key")

    def add_class(self, name):
        self.browser.ask(f"document.forms.new[0].value = {name!r}; document.forms.new[1].click()")
        self.settle()

    @property
    def time(self):
        return self.browser.ask("editor.state.time")

    @property
    def selected(self):
        entry = self.browser.ask("editor.state.selected")
        return entry and [entry["start"], entry["end"], entry["label"]]

    def fits_the_screen(self):
        return self.browser.ask(
            "[document.documentElement, lanes, document.querySelector('aside')]"
            ".every(box => box.scrollHeight <= box.clientHeight "
            "&& box.scrollWidth <= box.clientWidth)"
        )


@contextmanager
def running(command, **options):
    """Yield the address that `motion label` prints. It is then killed, as in a crash."""
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True, **options) as server:
        try:
            yield next(line for line in server.stdout if line.startswith("http")).strip()
        finally:
            server.kill()

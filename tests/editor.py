"""Operate the editor of `motion label` in a browser."""

import subprocess
from contextlib import contextmanager
from functools import cache

LAPTOP_PX = 1366


@cache
def watch_errors(tab):
    """Return the list that receives a tab's uncaught errors, and those that the editor logs."""
    errors = []
    tab.on("pageerror", lambda error: errors.append(error))
    tab.on("console", lambda message: message.args and errors.append(message.text))
    return errors


class EditorPage:
    """The editor in a Playwright page. In expressions, an element's id stands for the element."""

    def __init__(self, tab, address):
        self.tab, self.ask, self._errors = tab, tab.evaluate, watch_errors(tab)
        self._errors.clear()
        tab.set_viewport_size({"width": LAPTOP_PX, "height": 768})
        tab.goto(address)
        self.wait_until_shown()

    def press(self, *keys):
        """Press keys such as Enter or Shift+S, and wait until their changes are saved."""
        for key in keys:
            self.tap(key)
        self.settle()

    def tap(self, key):
        if not self.ask("key => editor.state.classes.some(one => one.key === key)", key):
            return self.tab.keyboard.press(key)
        # On a busy machine, a real press of a class's key could last long enough to count as held.
        return self.ask(
            "key => ['keydown', 'keyup'].map(kind => new KeyboardEvent(kind, {key, bubbles: true}))"
            ".forEach(event => document.activeElement.dispatchEvent(event))",
            key,
        )

    def settle(self):
        """Wait until all changes are saved or one has failed, and the result is drawn."""
        # Each call has its own flag: that of a failed save is set later, when the save succeeds.
        self.ask(
            "() => { const wait = window.lastWait = {};"
            "editor.commands.then(() => editor.saver.done).then(() => wait.isOver = true); }"
        )
        self.wait_for("lastWait.isOver || editor.saver.isBlocked")
        self.ask("new Promise(requestAnimationFrame)")
        assert not self._errors

    def wait_for(self, condition):
        """Playwright's own way to wait needs `eval`, which the page's security policy forbids."""
        for _ in range(2400):
            if self.ask(f"Boolean({condition})"):
                return
            self.tab.wait_for_timeout(50)
        raise AssertionError(self.tab.inner_text("body"))

    def wait_until_shown(self):
        self.wait_for("window.editor?.state?.shownTime !== undefined")

    def wait_until(self, seconds):
        self.wait_for(f"editor.state.time >= {seconds}")

    def wait_until_paused(self):
        """Also wait for the last frame, which fast playback has left out."""
        lag = "editor.state.time - editor.state.shownTime"
        self.wait_for(f"editor.state.playback === 'paused' && {lag} < 0.1")

    def seek(self, seconds):
        """Move the slider."""
        self.ask(f"position.value = {seconds}; position.dispatchEvent(new Event('input'))")
        self.settle()

    def drag_end(self, bar_index, distance_px):
        box = self.tab.locator("#timeline").bounding_box()
        bar = self.ask(f"editor.timeline.bars[{bar_index}]")
        x, y = box["x"] + bar["x"] + bar["w"], box["y"] + bar["y"] + 5
        self.tab.mouse.move(x, y)
        self.tab.mouse.down()
        self.tab.mouse.move(x + distance_px, y)
        self.tab.mouse.up()
        self.settle()

    def key_of(self, label):
        return self.ask(f"editor.state.classes.find(({{name}}) => name === {label!r}).key")

    def add_class(self, name):
        self.tab.fill("#new input", name)
        self.press("Enter", "Escape")

    @property
    def time(self):
        return self.ask("editor.state.time")

    @property
    def selected(self):
        entry = self.ask("editor.state.selected")
        return entry and [entry["start"], entry["end"], entry["label"]]

    def fits_the_screen(self):
        return self.ask(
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

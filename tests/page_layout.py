"""Find text that a browser clips or overprints."""

from pathlib import Path

WIDTHS_PX = (360, 1280)
SCRIPT = Path(__file__).with_suffix(".mjs").read_text("utf-8")
UNFOLD = "document.querySelectorAll('details').forEach(details => { details.open = true; })"
# Scroll timelines are updated in the frame after a layout.
TWO_FRAMES = "new Promise(done => requestAnimationFrame(() => requestAnimationFrame(done)))"


def layout_faults(page, widths_px=WIDTHS_PX) -> list[str]:
    """Return the faults of an open Playwright page at each width, with all sections unfolded.

    Text must not be clipped, overlap other text, or be tiny. What scrolls sideways needs a cue, as
    the class `scroll` has.
    """
    page.evaluate(f"() => {{ {SCRIPT} }}")
    page.evaluate(UNFOLD)
    faults = []
    for width in widths_px:
        page.set_viewport_size({"width": width, "height": 768})
        page.evaluate(TWO_FRAMES)
        faults += [f"{width} px, {fault}" for fault in page.evaluate("listLayoutFaults()")]
    return faults

import random
import shutil
from pathlib import Path

import matplotlib as mpl
import pytest
from matplotlib.figure import Figure

from pipelines.papers.figures import text_layout
from pipelines.papers.figures.plotting import FigureArguments, write_figure
from pipelines.papers.figures.text_layout import text_width, wrapped

# Matplotlib's STIX has this letter, and its DejaVu Sans does not.
RARE = "\N{HIRAGANA LETTER NO}"


@pytest.mark.parametrize("seed", range(3))
def test_wrapped_lines_fit_and_lose_nothing(seed):
    rng = random.Random(seed)
    parts = ["Rock", "Climbing", " ", " ", "_", "$", "W" * 12, "воду", "e\u0301", "\n", "-"]
    text, width = "".join(rng.choices(parts, k=20)), rng.uniform(0.3, 1.5)

    lines = wrapped(text, width, 7).splitlines()

    assert "".join("".join(lines).split()) == "".join(text.split())
    assert max(text_width(line, 7) for line in lines) <= width
    assert not any(line.startswith("\u0301") for line in lines)


@pytest.mark.parametrize("has_font", [True, False])
def test_another_script_gets_an_installed_font_or_a_warning(
    has_font, tmp_path, drawn, monkeypatch, caplog
):
    (tmp_path / "damaged.ttf").write_bytes(b"no font")
    if has_font:
        shutil.copy(Path(mpl.get_data_path(), "fonts/ttf/STIXGeneral.ttf"), tmp_path / "stix.ttf")
    fonts = sorted(map(str, tmp_path.glob("*.ttf")))
    monkeypatch.setattr(text_layout, "_installed_fonts", lambda: fonts)
    monkeypatch.setattr(text_layout, "_family_with", text_layout._family_with.__wrapped__)
    monkeypatch.setattr(mpl.font_manager.fontManager, "addfont", lambda path: None)
    figure = Figure(figsize=(1, 1))
    text = figure.text(0, 0, f"a {RARE}")

    write_figure(figure, FigureArguments(**drawn.arguments))

    assert drawn.texts() == [f"a {RARE}"]
    assert ("STIXGeneral" in text.get_fontfamily()) == has_font
    assert (RARE in caplog.text) != has_font

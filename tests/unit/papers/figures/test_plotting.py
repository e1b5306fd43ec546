from matplotlib.figure import Figure

from pipelines.papers.figures.plotting import FigureArguments, series_style, write_figure


def write(folder):
    figure = Figure(figsize=(1, 1))
    figure.subplots().plot([1, 2])
    png, svg = folder / "f.png", folder / "f.svg"
    write_figure(figure, FigureArguments(title="Größe <a>", png=png, svg=svg))
    return png, svg


def test_equal_figures_give_equal_bytes(tmp_path):
    first = [path.read_bytes() for path in write(tmp_path / "a")]

    assert first == [path.read_bytes() for path in write(tmp_path / "b")]


def test_a_series_for_each_class_of_ucf101_has_its_own_style():
    styles = [tuple(series_style(number).values()) for number in range(101)]

    assert len(set(styles)) == 101
    # Of few series, each can be told apart in greyscale.
    assert len({marker for _, marker in styles[:15]}) == 15

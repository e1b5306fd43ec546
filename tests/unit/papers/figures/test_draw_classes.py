import pytest
from PIL import Image

from pipelines.papers.evaluation.prediction_store import PredictionRow, write_predictions
from pipelines.papers.figures import draw_classes
from tests.commands import run_command


@pytest.mark.slow
def test_runs_are_pooled(tmp_path, monkeypatch):
    paths = [tmp_path / name for name in ("a.parquet", "b.parquet")]
    write_predictions(paths[0], [PredictionRow("v/1", "run", "run", [1.0, 0.0])], {})
    write_predictions(paths[1], [PredictionRow("v/1", "run", "sit", [0.0, 1.0])], {})
    drawn = []
    draw = draw_classes.draw_classes
    monkeypatch.setattr(
        draw_classes, "draw_classes", lambda *values: drawn.append(values) or draw(*values)
    )
    run_command(
        draw_classes,
        predictions=paths,
        title="ours",
        png=tmp_path / "c.png",
        svg=tmp_path / "c.svg",
    )

    assert drawn[0][0].tolist() == [[1, 1], [0, 0]]
    assert Image.open(tmp_path / "c.png").text["title"] == "ours, 2 runs"
    assert (tmp_path / "c.svg").stat().st_size

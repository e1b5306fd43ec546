import pytest

from pipelines.io.errors import PipelineError
from pipelines.papers.evaluation.prediction_store import PredictionRow, write_predictions


def test_probabilities_that_are_no_numbers_are_refused(tmp_path):
    with pytest.raises(PipelineError, match="one/a"):
        write_predictions(
            tmp_path / "x", [PredictionRow("one/a", "up", "up", [float("nan")] * 2)], {}
        )

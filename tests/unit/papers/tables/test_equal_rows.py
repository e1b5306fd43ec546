import pytest

from pipelines.papers.tables import build_table
from tests.unit.papers.tables.conftest import table_config


@pytest.mark.parametrize("is_smoke", [False, True])
def test_only_identical_predictions_are_remarked_on_and_not_equal_scores(build, runs, is_smoke):
    answers = {"first": [1, 0, 1], "same_score": [1, 1, 0], "same_answers": [1, 0, 1]}
    records = [runs.record(method, right) for method, right in answers.items()]

    lines, _ = build(
        build_table, **table_config("measures", answers, records) | {"is_smoke": is_smoke}
    )

    assert ["row first" in reason for reason in lines["reason"]] == [False, False, True]

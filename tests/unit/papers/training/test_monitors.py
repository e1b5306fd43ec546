import json
import math

import pytest
import torch

from pipelines.models.heads import build_classifier
from pipelines.papers.training.monitors import (
    FILE_NAME,
    captured_outputs,
    effective_rank,
    embedding_spread,
    feature_health,
    non_finite_error,
)
from pipelines.papers.training.tasks import Classification


def random_features(num=40, size=6, seed=0):
    return torch.randn(num, size, generator=torch.Generator().manual_seed(seed))


def test_the_spread_is_the_mean_deviation_of_unit_vectors():
    features = random_features().double()
    unit = [row / math.sqrt(sum(float(x) ** 2 for x in row)) for row in features]
    deviations = []
    for column in range(6):
        values = [float(row[column]) for row in unit]
        mean = sum(values) / 40
        deviations.append(math.sqrt(sum((value - mean) ** 2 for value in values) / 40))

    assert embedding_spread(features) == pytest.approx(sum(deviations) / 6, rel=1e-12)


def test_the_rank_is_the_exponential_of_the_singular_values_entropy():
    # Singular values sqrt(8) and sqrt(2) of unit rows along two axes.
    features = torch.zeros(10, 3)
    features[:8, 0], features[8:, 1] = 3.0, 0.1
    shares = [2 / 3, 1 / 3]

    expected = math.exp(-sum(p * math.log(p) for p in shares))
    assert effective_rank(features) == pytest.approx(expected)


@pytest.fixture
def task():
    return Classification(build_classifier("r2plus1d-tiny", 3, 2, 0.0, seed=1), "rgb")


def test_the_last_output_of_the_published_backbone_is_seen(task):
    clips = torch.randn(4, 3, 4, 12, 12, generator=torch.Generator().manual_seed(0))
    task.eval()
    with captured_outputs(task.model.backbone) as seen:
        task.model(clips[:1])
        expected = task.model.features(clips)
    task.model(clips[:2])

    assert torch.equal(seen[-1], expected)
    assert not seen[0].requires_grad
    assert feature_health(seen[-1:]) == {
        "feature_spread": embedding_spread(expected),
        "feature_rank": effective_rank(expected),
    }


FACTS = {"label": "test", "step": 7, "learning_rate": 0.05}
VIDEOS = [f"v{number}" for number in range(10)]


def record(folder):
    return json.loads((folder / FILE_NAME).read_text())


@pytest.mark.parametrize("loss", [math.nan, math.inf, -math.inf])
def test_a_non_finite_loss_is_on_record_with_its_videos(tmp_path, loss):
    message = str(non_finite_error(loss, [], VIDEOS, FACTS, tmp_path))

    assert message.startswith(f"test: loss is {loss} at step 7, learning rate 0.05, videos v0, v1")
    assert "v7 and 2 more" in message
    assert str(tmp_path / FILE_NAME) in message
    expected = {"loss": str(loss), "gradients": [], "videos": VIDEOS}
    assert record(tmp_path) == FACTS | expected


def test_a_non_finite_gradient_is_on_record_by_name(tmp_path):
    error = non_finite_error(2.5, ["0.weight"], VIDEOS[:2], FACTS, tmp_path)

    assert "gradient of 0.weight is not finite" in str(error)
    expected = {"loss": "2.5", "gradients": ["0.weight"], "videos": VIDEOS[:2]}
    assert record(tmp_path) == FACTS | expected


@pytest.mark.parametrize("precision", ["float16", "float32"])
def test_an_overflow_in_float16_suggests_another_precision(tmp_path, precision):
    error = non_finite_error(math.inf, [], VIDEOS, FACTS, tmp_path, precision)

    assert ("bfloat16" in str(error)) == (precision == "float16")

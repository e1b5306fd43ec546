import pytest
import torch

from pipelines.io.errors import ConfigError
from pipelines.models.device import check_precision, constant

CPU = torch.device("cpu")


def test_bfloat16_on_a_cpu_is_refused_with_the_reason():
    with pytest.raises(ConfigError, match=r"found the device cpu: .* non-finite"):
        check_precision("bfloat16", CPU)
    check_precision("float32", CPU)


def test_a_constant_from_inference_mode_can_be_used_in_training():
    with torch.inference_mode():
        factors = constant((2.5, 3.5), CPU)
    weights = torch.ones(2, requires_grad=True)

    (weights * constant((2.5, 3.5), CPU)).sum().backward()

    assert constant((2.5, 3.5), CPU) is factors
    assert weights.grad.tolist() == [2.5, 3.5]

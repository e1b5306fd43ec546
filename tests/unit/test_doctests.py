"""The examples in docstrings. pytest's --doctest-modules would import every module for them."""

import doctest
import importlib
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
MODULES = [
    ".".join(path.relative_to(ROOT).with_suffix("").parts).removesuffix(".__init__")
    for folder in ("pipelines", "tests")
    for path in sorted((ROOT / folder).rglob("*.py"))
    if b">>" + b"> " in path.read_bytes()
]


@pytest.mark.parametrize("name", MODULES)
def test_examples(name):
    results = doctest.testmod(
        importlib.import_module(name), optionflags=doctest.NORMALIZE_WHITESPACE
    )

    assert not results.failed

import inspect

import pytest

import pipelines


def test_every_public_name_is_there():
    for name in pipelines.__all__:
        assert getattr(pipelines, name), name


@pytest.mark.slow
def test_programs_can_inspect_the_public_functions():
    functions = filter(inspect.isfunction, (getattr(pipelines, name) for name in pipelines.__all__))

    assert all(inspect.signature(function).parameters for function in functions)

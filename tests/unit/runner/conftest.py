from tests.unit.runner.plan.conftest import make_plan  # noqa: F401 - a fixture

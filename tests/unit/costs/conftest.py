from tests.unit.plan.conftest import make_plan  # noqa: F401 - a fixture

from tests.unit.labs.inference.conftest import folder, model, motion, videos  # noqa: F401 - fixtures

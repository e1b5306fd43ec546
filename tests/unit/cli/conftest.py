from tests.unit.labs.inference.conftest import folder, motion, videos  # noqa: F401 - fixtures

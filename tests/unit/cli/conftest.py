from tests.unit.inference.conftest import folder, motion, videos  # noqa: F401 - fixtures

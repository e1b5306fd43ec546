from pipelines.io import provenance
from pipelines.io.provenance import results_version


def test_a_command_has_the_version_that_its_module_says(monkeypatch, tmp_path):
    monkeypatch.setattr(provenance, "PACKAGE", tmp_path / "pipelines")
    (tmp_path / "pipelines").mkdir()
    (tmp_path / "pipelines/first.py").write_text("# RESULTS_VERSION = 7\n")
    (tmp_path / "pipelines/third.py").write_text("import torch\n\nRESULTS_VERSION = 3\n")

    assert results_version("pipelines.first") == "first 1"
    assert results_version("pipelines.third") == "third 3"

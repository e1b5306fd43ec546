import shutil
import subprocess
from pathlib import Path

import pytest
import yaml

from pipelines import __version__
from pipelines.cli.main import build_parser
from pipelines.io import provenance
from pipelines.io.provenance import code_version, results_version, written_by
from pipelines.io.version import COMMIT_FILE, read_commit

ROOT = Path(__file__).resolve().parents[3]


def test_a_command_has_the_version_that_its_module_says(monkeypatch, tmp_path):
    monkeypatch.setattr(provenance, "PACKAGE", tmp_path / "pipelines")
    (tmp_path / "pipelines").mkdir()
    (tmp_path / "pipelines/first.py").write_text("# RESULTS_VERSION = 7\n")
    (tmp_path / "pipelines/third.py").write_text("import torch\n\nRESULTS_VERSION = 3\n")

    assert results_version("pipelines.first") == "first 1"
    assert results_version("pipelines.third") == "third 3"


def test_the_command_reports_and_citation_name_one_version(capsys):
    with pytest.raises(SystemExit, match="0"):
        build_parser().parse_args(["--version"])

    assert capsys.readouterr().out == f"motion {code_version()}\n"
    assert code_version() in written_by()
    assert code_version().split()[0] == __version__
    assert yaml.safe_load((ROOT / "CITATION.cff").read_bytes())["version"] == __version__


@pytest.mark.skipif(not shutil.which("git"), reason="needs git")
def test_a_clone_and_its_archive_know_their_commit_whatever_the_tags(tmp_path, monkeypatch):
    def git(*arguments):
        identity = ["-c", "user.name=test", "-c", "user.email=test@example.org"]
        return subprocess.check_output(["git", *identity, *arguments], cwd=tmp_path, text=True)

    # In a commit hook, these would lead git to the project's repository.
    for name in ("GIT_DIR", "GIT_INDEX_FILE", "GIT_WORK_TREE"):
        monkeypatch.delenv(name, raising=False)
    (tmp_path / COMMIT_FILE).parent.mkdir(parents=True)
    (tmp_path / COMMIT_FILE).write_text("$Format:%H$\n")
    shutil.copy(ROOT / ".gitattributes", tmp_path)
    shutil.copytree(tmp_path / "pipelines", tmp_path / "copy/pipelines")
    git("init")
    git("add", ".")
    git("commit", "--no-gpg-sign", "-m", "Start")
    git("tag", "--no-sign", "-m", "A release", "v1")
    git("archive", "-o", "source.tar", "HEAD")
    shutil.unpack_archive(tmp_path / "source.tar", tmp_path / "unpacked")
    commit = git("rev-parse", "HEAD")[:12]

    assert read_commit(tmp_path) == read_commit(tmp_path / "unpacked") == commit
    # A copy inside another repository must not report that repository's commit.
    assert read_commit(tmp_path / "copy") == ""
    (tmp_path / ".gitattributes").write_text("")
    assert read_commit(tmp_path) == f"{commit}+"

"""Run the tests of the editor's rules, which need Node.js but no browser."""

import shutil
import subprocess
from pathlib import Path

import pytest

FOLDER = Path(__file__).parent


@pytest.fixture(scope="module")
def node():
    program = shutil.which("node")
    if not program or subprocess.run([program, "-e", "require('node:test')"]).returncode:
        pytest.skip("the editor's rules are tested with Node.js 18 or later, which is not on PATH")
    return program


@pytest.mark.slow
@pytest.mark.parametrize(
    "name", ["editor_rules", pytest.param("random_sessions", marks=pytest.mark.slow)]
)
def test_the_rules_hold(node, name):
    subprocess.run([node, FOLDER / f"{name}.test.mjs"], check=True)

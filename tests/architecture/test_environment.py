"""The environment is the one that envs/requirements.txt pins."""

import importlib.metadata
import re
from pathlib import Path

import cv2
from packaging.requirements import Requirement

ROOT = Path(__file__).resolve().parents[2]
PINS = ROOT / "envs/requirements.txt"


def pinned(name: str) -> list[str]:
    """Versions that the pins allow for a package on this interpreter."""
    return re.findall(rf"^{re.escape(name)}==(\S+)", PINS.read_text(), re.MULTILINE)


def test_exactly_one_opencv_and_it_is_contrib():
    installed = {d.metadata["Name"].lower() for d in importlib.metadata.distributions()}

    assert {name for name in installed if name.startswith("opencv")} == {
        "opencv-contrib-python-headless"
    }
    assert hasattr(cv2.optflow, "DualTVL1OpticalFlow_create")


def test_everything_pinned_is_installed_as_pinned():
    # In a clean clone make setup installs the pins and nothing else, so what they lack shows.
    requirements = [Requirement(line) for line in PINS.read_text().splitlines() if line]
    wanted = [r for r in requirements if r.marker is None or r.marker.evaluate()]
    installed = {r.name: importlib.metadata.version(r.name).split("+")[0] for r in wanted}

    assert [name for name, version in installed.items() if version not in pinned(name)] == []

"""Each key that docs/settings.md explains can be set to the default that stands there."""

import re
from collections import defaultdict
from pathlib import Path

import pytest
import yaml

from pipelines.settings.load import read_settings
from pipelines.settings.pretraining import OWN_OBJECTIVE
from pipelines.settings.sections import Section, merged, nested

ROOT = Path(__file__).resolve().parents[3]
# Entries of sections whose names are the user's, and what must be said of a new one.
ENTRIES = {
    "targets": ("demo", {}),
    "datasets": ("mine", {"root": "clips"}),
    "protocols": ("mine", {"evaluation": {}}),
    "views": ("mine", {"dataset": "demo"}),
    "features": ("mine", {}),
    "sweeps": ("mine", {"target": "demo", "grids": {}}),
}
# A shipped recipe of each objective, unless it has the objective's name.
RECIPES = {
    "": "vcop",
    OWN_OBJECTIVE: "mine",
    "clip_order": "vcop",
    "instance_recognition": "video_ir",
    "local_aggregation": "video_la",
    "pseudo_labels": "modist_labels",
}


def documented() -> dict[str, Section]:
    """By heading the configuration that has all defaults below it."""
    sections: dict[str, Section] = defaultdict(dict)
    is_preset, heading, tag = False, "", ""
    unset = "none"  # the last section that is null; its keys have no effect alone
    for line in (ROOT / "docs/settings.md").read_text().splitlines():
        if line.startswith("## "):
            is_preset = line == "## Presets"
        elif line.startswith("### "):
            heading, tag = line.strip("#` "), ""
        elif line.startswith("#### "):
            tag = line.strip("#` ").partition(": ")[2]
        elif row := re.match(r"\| `([^`]+)` \| `([^`]+)` \|", line):
            if row[1].startswith(f"{unset}."):
                continue
            unset = row[1] if row[2] == "null" else unset
            place, about = heading, {"objective": "mine.py:Mine"} if tag == OWN_OBJECTIVE else {}
            if is_preset:
                place = f"presets.paper.{heading}"
                if heading == "pretraining":
                    place += f".{RECIPES.get(tag, tag)}"
            elif heading in ENTRIES:
                name, about = ENTRIES[heading]
                place, about = f"{heading}.{name}", about | ({"adapter": tag} if tag else {})
            change = nested({f"{place}.{row[1]}": yaml.safe_load(row[2])})
            key = f"{place} {tag}"
            sections[key] = merged(merged(sections[key], nested({place: about})), change)
    return sections


@pytest.mark.slow
@pytest.mark.parametrize(("heading", "config"), documented().items())
def test_documented_keys_can_be_set_to_their_defaults(heading, config):
    read_settings(merged({"targets": {}, "datasets": {}}, config), ROOT / "workflow")


def test_every_key_has_a_meaning():
    page = (ROOT / "docs/settings.md").read_text()

    assert re.findall(r"^\| `(.+?)` \|.*\| +\|$", page, re.MULTILINE) == []

"""Folders as macOS presents them: other spellings open a file, and metadata files lie around."""

import os
import unicodedata
from pathlib import Path
from types import SimpleNamespace

import pytest

from pipelines.labs.datasets.random_splits import update_annotations
from pipelines.models import encoder_files
from pipelines.runner.datasets.catalog import list_videos, listing_digest
from tests.unit.labs.datasets.test_random_splits import add, rows, stanza
from tests.unit.runner.datasets.test_layouts import HAIR, hmdb51, listed, write

pytestmark = pytest.mark.portable

# The order of these names depends on their normalisation: NFC has ä after z, NFD before b.
CLIPS = [f"{label}/{name}.mp4" for label in ("läuft", "lehnt") for name in "äbcöpzü"]
APPLE_DOUBLE = b"\x00\x05\x16\x07\x00\x02\x00\x00Mac OS X        \x00\x02\xb0".ljust(4096, b"\0")


def nfd(text):
    return unicodedata.normalize("NFD", text)


@pytest.fixture
def apfs(monkeypatch):
    """Let `stat` ignore case and normalisation, while listings keep the stored names."""
    stat = os.stat

    def stored(path):
        if path == path.parent or os.path.lexists(path):
            return path
        folder = stored(path.parent)
        names = os.listdir(folder) if os.path.lexists(folder) else []  # noqa: PTH208
        same = (name for name in names if nfd(name).casefold() == nfd(path.name).casefold())
        return folder / next(same, path.name)

    def insensitive(path, **options):
        return stat(stored(Path(path)) if isinstance(path, str | Path) else path, **options)

    monkeypatch.setattr(os, "stat", insensitive)
    # On Windows, and in pathlib from Python 3.14, these do not call `os.stat`.
    for name in ("isfile", "isdir"):
        check = getattr(os.path, name)
        monkeypatch.setattr(os.path, name, lambda path, check=check: check(stored(Path(path))))


def add_metadata(root):
    for path in [*root.rglob("*")]:
        path.with_name(f"._{path.name}").write_bytes(APPLE_DOUBLE)
        path.with_name(".DS_Store").write_bytes(b"\0\0\0\1Bud1")


def roles_by_clip(root):
    videos = list_videos("mine", stanza(root)).videos
    return sorted((nfd(video.path), video.label, video.roles) for video in videos)


@pytest.mark.slow
@pytest.mark.parametrize("spelling", [nfd, str.upper])
def test_a_copy_with_other_spellings_keeps_its_split(tmp_path, apfs, spelling):
    first, copy = tmp_path / "first", tmp_path / "copy"
    add(first, *CLIPS)
    update_annotations("mine", stanza(first))
    add(copy, *map(spelling, CLIPS))
    for clip in CLIPS:
        (copy / spelling(clip)).write_bytes((first / clip).read_bytes())
    for table in first.glob("*annotations*"):
        (copy / table.name).write_bytes(table.read_bytes())

    update_annotations("mine", stanza(copy))

    assert rows(copy) == rows(first)
    listing = list_videos("mine", stanza(copy))
    assert {video.path for video in listing.videos} == {*map(spelling, CLIPS)}
    assert listing.problems == []


def test_a_table_is_found_under_its_stored_name(tmp_path, apfs):
    add(tmp_path, *CLIPS)
    lines = ["video,label", *(f"{clip.upper()},{clip[:5]}".replace("/", "\\") for clip in CLIPS)]
    (tmp_path / "Annotations.CSV").write_text("\n".join(lines), encoding="utf-8")

    update_annotations("mine", stanza(tmp_path))

    assert [path.name for path in tmp_path.glob("[!.]*.*")] == ["Annotations.CSV"]
    assert [clip for clip, _, _ in roles_by_clip(tmp_path)] == sorted(map(nfd, CLIPS))


def test_the_random_split_does_not_depend_on_normalisation(tmp_path):
    for form in ("NFC", "NFD"):
        add(tmp_path / form, *(unicodedata.normalize(form, clip) for clip in CLIPS))
        update_annotations("mine", stanza(tmp_path / form))

    assert roles_by_clip(tmp_path / "NFC") == roles_by_clip(tmp_path / "NFD")


def test_metadata_files_change_no_hash(tmp_path, monkeypatch):
    monkeypatch.setattr(encoder_files, "sys", SimpleNamespace(platform="darwin"))

    def hashes():
        listing = list_videos("mine", stanza(tmp_path / "clips"))
        return listing_digest(listing), encoder_files.local_digests(str(tmp_path / "encoder"))

    add(tmp_path / "clips", *CLIPS)
    add(tmp_path / "encoder", "config.json", "model.safetensors")
    update_annotations("mine", stanza(tmp_path / "clips"))
    before = hashes()

    add_metadata(tmp_path)
    update_annotations("mine", stanza(tmp_path / "clips"))

    assert hashes() == before


def test_metadata_files_are_no_split_lists(tmp_path):
    write(tmp_path, hmdb51(), [f"brush_hair/{HAIR}.avi"])
    before = listed("hmdb51", tmp_path)

    add_metadata(tmp_path)

    assert listed("hmdb51", tmp_path) == before

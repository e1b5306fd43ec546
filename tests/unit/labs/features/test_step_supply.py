"""Features are extracted once, in parts, and again only if their inputs change."""

import os
from pathlib import Path

import numpy as np
import pytest
import safetensors.numpy

from pipelines.features.descriptors.appearance import ImageEncoder
from pipelines.io.errors import UnreadableVideoError
from pipelines.io.provenance import results_version
from pipelines.io.threads import CORE_LIMIT
from pipelines.labs.features import step_source, step_supply
from pipelines.labs.features.step_features import read_step_features
from pipelines.labs.features.step_settings import StepSettings
from pipelines.labs.features.step_source import StepSource
from pipelines.labs.features.step_supply import RESULTS, StepSupply, results_of
from pipelines.runner.clean import clean
from tests.films import turn_upside_down
from tests.hub import random_weights
from tests.unit.labs.features.test_step_ranges import encoder as network
from tests.unit.labs.features.test_step_ranges import write

pytestmark = pytest.mark.portable


@pytest.fixture
def video(tmp_path, monkeypatch):
    """A recording of three parts."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(step_source, "PART_SECONDS", 3)
    monkeypatch.setattr("pipelines.labs.features.extract_steps.Dinov2", lambda *_: network)
    return write(Path("b_frames.mp4"))


def source_of(video, tracks=None, steps=StepSettings()):  # noqa: B008 - frozen
    return StepSource.of(video, tracks, "each" if tracks else "whole", steps)


def features(video, encoder=None, results=RESULTS, tracks=None):
    source = source_of(video, tracks)
    with (
        StepSupply([source], encoder, results, 1) as supply,
        supply.features([source]) as (stored,),
    ):
        return stored.read(stored.subjects[0])


def parts():
    return {path: path.stat().st_mtime_ns for path in RESULTS.glob("step_features/*/*.h5")}


def encoder_with(value):
    return ImageEncoder("lab/encoder", "", 1, {"weight": np.full(4, value, np.float16)})


@pytest.mark.slow
def test_stored_parts_equal_one_pass_and_serve_a_moved_recording(video):
    (expected,) = np.concatenate([*read_step_features(video, StepSettings())], axis=1)
    assert features(video).tobytes() == expected.tobytes()
    before = parts()

    assert features(video.rename("moved.mp4")).tobytes() == expected.tobytes()
    assert len(before) == 3
    assert parts() == before


@pytest.mark.slow
def test_only_missing_and_damaged_parts_are_extracted_again(video):
    expected = features(video)
    missing, damaged, intact = sorted(before := parts())
    missing.unlink()
    damaged.write_bytes(damaged.read_bytes()[:1000])

    assert features(video).tobytes() == expected.tobytes()
    assert parts()[intact] == before[intact]


@pytest.mark.slow
@pytest.mark.parametrize("limit", [None, "2"])
def test_processes_extract_the_same_and_report_unreadable_recordings(tmp_path, monkeypatch, limit):
    if limit:
        monkeypatch.setenv(CORE_LIMIT, limit)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(step_supply, "SECONDS_PER_PROCESS", 1)
    video, broken = write(Path("b_frames.mp4")), Path("broken.mp4")
    broken.write_bytes(b"no video")
    sources = [source_of(broken), source_of(video)]

    with StepSupply(sources, None, RESULTS, 2) as supply:
        with pytest.raises(UnreadableVideoError, match="broken"), supply.features([sources[0]]):
            pass
        with supply.features([sources[1]]) as (stored,):
            assert stored.read("").tobytes() == features(video, results=None).tobytes()


@pytest.mark.slow
def test_processes_get_the_encoder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(step_supply, "SECONDS_PER_PROCESS", 1)
    encoder = ImageEncoder("lab/encoder", "", 2, random_weights())
    videos = [write(Path(name)) for name in ("b_frames.mp4", "variable.mp4")]
    sources = [*map(source_of, videos)]

    with (
        StepSupply(sources, encoder, None, 2) as supply,
        supply.features([sources[0]]) as (stored,),
    ):
        assert stored.read("").tobytes() == features(videos[0], encoder, None).tobytes()


@pytest.mark.slow
def test_nothing_is_left_outside_a_project_or_in_a_read_only_one(video, monkeypatch):
    temporary = Path("temporary").absolute()
    temporary.mkdir()
    monkeypatch.setattr("tempfile.tempdir", str(temporary))
    assert results_of(Path("model")) is None
    expected = features(video, results=None)
    RESULTS.mkdir()
    monkeypatch.setattr(os, "access", lambda path, mode: "results" not in Path(path).parts)

    assert features(video).tobytes() == expected.tobytes()
    assert [*RESULTS.iterdir(), *temporary.iterdir()] == []


@pytest.mark.slow
def test_a_model_without_an_encoder_reuses_features_with_one(video):
    fetched = RESULTS / "looks/lab-encoder/encoder.safetensors"
    fetched.parent.mkdir(parents=True)
    safetensors.numpy.save_file({}, fetched, {"encoder": "lab/encoder"})
    features(video, encoder_with(1))
    before = parts()

    assert "looks" in features(video).dtype.names
    assert parts() == before


@pytest.mark.slow
def test_other_weights_of_the_same_name_are_noticed(video):
    features(video, encoder_with(1))
    before = parts()

    features(video, encoder_with(2))

    assert not parts().items() & before.items()


@pytest.mark.slow
def test_an_edit_of_tracks_between_the_sampled_bytes_is_noticed(video, monkeypatch):
    monkeypatch.setattr("pipelines.io.file_identity.NUM_SAMPLES", 2)
    tracks = Path("b_frames_boxes.csv")
    rows = "".join(f"{frame},mouse,10,10,18,18\n" for frame in range(240))
    tracks.write_text(f"frame,subject,left,top,right,bottom\n{rows}")
    first, address = features(video, tracks=tracks), source_of(video, tracks).address
    for frame in range(100, 140):
        old, new = (f"\n{frame},mouse,{box}" for box in ("10,10,18,18", "40,20,48,28"))
        tracks.write_text(tracks.read_text().replace(old, new))

    assert source_of(video, tracks).address == address
    assert features(video, tracks=tracks).tobytes() != first.tobytes()


@pytest.mark.slow
def test_an_edit_of_a_videos_header_between_the_sampled_bytes_is_noticed(video, monkeypatch):
    monkeypatch.setattr("pipelines.io.file_identity.NUM_SAMPLES", 2)
    first, address = features(video), source_of(video).address

    video.write_bytes(turn_upside_down(video.read_bytes()))

    assert source_of(video).address == address
    assert features(video).tobytes() != first.tobytes()


def test_the_hash_covers_content_settings_and_encoder(video):
    other = write(Path("variable.mp4"))
    sources = [
        source_of(video),
        source_of(other),
        source_of(video, steps=StepSettings(step_seconds=0.1)),
        source_of(video).with_encoder("lab/encoder"),
    ]
    assert len({source.address for source in sources}) == len(sources)


@pytest.mark.slow
def test_clean_keeps_the_features_of_moved_recordings_and_of_unplugged_drives(video):
    features(video)
    features(video.rename("moved.mp4"))
    Path("drive").mkdir()
    features(on_drive := write(Path("drive/variable.mp4")))
    on_drive.unlink()
    before = parts()

    clean(remove=True)
    assert parts() == before

    Path("drive/another.mp4").touch()
    clean(remove=True)
    assert {path.parent.name for path in parts()} == {source_of(Path("moved.mp4")).address}


@pytest.mark.slow
def test_clean_keeps_the_latest_features_of_existing_recordings_and_current_caches(video):
    removed = write(Path("variable.mp4"))
    features(removed)
    removed.unlink()
    features(video)
    for folder in RESULTS.glob("step_features/*"):
        os.utime(folder, (1, 1))
    features(video, encoder_with(1))
    caches = [
        Path("scratch/motion", name)
        for name in (results_version("describe_motion"), "describe_motion 0")
    ]
    for cache in caches:
        cache.mkdir(parents=True)

    clean(remove=True)

    kept = source_of(video).with_encoder("lab/encoder").address
    assert {path.parent.name for path in parts()} == {kept}
    assert [*Path("scratch").glob("*/*")] == caches[:1]

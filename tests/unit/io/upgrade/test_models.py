"""Migrations of model folders and fitted weights. `test_releases.py` checks their answers."""

import json
from typing import get_args

import msgspec
import numpy as np
import pytest
import safetensors.numpy

from pipelines import load_model
from pipelines.features.descriptors.motion_grid import SHAPE
from pipelines.io.file_identity import file_digest
from pipelines.io.upgrade import models
from pipelines.io.upgrade.formats import NewerFormatError
from pipelines.labs.classifiers.feature_classifier import TrainingVideos
from pipelines.labs.classifiers.fit_store import read_fit
from pipelines.labs.classifiers.methods import fit
from pipelines.labs.events.decoding import Smoothing
from pipelines.labs.events.detector import EventDetector
from pipelines.labs.events.tested_store import TrackUse, encode_records, read_reviewed, write_tested
from pipelines.labs.events.video_scorer import VideoScorer
from pipelines.labs.features.step_settings import StepSettings
from pipelines.labs.inference.members import MotionConfig
from pipelines.labs.inference.model import MemberConfig, ModelConfig
from pipelines.labs.inference.model_folder import check_model_output, write_model
from pipelines.labs.inference.student_member import StudentConfig

VOLUMES = np.random.default_rng(0).random((2, *SHAPE), np.float32)
NETWORK = VideoScorer([b"graph"], [0], has_timed_pairs=True)
DETECTOR = EventDetector("a", [[0]], [], [Smoothing(0.5, 1.0)], video_network=NETWORK)


@pytest.fixture(scope="module")
def classifier():
    return fit("motion_similarity", TrainingVideos(VOLUMES, np.arange(2), ["a", "b"], 2, 0))


def write_folder(folder, arrays):
    """Write a model of motion; return its config.json."""
    config = ModelConfig(("a", "b"), 1.0, (MotionConfig("motion_similarity"),))
    write_model(folder, config, {f"0.{name}": array for name, array in arrays.items()}, "")
    return json.loads((folder / "config.json").read_text())


def migrated_fit(folder, arrays, **metadata):
    safetensors.numpy.save_file(arrays, folder / "fit", {"seed": "0", **metadata})
    return read_fit(folder / "fit")


def test_a_folder_of_0_1_is_completed_in_memory(tmp_path, classifier):
    current = classifier.arrays()
    arrays = {name: current[name] for name in ("weights", "is_mirrored", "sharpness")}
    config = write_folder(tmp_path, arrays | {x: current[x][:, 0] for x in ("known", "mixture")})
    del config["format"]
    config["members"][0]["shared_pictures"] = False
    (tmp_path / "config.json").write_text(json.dumps(config))

    model = load_model(tmp_path)

    assert model.of_features("video", VOLUMES[1]).predicted == "b"
    assert model.members[0]._classifier.arrays()["long_waves"].tolist() == [False]
    assert model.config.weights_sha256 == file_digest(tmp_path / "model.safetensors")
    assert json.loads((tmp_path / "config.json").read_text()) == config


def test_a_folder_of_0_17_has_no_frame_rate(tmp_path, classifier):
    config = write_folder(tmp_path, classifier.arrays()) | {"format": 1}
    del config["clip_fps"]
    (tmp_path / "config.json").write_text(json.dumps(config))

    assert load_model(tmp_path).config.clip_fps == 0


def test_a_student_with_frame_rates_opens():
    member = {"type": "student", "teacher_sha256": "", "frame_rates": [12.5, 15]}

    config, _ = models.FOLDER_MIGRATIONS[0](({"members": [member]}, {}))

    assert msgspec.convert(config["members"][0], MemberConfig) == StudentConfig("")


def test_a_detector_of_0_2_gets_a_smoothing_for_each_tier(tmp_path):
    _, arrays = migrated_fit(
        tmp_path, {"tier": np.array([0, 1, 0]), "smoothing": np.array([0.5, 2])}
    )

    assert arrays["smoothing"].tolist() == [[0.5, 2, 0]] * 2
    assert (arrays["shares"].tolist(), arrays["longest_steps"].tolist()) == ([1, 1], [0])
    assert bytes(arrays["step_settings"]) == b"{}"


def test_video_networks_of_0_7_count_frames(tmp_path):
    arrays = DETECTOR.arrays()
    del arrays["video.timed_pairs"]

    detector = EventDetector.restore(migrated_fit(tmp_path, arrays)[1], "a")

    assert not detector.video_network.has_timed_pairs
    assert migrated_fit(tmp_path, {"graph": np.zeros(1)})[0]["has_timed_pairs"] == "false"


@pytest.mark.parametrize(("config", "height"), [("{}", "120"), ('{"motion_height": 60}', "60")])
def test_complete_arrays_keep_their_checksum(tmp_path, classifier, config, height):
    for arrays in (DETECTOR.arrays(), classifier.arrays()):
        metadata, migrated = migrated_fit(tmp_path, arrays, config=config)
        assert safetensors.numpy.save(migrated) == safetensors.numpy.save(arrays)
    assert metadata["motion_height"] == height


def test_missing_records_of_a_cross_validation_are_empty(tmp_path):
    write_tested(tmp_path / "tested.parquet", [], {})
    assert read_reviewed(tmp_path / "tested.parquet") == []


@pytest.mark.parametrize("read", [load_model, check_model_output])
def test_a_newer_folder_is_refused(tmp_path, read):
    (tmp_path / "config.json").write_text('{"format": 99, "unknown": 1}')
    with pytest.raises(NewerFormatError):
        read(tmp_path)


def test_newer_results_are_refused(tmp_path):
    with pytest.raises(NewerFormatError):
        migrated_fit(tmp_path, {}, format="99")
    write_tested(tmp_path / "tested.parquet", [], {"records_format": "99"})
    with pytest.raises(NewerFormatError):
        read_reviewed(tmp_path / "tested.parquet")


def test_a_variant_of_a_detector_loses_only_its_time():
    stamp = {"variants": '[["fast", {"f1": 0.5}, 2.4, 0.25]]', "reviewed": "[]"}

    migrated = models.RECORDS_MIGRATIONS[1](stamp)

    assert json.loads(migrated.pop("variants")) == [["fast", {"f1": 0.5}, 0.25]]
    assert migrated == {"reviewed": "[]"}


def test_other_fields_need_a_new_format(tmp_path, classifier):
    """If this fails, append a migration, and record the new format here."""
    structs = (ModelConfig, *get_args(MemberConfig), StepSettings)
    records = encode_records(TrackUse(), [], [], [])
    fields = {struct.__name__: struct.__struct_fields__ for struct in structs}
    fields |= {"motion": classifier.arrays(), "detector": DETECTOR.arrays(), "records": records}

    assert write_folder(tmp_path, {})["format"] == 2
    assert len(models.FIT_MIGRATIONS) == 1
    assert records["records_format"] == "2"
    assert {name: " ".join(sorted(names)) for name, names in fields.items()} == {
        "ModelConfig": "classes clip_fps clip_seconds least_familiarity members min_side_px "
        "power training_date training_digests weights_sha256",
        "NetworkConfig": "architecture backbone clips frames test weight",
        "MotionConfig": "cells frame_size frames_per_second method moving_part weight",
        "EncoderConfig": "encoder encoder_digest encoder_frames encoder_px method weight",
        "EventsConfig": "cutting encoder frame_size num_heads step_seconds units weight",
        "LooksConfig": "encoder num_frames num_heads side_px weight",
        "StudentConfig": "has_timed_pairs teacher_sha256 weight",
        "StepSettings": "completes_poses drops_stray_points drops_stray_runs has_timed_pairs "
        "is_for_network keypoints landmarks step_seconds uses_video",
        "motion": "class_shares is_mirrored known long_waves mixture sharpness supervised.labels "
        "supervised.shares supervised.weights weights",
        "detector": "longest_steps smoothing step_settings sureness tier video.onnx0 "
        "video.outputs video.shares video.timed_pairs",
        "records": "num_answers records_format reviewed track_use training_digests variants",
    }

"""A recording that was unusable once is tried again."""

import pytest

from pipelines.labs.features.step_settings import StepSettings
from pipelines.labs.features.step_source import StepSource
from pipelines.labs.features.step_store import is_worth_retrying, problem_of
from pipelines.labs.features.step_supply import StepSupply
from pipelines.runner.plan.events import MAX_SKIPPED_BYTES
from tests.systems.test_own_videos import write_video


@pytest.mark.parametrize("meanwhile", [None, b"", b"no video"])
def test_a_recording_that_returns_unchanged_gets_features(tmp_path, meanwhile):
    write_video(video := tmp_path / "a.avi", 2)
    source, content = StepSource.of(video, None, "whole", StepSettings()), video.read_bytes()

    def extract():
        with StepSupply([source], None, tmp_path / "results", 1, False) as supply:
            return supply.parts(source)[0]

    video.unlink() if meanwhile is None else video.write_bytes(meanwhile)
    part = extract()
    status = part.stat()
    assert problem_of(part)
    assert status.st_size < MAX_SKIPPED_BYTES
    assert not is_worth_retrying(part, source)
    assert extract().stat().st_mtime_ns == status.st_mtime_ns

    video.write_bytes(content)
    assert is_worth_retrying(part, source)
    assert not problem_of(extract())

"""Long calls of `motion` that were stopped."""

import os
import sys
from contextlib import suppress
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

from pipelines.features.encoders.encoder_description import Description
from pipelines.io.errors import PipelineError
from pipelines.io.system import lock
from pipelines.labs.inference.model import Model, Prediction
from pipelines.video.unfinished import Unfinished


@pytest.fixture
def judged(monkeypatch):
    """Files or parts that the model was asked for; with `stop_at` set it is stopped there."""
    seen = []
    usual = Model.results

    def results(model, *arguments, **options):
        for result in usual(model, *arguments, **options):
            if len(seen) == judged.stop_at:
                raise KeyboardInterrupt
            seen.append((result.video, result.start))
            yield result

    def judged():
        return [seen.pop(0) for _ in range(len(seen))]

    judged.stop_at = None
    monkeypatch.setattr(Model, "results", results)
    # Ctrl-C ends the whole process at once.
    monkeypatch.setattr(os, "_exit", sys.exit)
    return judged


@pytest.mark.slow
@pytest.mark.parametrize("options", [[], ["--every", "500ms"]])
@pytest.mark.parametrize("command", ["predict", "embed"])
def test_an_interrupted_command_resumes(motion, videos, judged, command, options):
    motion(command, videos, "-o", "found/whole.parquet", *options)
    every = judged()
    judged.stop_at = 3
    with pytest.raises(SystemExit):
        motion(command, videos, "-o", "found/all.parquet", *options)
    assert judged() == every[:3]
    judged.stop_at = None

    motion(command, videos, "-o", "found/all.parquet", *options)

    assert judged() == every[3:]
    whole, stopped = (
        # The status of a file that was just written is random.
        pd.read_parquet(name).drop(columns="_motion_status", errors="ignore")
        for name in ("found/whole.parquet", "found/all.parquet")
    )
    pd.testing.assert_frame_equal(whole, stopped)


@pytest.mark.slow
def test_predictions_of_other_backbone_code_are_not_resumed(motion, videos, judged, monkeypatch):
    judged.stop_at = 3
    with pytest.raises(SystemExit):
        motion("predict", videos, "-o", "all.csv")
    judged.stop_at = None
    judged()
    monkeypatch.setattr(Description, "code_digest", "edited")

    motion("predict", videos, "-o", "all.csv")

    assert len(judged()) == 4


def test_results_of_changed_files_and_other_options_are_forgotten(tmp_path):
    (tmp_path / "a.avi").write_text("a")
    video = str(tmp_path / "a.avi")
    found = Prediction(video, np.float32([0.6, -0.8]), "kick", {"kick": 0.1 + 0.2, "ü": 1e-9})

    def known(**about):
        with suppress(KeyboardInterrupt), Unfinished(tmp_path / "x.csv", Prediction) as unfinished:
            before = unfinished.begin([video], **about).get(video, [])
            unfinished.add(found)
            raise KeyboardInterrupt
        return before

    assert known(model="1") == []
    (again,) = known(model="1")
    assert again == found
    assert np.array_equal(again.embedding, found.embedding)
    # The end of a line that a killed process was writing.
    with (tmp_path / "x.csv.unfinished").open("a") as file:
        file.write('{"video": "')
    assert len(known(model="1")) == len(known(model="1")) == 1
    assert known(model="2") == []
    (tmp_path / "a.avi").write_text("b b")
    assert known(model="2") == []


def test_a_place_that_cannot_be_written_is_refused_before_any_video(motion, videos, judged):
    (videos.parent / "file").touch()

    with pytest.raises(SystemExit, match="is a file"):
        motion("predict", videos, "-o", videos.parent / "file/x.csv")
    assert judged() == []


def test_two_commands_do_not_write_the_same_file(tmp_path):
    with (tmp_path / "x.csv.unfinished").open("w") as file:
        lock(file)

        with (
            pytest.raises(PipelineError, match="another command"),
            Unfinished(tmp_path / "x.csv", Prediction),
        ):
            pass


def test_a_run_that_fails_or_has_other_options_loses_nothing(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("a.avi").write_text("a")
    saved = Prediction("a.avi", np.float32([1, 0]), "kick", {"kick": 1.0})

    def stopped_run():
        return Unfinished(Path("x.csv"), Prediction)

    for model in ("1", "2"):
        with suppress(KeyboardInterrupt), stopped_run() as unfinished:
            unfinished.begin(["a.avi"], model=model)
            unfinished.add(saved)
            raise KeyboardInterrupt
    with suppress(KeyboardInterrupt), stopped_run():
        raise KeyboardInterrupt

    video = (tmp_path / "a.avi").as_posix()
    with stopped_run() as unfinished:
        assert unfinished.begin([video], model="1") == {video: [saved.renamed(video)]}
    assert not unfinished.path.exists()

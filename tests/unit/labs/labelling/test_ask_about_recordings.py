"""From a model and a folder to answers that the next training reads, in a real browser."""

from pathlib import Path

import numpy as np
import pytest

from pipelines.cli.main import build_parser, main
from pipelines.io.errors import ConfigError
from pipelines.labs.annotations.intervals import within
from pipelines.labs.annotations.timed_events import NOTHING, Event
from pipelines.labs.datasets.csv_adapter import annotated_recordings
from pipelines.labs.events.fit_detector import learn
from pipelines.labs.events.training_recordings import AnnotatedRecording
from pipelines.labs.features.step_features import read_step_features
from pipelines.labs.features.step_settings import StepSettings
from pipelines.labs.inference.event_member import VALIDATION, EventsConfig
from pipelines.labs.inference.model import ModelConfig
from pipelines.labs.inference.model_folder import write_model
from pipelines.labs.labelling.ask_about_recordings import ask_handlers, prepare
from pipelines.settings.datasets import CsvOptions
from tests.browser import Browser
from tests.films import write_moving_square
from tests.workflow.test_recordings import SECONDS, write_recording

LABEL = "<i>jump</i>"


@pytest.fixture
def args(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    root, marked, rows = tmp_path / "days", [], ["video,start,end,label"]
    for start in (3, 7):
        write_recording(root / f"{start}.avi", start, start + 4)
        (summary,) = np.concatenate(
            [*read_step_features(root / f"{start}.avi", StepSettings())], axis=1
        )
        marked.append(
            AnnotatedRecording(
                summary, str(start), [Event(start, start + 4, LABEL)], [(0, SECONDS)]
            )
        )
        rows.append(f"{start}.avi,{start},{start + 4},{LABEL}")
    (root / "annotations.csv").write_text("\n".join(rows))
    write_recording(root / "new.avi", 9, 13)
    arrays = {f"0.{name}": array for name, array in learn(marked).arrays().items()}
    arrays[f"0.{VALIDATION}"] = np.frombuffer(b"{}", np.uint8)
    write_model(tmp_path / "model", ModelConfig((LABEL, NOTHING), 4, (EventsConfig(),)), arrays, "")
    return tmp_path / "model", CsvOptions(root=str(root))


@pytest.mark.slow
def test_answers_about_unannotated_video_become_training_data(args, served, tmp_path):
    Path(args[1].root, "broken.avi").write_text("no video")
    asking = prepare(*args)
    asking.scan()
    with Browser(tmp_path / "profile") as browser:
        browser.open_address(served(ask_handlers(asking)), 900)
        assert browser.ask("document.querySelector('h1').innerText") == f"Is this {LABEL}?"
        browser.wait_for("isReady")
        browser.click("[value=no]", num_clicks=2)
        browser.wait_for("isReady && !isSending && given.length")
        browser.press("Enter")
        assert browser.ask("!isSending && given.length") == 1
        browser.press("u")
        browser.wait_for("!isSending && !given.length")
        for key, num_given in zip("nuysn", (1, 0, 1, 2, 3), strict=True):
            browser.wait_for("isReady && document.querySelector('#film img').naturalWidth")
            browser.press(key)
            browser.wait_for(f"!isSending && given.length === {num_given}")
        assert browser.ask("at('counts').innerText").startswith("1 yes and 1 no")
        assert "broken.avi" in browser.ask("at('skipped').innerText")

    recordings = annotated_recordings(CsvOptions(root=args[1].root, fully_marked=True))
    new = recordings[-1]
    (event, is_yes), *_ = new.answers
    assert (event.label, is_yes) == (LABEL, True)
    assert 9 <= event.start < event.end <= 13.2
    assert sum(len(one.answers) for one in recordings) == 2
    # Nobody has looked through the rest of it.
    assert (new.events, new.marked) == ((), ())

    # The next session doesn't ask the same.
    again = prepare(*args)
    again.scan()
    again.state()
    assert again.question(0).event != event

    with pytest.raises(ConfigError, match="a class of the model"):
        prepare(*args, "jumps")


@pytest.mark.slow
def test_no_question_is_about_marked_time_or_time_without_frames(args):
    Path(args[1].root, "marks.csv").write_text("video,start,end,label\nnew.avi,6,16,nothing\n")
    numbers = [*range(40), *range(640, 680)]
    write_moving_square(Path(args[1].root, "night.mp4"), numbers, numbers)
    asking = prepare(*args)

    asking.scan()

    asked = [event for video, event in asking._questions.likeliest(100) if video == "night.mp4"]
    assert asked
    assert not within(asked, [(4.5, 63.5)])
    asked = [event for video, event in asking._questions.likeliest(100) if video == "new.avi"]
    assert asked
    assert not within(asked, [(6.2, 16)])


def test_motion_ask_passes_on_its_arguments(tmp_path, monkeypatch):
    (tmp_path / "config.json").touch()
    started = []
    monkeypatch.setattr(
        "pipelines.labs.labelling.ask_about_recordings.ask_in_browser",
        lambda *args: started.extend(args),
    )

    main(build_parser().parse_args(["ask", str(tmp_path), str(tmp_path), "groom", "--tiers", "a"]))

    assert started == [tmp_path, CsvOptions(root=str(tmp_path), tiers=("a",)), "groom"]

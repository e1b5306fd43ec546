"""From a model and a folder to answers that the next training reads, in a real browser."""

import random
from pathlib import Path

import numpy as np
import pytest
from playwright.sync_api import expect

from pipelines.cli.main import build_parser, main
from pipelines.io.errors import ConfigError
from pipelines.labs.annotations.answers import read_answers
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
from tests.browser import browser_page
from tests.films import write_moving_square
from tests.unit.labs.labelling.test_clip_page import lock_of, settle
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


def answer(page, key):
    """Press a key once the clip has played, and wait for the outcome of its save."""
    page.wait_for_function("() => state.picture === 'seen' || state.server?.questions.length === 0")
    page.keyboard.press(key)
    settle(page)


@pytest.mark.slow
def test_an_answer_is_not_restored_to_a_video_that_took_over_the_name(args):
    asking = prepare(*args)
    asking.scan()
    asking.state()
    asking.answer(0, "yes")
    list_lost = ask_handlers(asking)["GET lost"]
    asking.table.unlink()
    (video := Path(args[1].root, asking.question(0)[0])).touch()
    assert len(list_lost().json) == 1

    write_recording(video, 1, 2)

    assert list_lost().json == []


@pytest.mark.slow
def test_answers_about_unannotated_video_become_training_data(args, served):
    Path(args[1].root, "broken.avi").write_text("no video")
    asking = prepare(*args)
    asking.scan()
    with browser_page(900, reduced_motion="reduce") as page:
        page.goto(served(ask_handlers(asking)))
        assert page.inner_text("h1") == f"Is this {LABEL}?"
        page.wait_for_selector("#film img")
        page.wait_for_timeout(300)
        answer_buttons = page.locator("[value=yes], [value=no], [value=undo]")
        assert not any(button.is_enabled() for button in answer_buttons.all())
        page.click("#play")
        expect(page.locator("#film img")).to_have_css("animation-play-state", "running")
        page.dblclick("[value=no]")
        settle(page)
        answer(page, "Enter")
        assert len(read_answers(asking.table)) == 1
        page.reload()
        page.click("[value=undo]")
        settle(page)
        assert read_answers(asking.table) == []
        page.keyboard.press(" ")
        for key in "nuysn":
            answer(page, key)
        assert page.inner_text("#counts").startswith("1 yes and 1 no")
        assert "broken.avi" in page.inner_text("#skipped")

        # A text editor saves an older copy.
        answers = read_answers(asking.table)
        asking.table.write_text(asking.table.read_text().splitlines()[0])
        with page.expect_navigation():
            page.click("#restore")
        assert read_answers(asking.table) == answers
        # The second click of a double click undoes nothing, even if the first one is saved by then.
        page.wait_for_selector("[value=undo][aria-disabled=false]")
        page.evaluate("""() => {
            const click = new MouseEvent("click", {detail: 2, bubbles: true});
            lastClickMs = click.timeStamp;
            document.querySelector("[value=undo]").dispatchEvent(click);
        }""")
        settle(page)
        assert read_answers(asking.table) == answers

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
    assert [again.state()[name] for name in ("yes", "no", "last")] == [1, 1, None]
    assert again.question(0).event != event

    with pytest.raises(ConfigError, match="a class of the model"):
        prepare(*args, "jumps")


@pytest.mark.slow
def test_random_actions_leave_the_answers_that_were_shown_as_saved(args, served):
    asking, rng = prepare(*args), random.Random(1)
    asking.scan()
    expected, outcomes = {}, set()
    with browser_page(400) as first:
        tabs, address = [first, first.context.new_page()], served(ask_handlers(asking))
        for page in tabs:
            page.on("dialog", lambda dialog: dialog.accept())
            page.goto(address)
            page.wait_for_function("() => state.shown")
        steps = [(tabs[0], "y", 1, 1), (tabs[1], "s", 1, 1)]  # The skip must delete no answer.
        steps += [
            (rng.choice(tabs), rng.choice("ynsuu"), rng.random(), rng.random()) for _ in range(18)
        ]
        for page, key, lock_draw, reload_draw in steps:
            if reload_draw < 0.15:
                page.reload()
            page.wait_for_function("() => state.server")
            question = page.evaluate("state.server.last" if key == "u" else "state.shown")
            if not question:
                continue
            if lock_draw < 0.3:
                lock_of(asking.table).touch()
            answer(page, key)
            lock_of(asking.table).unlink(missing_ok=True)
            outcome = next((b for b in ("#retry", "#reload") if page.is_visible(b)), "saved")
            outcomes.add(outcome)
            if outcome == "#retry" and rng.random() < 0.7:
                page.click("#retry")
                page.wait_for_selector("#unsaved", state="hidden")
            elif outcome != "saved":
                page.reload()
                continue
            asked = asking.question(question["number"])
            assert key == "u" or expected.get(asked) in (None, {"y": True, "n": False}.get(key))
            expected[asked] = {"y": True, "n": False}.get(key)

    stored = {(video, event): is_yes for video, (event, is_yes) in read_answers(asking.table)}
    assert stored == {asked: is_yes for asked, is_yes in expected.items() if is_yes is not None}
    assert outcomes == {"saved", "#retry", "#reload"}

    # An answer that was edited by hand can be undone.
    asking.answer(0, "undo", expected.get(asking.question(0)))
    asking.answer(0, "yes")
    asking.table.write_text(asking.table.read_text().replace(",yes", ",no"))
    assert asking.state()["last"]["answer"] is False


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

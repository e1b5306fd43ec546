"""In a browser: no label is lost to a spreadsheet, and folders of other programs open."""

import shutil
import subprocess
from pathlib import Path

import pytest

from pipelines import time_budget
from pipelines.labs.labelling.label_clips import GivenLabel, Labelling, label_handlers
from pipelines.labs.labelling.labelled_clips import ClipFolder
from tests.annotation_files import write_eaf
from tests.answers import answered
from tests.editor import EditorPage
from tests.searches import motion
from tests.unit.labs.labelling.conftest import write_clip

pytestmark = pytest.mark.slow
TABLE, HEADER = Path("lab/annotations.csv"), "video,start,end,label"


@pytest.fixture
def label(tab, served, tmp_path, monkeypatch):
    """Function `label(options)`: runs `motion label lab`, and opens its editor."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("pipelines.labs.labelling.blinding.hide_warnings", lambda: None)
    write_clip(Path("lab/a.avi"), "down", 22)
    yield lambda options="": EditorPage(tab, served(motion(f"label lab {options}")))
    tab.goto("about:blank")


def shown(page):
    events = page.ask("editor.state.recordings[0].table.events")
    return sorted((event["start"], event["end"], event["label"]) for event in events)


def add_bout(page, name, start, end):
    for seconds in (start, end):
        page.seek(seconds)
        page.press(page.key_of(name))


def totals():
    return time_budget("lab").groupby("label")["total"].sum().to_dict()


def restore(tab):
    with tab.expect_navigation():
        tab.dblclick("#restore")


@pytest.mark.parametrize("is_kept", [True, False])
def test_labels_from_a_spreadsheet_outlast_an_older_copy(tab, served, tmp_path, is_kept):
    write_clip(tmp_path / "0.avi", "down")
    for number in range(1, 12):
        (tmp_path / f"{number}.avi").write_bytes((tmp_path / "0.avi").read_bytes() + bytes(number))
    table = tmp_path / "annotations.csv"
    table.write_text("video,label\n" + "".join(f"{n}.avi,\n" for n in range(12)))
    clips = ClipFolder(tmp_path)
    labelling = Labelling(clips)
    labelling.give(GivenLabel(0, "rear"), GivenLabel(1, "rear"))
    older = table.read_text()
    labelling.give(*(GivenLabel(number, "walk") for number in range(2, 10)))
    tab.goto(served(label_handlers(labelling, "clips")))

    table.write_text(table.read_text().replace("walk", "run").replace(",\n", ",dig\n"))
    typed = clips.read_labels()
    tab.wait_for_selector("#num_lost:text-is('8')")
    if is_kept:
        tab.click("#discard")
        tab.click("#undo_accepted")
        tab.click("#discard")
        tab.click("#close_accepted")
        tab.wait_for_selector("#accepted", state="hidden")
    table.write_text(older)
    tab.wait_for_selector("#num_lost:text-is('10')")
    restore(tab)
    tab.goto("about:blank")

    assert len(typed) == 12
    assert clips.read_labels() == typed


def test_the_editor_follows_the_table_and_keeping_it_can_be_undone(label):
    TABLE.write_text(f"{HEADER}\na.avi,1,3,sit\n")
    page = label()
    add_bout(page, "sit", 5, 6)
    assert page.tab.inner_text("#time").endswith("frame 60")

    TABLE.write_text(f"{HEADER}\na.avi,1,3,sit\na.avi,5,7,sit\na.avi,9,10,dig\n")
    page.tab.click("#discard")
    page.tab.wait_for_selector("#accepted")
    assert shown(page) == [(1, 3, "sit"), (5, 7, "sit"), (9, 10, "dig")]
    page.press("Escape")
    add_bout(page, "sit", 12, 13)
    assert totals() == {"sit": 5, "dig": 1}

    page = label()
    page.tab.click("#undo_accepted")
    page.tab.check("#losses input")
    restore(page.tab)
    assert totals() == {"sit": 4, "dig": 1}


def test_an_edit_elsewhere_clears_only_its_recordings_history(label):
    write_clip(Path("lab/b.avi"), "up", 22)
    TABLE.write_text(f"{HEADER}\na.avi,1,3,sit\nb.avi,1,3,sit\n")
    page = label()
    add_bout(page, "sit", 5, 6)

    for number, video in (1, "b.avi"), (0, "a.avi"):
        TABLE.write_text(f"{TABLE.read_text()}{video},9,10,sit\n")
        events = f"editor.state.recordings[{number}].table.events"
        page.tab.wait_for_function(f"() => {events}.some((event) => event.start === 9)")
        page.press("Control+z" if number else "Control+Shift+z")
        assert (5, 6, "sit") not in shown(page)


@pytest.mark.parametrize(("older_end", "is_ticked"), [(17, True), (18, False)])
def test_a_bout_with_another_start_is_one_choice(label, older_end, is_ticked):
    TABLE.write_text(f"{HEADER}\na.avi,15,17,sit\n")
    page = label()
    page.press("ArrowDown")
    page.seek(13)
    page.press("Shift+I")
    assert shown(page) == [(13, 17, "sit")]

    TABLE.write_text(f"{HEADER}\na.avi,15,{older_end},sit\n")
    assert page.tab.is_checked("#losses input") == is_ticked
    assert page.tab.locator("#losses input").count() == 1
    page.tab.check("#losses input")
    restore(page.tab)

    assert TABLE.read_text().split()[1:] == ["a.avi,13,17,sit"]


@pytest.mark.parametrize("options", ["", "--tiers beh"])
def test_an_elan_file_may_have_a_tier_without_a_participant(label, options):
    write_eaf("lab/a.eaf", {"beh|ann": [(1, 3, "sit")], "noise": [(5, 6, "door")]}, [("a.avi", 0)])
    add_bout(label(options), "sit", 8, 9)
    rows = time_budget("lab")[["subject", "label", "total"]].to_numpy().tolist()
    assert sorted(rows) == [["", "door", 1], ["ann", "sit", 3]]


def test_unusable_labels_of_audacity_are_named(label, caplog):
    Path("lab/a.txt").write_text("1\t3\tsit\n7.5\t8\t\n23\t24\tsit\n")
    assert shown(label()) == [(1, 3, "sit")]
    in_editor = [*caplog.messages]
    caplog.clear()
    assert time_budget("lab")["events"].tolist() == [1]
    for messages, start in [
        (m, t) for m in (in_editor, caplog.messages) for t in ("7.5 s", "23 s")
    ]:
        assert any("a.txt" in text and start in text for text in messages)


def test_a_second_observers_table_leaves_the_first_alone(label):
    Path("shared.csv").write_text(f"{HEADER}\na.avi,1,3,sit\n")
    TABLE.symlink_to("../shared.csv")
    for start in (5, 10):
        add_bout(label("--table ben.csv --blind"), "sit", start, start + 1)
        assert answered(totals, "ignore") == {"sit": 2}
        assert shown(label()) == [(1, 3, "sit")]
    assert time_budget("ben.csv")["total"].tolist() == [2]


@pytest.mark.skipif(not shutil.which("soffice"), reason="no LibreOffice on PATH")
def test_a_table_that_libreoffice_has_saved_loses_nothing(label, tmp_path):
    Path("lab/a.txt").write_text("1.25\t3\tsit\n")
    page = label()
    add_bout(page, "sit", 5.5, 6)
    profile = f"-env:UserInstallation={(tmp_path / 'profile').as_uri()}"
    command = ["soffice", profile, "--headless", "--convert-to", "csv", "--outdir", "saved", TABLE]
    subprocess.run(command, check=True, capture_output=True)
    shutil.copyfile("saved/annotations.csv", TABLE)
    assert page.ask("answered('lost')") == []

    page = label()
    add_bout(page, "sit", 8, 9)
    shutil.copyfile("saved/annotations.csv", TABLE)
    restore(page.tab)

    assert totals() == {"sit": 3.25}

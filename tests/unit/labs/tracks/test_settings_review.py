"""Mistakes in track_settings.csv get a warning, in training and in time budgets."""

import pytest

from pipelines import time_budget
from pipelines.labs.tracks.aligned_tracks import read_aligned_tracks

pytestmark = pytest.mark.usefixtures("usual_answers")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("settings", "step", "warning"),
    [
        (",30,\ndya1.mp4,50,", 1, "no row for day1.csv. If dya1.mp4"),
        (",30,2", 2, "already advance by 2"),
        (",25,", 1, "30 fps, but 25"),
        (",30,\nday2.mp4,50,", 1, ""),
        ("day1.mp4,29.97,\nday3.mp4,50,", 2, ""),
        (",60,2", 1, ""),
    ],
)
def test_settings_that_do_not_fit_the_tracks(tmp_path, caplog, settings, step, warning):
    rows = "".join(f"{n},{n / 30},{n + 5},5\n" for n in range(0, 90, step))
    for name in ("day2.csv", "day1.csv"):
        (path := tmp_path / name).write_text(f"frame,time_s,x,y\n{rows}")
    (tmp_path / "track_settings.csv").write_text(f"video,fps,stride\n{settings}\n")
    (tmp_path / "events.csv").write_text("video,start,end,label\nday1.mp4,0,1,groom\n")

    time_budget(tmp_path / "events.csv")

    for remarks in (caplog.messages, read_aligned_tracks(path, path).remarks):
        on_settings = [remark for remark in remarks if "track_settings.csv" in remark]
        assert [warning in remark for remark in on_settings] == [True] * bool(warning)

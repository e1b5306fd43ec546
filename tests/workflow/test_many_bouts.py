"""Poses with many bouts, whose model has no kernel regression."""

import pytest

from pipelines import find_events
from tests.pose_recordings import FPS, write_annotated, write_recording


@pytest.mark.slow
def test_the_network_alone_is_exported_and_counts_the_bouts_of_a_new_animal(workspace, caplog):
    work = workspace()
    write_annotated(work.folder / "mice", *[{"has_video": False, "seconds": 204}] * 3)
    bouts = write_recording(work.folder / "new/day9", 9, has_video=False, seconds=60, noise_px=0.4)
    for name in ("mice", "new"):
        (work.folder / name / "track_settings.csv").write_text(f"fps\n{FPS}\n")

    answer = work.execute(["pipelines.cli.main", "train", "mice"])

    assert answer.returncode == 0, answer.stdout
    model = work.folder / "results/mice_model"
    card = (model / "README.md").read_text("utf-8")
    assert "kernel" not in card
    assert "jitter" in card
    events = find_events(model, work.folder / "new")
    assert events["start"].tolist() == pytest.approx([start for start, _ in bouts], abs=0.3)
    assert "noisier" not in caplog.text  # The augmentation covers this noise.

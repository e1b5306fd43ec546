from tensorboard.backend.event_processing.event_accumulator import EventAccumulator

from pipelines.training.live_curves import LiveCurves

ROWS = [{"step": 2.0, "loss": 1.5}, {"step": 4.0, "loss": 0.5, "validation_score": 0.25}]


def scalars(folder):
    events = EventAccumulator(str(folder / "tensorboard"))
    events.Reload()
    return {
        name: [(event.step, event.value) for event in events.Scalars(name)]
        for name in events.Tags()["scalars"]
    }


def test_curves_can_be_read_before_the_training_ends(tmp_path):
    with LiveCurves(tmp_path, has_tensorboard=True) as curves:
        for row in [*ROWS, {"step": 6.0, "loss": 0.25}]:
            curves.add_interval(row)

        lines = (tmp_path / "history.csv").read_text().splitlines()
        assert lines == ["step,loss,validation_score", "2,1.5,", "4,0.5,0.25", "6,0.25,"]
        assert scalars(tmp_path) == {
            "loss": [(2, 1.5), (4, 0.5), (6, 0.25)],
            "validation_score": [(4, 0.25)],
        }


def test_a_resumed_training_has_each_step_once(tmp_path):
    with LiveCurves(tmp_path, has_tensorboard=True) as curves:
        for step in (1, 2, 3):
            curves.add_step(step, 8.0, 0.5)
        curves.add_interval(ROWS[0])
    with (tmp_path / "steps.csv").open("a") as file:
        file.write("4,8")

    with LiveCurves(tmp_path, has_tensorboard=True) as curves:
        curves.add_interval(ROWS[0])
        curves.add_step(3, 1.0, 0.5)

    assert (tmp_path / "steps.csv").read_text().split()[1:] == ["1,8,0.5", "2,8,0.5", "3,1,0.5"]
    assert scalars(tmp_path) == {"loss": [(2, 1.5)], "step_loss": [(1, 8), (2, 8), (3, 1)]}

from tensorboard.backend.event_processing.event_accumulator import EventAccumulator

from pipelines.papers.training.live_curves import LiveCurves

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
            curves.add_step(step, {"loss": 8.0, "learning_rate": 0.5})
        curves.add_interval(ROWS[0])
    with (tmp_path / "steps.csv").open("a") as file:
        file.write("4,8")

    with LiveCurves(tmp_path, has_tensorboard=True) as curves:
        curves.add_interval(ROWS[0])
        curves.add_step(3, {"loss": 1.0, "learning_rate": 0.5})

    lines = (tmp_path / "steps.csv").read_text().split()
    assert lines[1:] == ["1,8,0.5,,,,", "2,8,0.5,,,,", "3,1,0.5,,,,"]
    assert scalars(tmp_path) == {"loss": [(2, 1.5)], "step_loss": [(1, 8), (2, 8), (3, 1)]}


def test_the_steps_of_release_010_get_the_new_columns(tmp_path):
    (tmp_path / "steps.csv").write_text("step,loss,learning_rate\n1,8,0.5\n")

    with LiveCurves(tmp_path, has_tensorboard=True) as curves:
        curves.add_step(2, {"loss": 1.0, "data_wait": 0.25})

    assert (tmp_path / "steps.csv").read_text().split()[1:] == ["1,8,0.5,,,,", "2,1,,,0.25,,"]
    assert scalars(tmp_path)["step_data_wait"] == [(2, 0.25)]

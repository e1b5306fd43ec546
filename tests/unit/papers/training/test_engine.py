import copy
import errno
import logging
import math
import os
from pathlib import Path

import pytest
import torch
from torch import nn
from torch.nn import functional
from torch.optim import SGD, Adam, AdamW

from pipelines.io.errors import MachineError, PipelineError
from pipelines.papers.training import engine
from pipelines.papers.training.diagnostics import Diagnostics
from pipelines.papers.training.engine import CheckpointFolder, Run, mean_score, take_step, train
from pipelines.papers.training.monitors import NonFiniteError
from pipelines.papers.training.tasks import Task
from pipelines.settings.training import OptimizerConfig, RecipeConfig, ScheduleConfig

CPU = torch.device("cpu")
IDENTITY = dict.fromkeys(("module", "code", "config", "seed"), "x")
NUM_STEPS = 7
COSINE = ScheduleConfig("steps", NUM_STEPS, "cosine", (), warmup=2, validate_every=3)
PLATEAU = ScheduleConfig("steps", NUM_STEPS, "plateau", patience=0)
OPTIMIZERS = {
    "sgd": lambda parameters: SGD(parameters, lr=1.0, momentum=0.9, weight_decay=0.01),
    "adam": lambda parameters: Adam(parameters, lr=1.0),
    "adamw": lambda parameters: AdamW(parameters, lr=1.0),
}


class KilledError(Exception):
    """Stands for kill -9."""


class Guess(Task):
    """A small network with everything that has state: batch norm, dropout, two layers."""

    def __init__(self):
        super().__init__()
        layers = (nn.Linear(3, 8), nn.BatchNorm1d(8), nn.ReLU(), nn.Dropout(0.5), nn.Linear(8, 2))
        self.model = nn.Sequential(*layers)

    def forward(self, batch):
        logits = self.model(batch["x"])
        top1 = (logits.argmax(-1) == batch["label"]).float().mean()
        return {"loss": functional.cross_entropy(logits, batch["label"]), "top1": top1}

    def score(self, batch):
        logits = self.model(batch["x"].flatten(0, -2))
        return (logits.argmax(-1) == batch["label"].flatten()).float()


class Descent(Task):
    """Loss = weight + offset of the batch: the gradient is 1, each step takes the rate off."""

    def __init__(self):
        super().__init__()
        self.model = nn.Linear(1, 1, bias=False)
        nn.init.constant_(self.model.weight, 5.0)

    def forward(self, batch):
        return {"loss": self.model.weight.sum() + batch["offset"]}


def batch_of(step):
    generator = torch.Generator().manual_seed(step)
    x = torch.randn(6, 3, generator=generator)
    return {"x": x, "label": (x[:, 0] > 0).long(), "video_id": [f"v{step}", f"w{step}"]}


def batches(first_step, num_steps):
    return (batch_of(step) for step in range(first_step, num_steps))


def killed_before(last_step):
    def until(first_step, num_steps):
        for step in range(first_step, num_steps):
            if step == last_step:
                raise KilledError
            yield batch_of(step)

    return until


def validate(task):
    video = {"x": batch_of(100)["x"], "label": batch_of(100)["label"], "video_id": "v"}
    return mean_score(task, [video], CPU)


def guess_run(optimizer="sgd", kind=Guess, schedule=COSINE, **changes):
    torch.manual_seed(0)
    task, rate = kind(), OptimizerConfig(learning_rate=0.05)
    recipe = RecipeConfig(optimizer=rate, schedule=schedule, **changes)
    return Run(task, OPTIMIZERS[optimizer](task.parameters()), recipe)


def descent_run(keep="best", drops=(), num_steps=5, kind=Descent, **changes):
    task, rate = kind(), OptimizerConfig(learning_rate=0.5)
    schedule = {"drops": drops, "validate_every": 2} | changes
    schedule = ScheduleConfig("steps", num_steps, **schedule)
    recipe = RecipeConfig(optimizer=rate, schedule=schedule, checkpoint=keep)
    return Run(task, SGD(task.parameters(), lr=1.0), recipe)


def offsets(*values):
    return lambda first, last: [
        {"offset": torch.tensor(float(value)), "video_id": ["a"]} for value in values[first:last]
    ]


@pytest.fixture
def checkpoints(tmp_path):
    return CheckpointFolder(tmp_path, IDENTITY, [])


def run_through(run, folder, source=batches, score=validate, seconds=0.0):
    train(run, source, score, folder, seconds, CPU, "test")
    return run


def assert_equal_state(found, expected):
    """Compare nested states bit for bit; -inf and text included."""
    assert type(found) is type(expected)
    if isinstance(expected, torch.Tensor):
        assert torch.equal(found, expected)
    elif isinstance(expected, dict):
        assert list(found) == list(expected)
        for key, value in expected.items():
            assert_equal_state(found[key], value)
    elif isinstance(expected, list | tuple):
        assert len(found) == len(expected)
        for one, other in zip(found, expected, strict=True):
            assert_equal_state(one, other)
    else:
        assert found == expected


@pytest.mark.slow
@pytest.mark.parametrize("optimizer", sorted(OPTIMIZERS))
@pytest.mark.parametrize("last_step", range(NUM_STEPS))
def test_a_killed_and_resumed_run_ends_bit_identical(tmp_path, optimizer, last_step):
    whole = run_through(guess_run(optimizer), CheckpointFolder(tmp_path / "a", IDENTITY, []))
    folder = CheckpointFolder(tmp_path / "b", IDENTITY, [])

    with pytest.raises(KilledError):
        run_through(guess_run(optimizer), folder, killed_before(last_step))
    again = guess_run(optimizer)
    if last_step:
        # What is drawn from here on must come from the state, not from this process.
        torch.manual_seed(999)
    run_through(again, folder)

    assert_equal_state(again.state(), whole.state())
    assert_equal_state(again.final_weights(), whole.final_weights())
    assert whole.step == NUM_STEPS


@pytest.mark.slow
@pytest.mark.parametrize("last_step", [1, 4, 6])
@pytest.mark.parametrize(
    "chosen",
    [{"schedule": PLATEAU}, {"clip_grad_norm": 0.1}],
    ids=["plateau", "norm"],
)
def test_so_does_one_with_a_plateau_or_a_limit(tmp_path, chosen, last_step):
    whole = run_through(guess_run(**chosen), CheckpointFolder(tmp_path / "a", IDENTITY, []))
    folder = CheckpointFolder(tmp_path / "b", IDENTITY, [])

    with pytest.raises(KilledError):
        run_through(guess_run(**chosen), folder, killed_before(last_step))
    again = run_through(guess_run(**chosen), folder)

    assert_equal_state(again.state(), whole.state())
    assert len({row["learning_rate"] for row in whole.history}) > 1 or "clip_grad_norm" in chosen


def test_so_does_one_of_several_processes(tmp_path, monkeypatch):
    monkeypatch.setattr(engine, "is_distributed", lambda: True)
    whole = run_through(guess_run(), CheckpointFolder(tmp_path / "a", IDENTITY, []))
    folder = CheckpointFolder(tmp_path / "b", IDENTITY, [])

    with pytest.raises(KilledError):
        run_through(guess_run(), folder, killed_before(4))

    assert_equal_state(run_through(guess_run(), folder).state(), whole.state())


def test_a_run_that_accumulates_resumes_at_its_batches(tmp_path):
    asked = []

    def recorded(first, last):
        asked.append((first, last))
        return killed_before(9)(first, last)

    folder = CheckpointFolder(tmp_path / "a", IDENTITY, [])
    with pytest.raises(KilledError):
        run_through(guess_run(grad_accum_steps=2), folder, recorded)
    again = guess_run(grad_accum_steps=2)
    run_through(again, folder, lambda *span: asked.append(span) or batches(*span))
    other = CheckpointFolder(tmp_path / "b", IDENTITY, [])
    whole = run_through(guess_run(grad_accum_steps=2), other)

    assert asked == [(0, 2 * NUM_STEPS), (8, 2 * NUM_STEPS)]
    assert_equal_state(again.state(), whole.state())


@pytest.mark.parametrize("was_channels_last", [False, True])
def test_fused_adam_resumes_in_another_memory_format(was_channels_last):
    def convolution_run(is_channels_last):
        torch.manual_seed(0)
        task = Task()
        task.model = nn.Conv3d(3, 4, 3)
        if is_channels_last:
            task.to(memory_format=torch.channels_last_3d)
        return Run(task, Adam(task.parameters(), 0.1, fused=True), RecipeConfig())

    def step(run):
        run.optimizer.zero_grad()
        run.task.model(torch.arange(81.0).sin().reshape(1, 3, 3, 3, 3)).square().sum().backward()
        run.optimizer.step()

    whole, resumed = convolution_run(was_channels_last), convolution_run(not was_channels_last)
    step(whole)
    resumed.resume(copy.deepcopy(whole.state()))
    step(whole)
    step(resumed)

    torch.testing.assert_close(resumed.task.model.weight, whole.task.model.weight)


def test_checkpoints_keep_their_distance(checkpoints):
    with pytest.raises(KilledError):
        run_through(guess_run(), checkpoints, killed_before(5), seconds=3600)

    assert checkpoints.load() is None


def test_dropout_is_on_in_training(checkpoints, tmp_path):
    # Guards the equalities above: they must not hold for want of randomness.
    first = run_through(guess_run(), checkpoints)
    other = guess_run()
    torch.manual_seed(1)
    run_through(other, CheckpointFolder(tmp_path / "other", IDENTITY, []))

    assert first.history[0]["loss"] != other.history[0]["loss"]


def test_every_step_takes_its_own_rate(checkpoints):
    run = run_through(descent_run(drops=(2,)), checkpoints, offsets(0, 0, 0, 0, 0), None)

    # Two steps of 0.5, three of 0.05.
    assert run.task.model.weight.item() == pytest.approx(5 - 2 * 0.5 - 3 * 0.05)


def test_history_holds_the_means_of_each_interval(checkpoints):
    run = run_through(descent_run(drops=(3,)), checkpoints, offsets(1, 2, 3, 4, 5), None)

    # The weight before each step is 5, 4.5, 4, 3.5, 3.45.
    assert [row["step"] for row in run.history] == [2.0, 4.0, 5.0]
    assert [row["loss"] for row in run.history] == pytest.approx([6.25, 7.25, 8.45])
    assert [row["learning_rate"] for row in run.history] == pytest.approx([0.5, 0.275, 0.05])
    assert all(set(row) == {"step", "loss", "learning_rate"} for row in run.history)


@pytest.mark.parametrize(
    ("scores", "keep", "step"),
    [
        ((0.5, 0.7, 0.6), "best", 4),
        ((0.7, 0.5, 0.7), "best", 5),
        ((0.7, 0.7, 0.5), "best", 4),
        ((-2.0, -1.0, -3.0), "best", 4),
        ((0.7, 0.5, 0.6), "last", 5),
        ((math.nan, math.nan, math.nan), "best", 5),
        (None, "best", 5),
    ],
)
def test_the_best_weights_are_published_and_the_later_of_equals(checkpoints, scores, keep, step):
    left = iter(scores or ())
    score = (lambda task: next(left)) if scores else None
    run = run_through(descent_run(keep), checkpoints, offsets(0, 0, 0, 0, 0), score)

    weights, chosen = run.final_weights()

    assert chosen == step
    assert weights["weight"].item() == pytest.approx(5 - 0.5 * step)
    found = [row.get("validation_score") for row in run.history]
    assert found == pytest.approx(list(scores) if scores else [None] * 3, nan_ok=True)


def test_the_history_holds_what_measures_say(checkpoints):
    run, reported = descent_run(num_steps=4), []
    measures = {"training": lambda task: float(task.training)}
    source = offsets(0, 0, 0, 0)
    train(run, source, None, checkpoints, 0, CPU, "test", measures, reported.append)

    assert [row["training"] for row in run.history] == [0.0, 0.0]
    assert run.task.training
    assert reported == run.history


def test_the_rate_follows_the_scores_on_a_plateau(checkpoints):
    scores = iter([0.1, 0.3, 0.2, 0.3, 0.4])
    run = descent_run(decay="plateau", patience=1, validate_every=1)

    run_through(run, checkpoints, offsets(0, 0, 0, 0, 0), lambda task: next(scores))

    rates = [row["learning_rate"] for row in run.history]
    assert rates == pytest.approx([0.5, 0.5, 0.5, 0.5, 0.05])


@pytest.mark.parametrize("loss", [math.nan, math.inf])
def test_a_non_finite_loss_reaches_no_checkpoint_and_names_the_videos(checkpoints, loss):
    class Poisoned(Guess):
        def forward(self, batch):
            found = super().forward(batch)
            if batch["video_id"][0] == "v3":
                found["loss"] = found["loss"] * loss
            return found

    run, reported = guess_run(kind=Poisoned), []

    def report_step(step, values):
        reported.append(step)

    with pytest.raises(NonFiniteError) as failure:
        train(
            run, batches, None, checkpoints, 0, CPU, "test", report_step=report_step, kept_steps={4}
        )

    message = str(failure.value)
    assert f"test: loss is {loss} at step 3" in message
    assert "videos v3, w3" in message
    # `report_step` saves the kept checkpoints.
    assert reported == [1, 2, 3]
    saved = checkpoints.load()
    assert saved["step"] == 3
    assert all(value.isfinite().all() for value in saved["task"].values())


@pytest.fixture
def train_lagging(monkeypatch, checkpoints):
    """Train on the CPU, but read the steps only every fourth, as on a GPU."""
    monkeypatch.setattr(engine, "STEPS_PER_READING", 4)
    monkeypatch.setattr(engine, "Diagnostics", lambda device: Diagnostics(CPU))
    monkeypatch.setattr(engine, "take_step", lambda *args: take_step(*args[:-1], CPU))

    def run(run, source, **options):
        train(run, source, None, checkpoints, 0, torch.device("cuda"), "test", **options)

    return run


def test_late_readings_report_every_step_and_keep_the_weights_of_kept_steps(train_lagging):
    run, reported = descent_run(num_steps=7, validate_every=7), {}

    def report_step(step, values):
        reported[step] = values["loss"], run.task.model.weight.item()

    train_lagging(run, offsets(*[0] * 7), report_step=report_step, kept_steps={2})

    losses, weights = zip(*reported.values(), strict=True)
    assert [*reported] == [*range(1, 8)]
    assert losses == (5, 4.5, 4, 3.5, 3, 2.5, 2)
    assert weights == (4, 4, 2, 2, 2, 2, 1.5)


@pytest.mark.parametrize("is_killed", [False, True])
def test_a_late_reading_names_the_first_non_finite_step(train_lagging, checkpoints, is_killed):
    run, reported = descent_run(num_steps=9, validate_every=9), []

    def source(first, last):
        for step in range(first, last):
            if is_killed and step == 7:
                raise KilledError
            yield {"offset": torch.tensor(math.nan if step >= 5 else 0), "video_id": [f"v{step}"]}

    with pytest.raises(NonFiniteError, match=r"step 5, .* v5;"):
        train_lagging(run, source, report_step=lambda step, _: reported.append(step))

    assert reported == [1, 2, 3, 4, 5]
    assert checkpoints.load()["step"] == 4


def test_validation_leaves_training_as_it_was(tmp_path):
    with_score = run_through(guess_run(), CheckpointFolder(tmp_path / "a", IDENTITY, []))
    without = run_through(guess_run(), CheckpointFolder(tmp_path / "b", IDENTITY, []), score=None)

    assert_equal_state(with_score.task.state_dict(), without.task.state_dict())


def test_the_mean_score_is_over_clips_in_evaluation_mode():
    class Given(Task):
        def score(self, batch):
            assert not self.training
            assert batch["video_id"] in (["a"], ["b"])
            return batch["value"]

    videos = [
        {"value": torch.tensor([1.0, 0.0, 0.0]), "video_id": "a"},
        {"value": torch.tensor([1.0]), "video_id": "b"},
    ]

    assert mean_score(Given(), videos, CPU) == 0.5


class Followed(Descent):
    """Notes when the engine calls."""

    def __init__(self):
        super().__init__()
        self.calls = []

    def before_step(self, step):
        self.calls.append(("before", step, self.model.weight.item()))

    def after_step(self):
        self.calls.append(("after", self.model.weight.item()))


def test_a_task_is_asked_before_and_told_after_every_step(checkpoints):
    run = descent_run(num_steps=2, kind=Followed)

    run_through(run, checkpoints, offsets(0, 0), None)

    assert run.task.calls == [
        ("before", 0, 5.0),
        ("after", 4.5),
        ("before", 1, 4.5),
        ("after", 4.0),
    ]


CHECKPOINT_IDENTITY = {"module": "m", "code": "c", "config": "{}", "seed": "0", "git": "abc"}
STATE = {
    "task": {"weight": torch.arange(1000.0)},
    "rng": {"cpu": torch.get_rng_state(), "cuda": []},
    "step": 7,
    "history": [{"loss": 0.5}],
    "best": (0.25, 5, {"weight": torch.ones(3)}),
}


@pytest.fixture
def inputs(tmp_path):
    paths = [tmp_path / "a.h5", tmp_path / "b.h5"]
    for path in paths:
        path.write_text("content")
    return paths


@pytest.fixture
def folder(tmp_path, inputs):
    return CheckpointFolder(tmp_path / "state", CHECKPOINT_IDENTITY, inputs)


def assert_is_saved_state(found):
    assert torch.equal(found["task"]["weight"], STATE["task"]["weight"])
    assert torch.equal(found["rng"]["cpu"], STATE["rng"]["cpu"])
    assert (found["step"], found["history"]) == (7, STATE["history"])
    assert tuple(found["best"][:2]) == (0.25, 5)


def test_the_last_state_comes_back(folder):
    folder.save({**STATE, "step": 3})
    folder.save(STATE)

    assert_is_saved_state(folder.load())
    assert {path.name for path in folder.folder.iterdir()} == {"last.pt", "previous.pt"}


@pytest.mark.parametrize("lose", [Path.unlink, lambda path: path.write_bytes(b"")])
def test_the_state_before_replaces_a_lost_one(folder, lose):
    for state in {**STATE, "step": 3}, STATE, {**STATE, "step": 9}:
        folder.save(state)

    lose(folder.path)

    assert_is_saved_state(folder.load())


def test_a_finished_run_leaves_nothing(folder):
    folder.save(STATE)
    folder.clear()
    folder.clear()

    assert not folder.folder.exists()
    assert folder.load() is None


@pytest.mark.parametrize("key", ["code", "config", "seed"])
def test_another_run_never_meets_the_state(folder, tmp_path, inputs, key):
    folder.save(STATE)

    assert (
        CheckpointFolder(tmp_path / "state", {**CHECKPOINT_IDENTITY, key: "other"}, inputs).load()
        is None
    )


@pytest.mark.parametrize("key", ["git", "module"])
def test_another_commit_or_a_moved_command_does(folder, tmp_path, inputs, key):
    folder.save(STATE)

    same = CheckpointFolder(tmp_path / "state", {**CHECKPOINT_IDENTITY, key: "other"}, inputs)
    assert_is_saved_state(same.load())


@pytest.mark.parametrize("change", ["size", "time", "path"])
def test_a_run_on_other_inputs_never_meets_the_state(folder, tmp_path, inputs, change):
    folder.save(STATE)
    if change == "size":
        inputs[1].write_text("more content")
    elif change == "time":
        os.utime(inputs[1], (1, 1))
    else:
        inputs[1] = inputs[1].rename(tmp_path / "c.h5")

    assert CheckpointFolder(tmp_path / "state", CHECKPOINT_IDENTITY, inputs).load() is None


def flipped(content):
    place = content.index(STATE["task"]["weight"].numpy().tobytes()) + 2001
    return content[:place] + bytes([content[place] ^ 1]) + content[place + 1 :]


@pytest.mark.parametrize(
    "damage",
    [
        lambda c: b"",
        lambda c: c[: len(c) // 2],
        lambda c: b"text" * 100,
        lambda c: c[:-30],
        flipped,
    ],
    ids=["empty", "half", "text", "end", "bit"],
)
def test_a_damaged_state_is_reported_and_set_aside(folder, caplog, damage):
    folder.save(STATE)
    folder.path.write_bytes(damage(folder.path.read_bytes()))

    with caplog.at_level(logging.WARNING):
        assert folder.load() is None
    (record,) = caplog.records
    assert f"{folder.path} cannot be read" in record.getMessage()
    assert "last.pt.damaged" in record.getMessage()
    assert [path.name for path in folder.folder.iterdir()] == ["last.pt.damaged"]


@pytest.mark.parametrize(
    ("place", "error"),
    [
        ("read_bytes", OSError(errno.EMFILE, "Too many open files")),
        ("read_bytes", PermissionError(errno.EACCES, "Permission denied")),
        ("load", RuntimeError("DefaultCPUAllocator: can't allocate memory")),
    ],
)
def test_a_state_that_cannot_be_read_now_is_kept(folder, monkeypatch, place, error):
    folder.save(STATE)

    def fail(*args, **options):
        raise error

    monkeypatch.setattr(Path if place == "read_bytes" else torch, place, fail)
    with pytest.raises(MachineError, match="last"):
        folder.load()
    monkeypatch.undo()
    assert_is_saved_state(folder.load())


def test_no_flipped_byte_of_the_archive_is_read_as_another_state(folder):
    folder.save(STATE)
    content = folder.path.read_bytes()
    for place in range(0, len(content), 97):
        damaged = bytearray(content)
        damaged[place] ^= 0x21
        folder.path.write_bytes(damaged)
        found = folder.load()
        if found is not None:
            # Padding and names between the parts of the archive mean nothing.
            assert_is_saved_state(found)


def test_a_full_disk_keeps_the_state_before_and_names_the_path(folder, monkeypatch):
    folder.save(STATE)

    def fill(path, content):
        path.open("wb").write(content[:100])
        raise OSError(errno.ENOSPC, "No space left on device")

    monkeypatch.setattr(Path, "write_bytes", fill)
    with pytest.raises(PipelineError, match=r"last\.pt: the disk is full"):
        folder.save({**STATE, "step": 8})

    monkeypatch.undo()
    assert_is_saved_state(folder.load())
    assert [path.name for path in folder.folder.iterdir()] == ["last.pt"]


@pytest.mark.parametrize("checkpoint", ["best", "last"])
def test_precise_batch_norm_equals_torchs_update_of_the_final_weights(checkpoints, checkpoint):
    scores = iter([3, 2, 1])
    run = run_through(guess_run(checkpoint=checkpoint), checkpoints, score=lambda _: next(scores))
    expected = Guess().model
    expected.load_state_dict(run.final_weights()[0])
    torch.optim.swa_utils.update_bn([batch["x"] for batch in batches(0, 5)], expected)

    engine.recompute_statistics(run, batches, 5, CPU)

    for name in ("0.weight", "1.running_mean", "1.running_var"):
        torch.testing.assert_close(run.final_weights()[0][name], expected.state_dict()[name])


def test_a_checkpoint_from_before_a_setting_existed_is_found(tmp_path):
    settings = "", '"nesterov":false,', '"nesterov":true,'
    released, default, changed = (
        CheckpointFolder(tmp_path, IDENTITY | {"config": f'{{{text}"seed":0}}'}, []).folder
        for text in settings
    )

    assert released == default != changed

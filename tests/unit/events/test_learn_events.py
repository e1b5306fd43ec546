"""The whole command on made-up recordings, each of which can be read once."""

from pathlib import Path

import msgspec
import numpy as np
import pytest

from pipelines.data.own.recordings import Recording
from pipelines.events.learn_events import LearnEvents, main, read_tested, tallies_of
from pipelines.features.motion_volume import SHAPE
from pipelines.video.probed_files import ProbedFile, write_probed
from tests.unit.events.test_detector import marked


@pytest.fixture
def asked(monkeypatch):
    """The event volumes that were computed: recording, start and end."""
    found = []

    def volume_of(path, start, end, cut):
        found.append((Path(path).name, start, end))
        volume = np.random.default_rng(0).random(SHAPE).astype(np.float32)
        volume[..., 0 if end - start < 4 else 2] += 20
        return volume

    monkeypatch.setattr("pipelines.events.event_volumes.event_volume", volume_of)
    return found


def test_training_computes_each_event_volume_once(tmp_path, monkeypatch, asked):
    monkeypatch.chdir(tmp_path)
    days = {f"{seed}.mp4": marked(seed) for seed in range(4)}
    files = []
    monkeypatch.setattr(
        "pipelines.features.step_cache.read_step_features",
        lambda path, *_: [days.pop(path.name).features[None]],
    )
    for name in days:
        video_id = f"days/{name[0]}"
        Path(name).write_text(name)
        files.append(ProbedFile(video_id, name, 0, 30.0, 25.0, 60, 80, 750, 1, name[0] * 64))
    write_probed(Path("probed.parquet"), files, {})
    args = LearnEvents(
        dataset="days",
        root=tmp_path,
        videos=(Path("probed.parquet"),),
        recordings=Path("marked.json"),
        seed=0,
        tested=Path("tested.parquet"),
        model=Path("model.safetensors"),
    )

    def learn_from(events):
        rows = [Recording(name, name, tuple(own), ((0, None),)) for name, own in events.items()]
        args.recordings.write_bytes(msgspec.json.encode(rows))
        main(args)
        return read_tested(args.tested)

    events = {name: day.events for name, day in days.items()}
    tested = learn_from(events)

    assert sum(tally.right_events.sum() for tally in tallies_of(tested)) == 8
    assert all(0.5 < event.probability < 1 for one in tested for event in one.found)
    assert len(asked) == len({*asked})
    # A corrected annotation.
    asked.clear()
    events["0.mp4"] = [events["0.mp4"][0]._replace(end=6.2), *events["0.mp4"][1:]]
    learn_from(events)
    assert ("0.mp4", 3.0, 6.2) in asked
    assert len(asked) < 4

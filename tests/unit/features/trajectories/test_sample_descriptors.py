import numpy as np
import pytest

from pipelines.features.trajectories.sample_descriptors import (
    choose_videos,
    draw_descriptors,
    read_sample,
)
from pipelines.settings.motion import SampleConfig
from tests.planted_tracks import planted_tracks


def rows_of(path):
    return dict(read_sample(path))


def test_shards_together_hold_the_chosen_videos(workspace):
    found = {}
    for shard in workspace.shards:
        found |= rows_of(workspace.sample(shard))

    chosen = choose_videos(workspace.numbers, 6, 0)
    assert set(found) == chosen - {"set/v07", "set/v08"}


def test_rows_are_descriptors_of_their_video(workspace):
    for video_id, rows in rows_of(workspace.sample(num_videos=10)).items():
        whole = np.concatenate([*planted_tracks(workspace.numbers[video_id])])
        assert rows.shape == (40, 426)
        places = [np.flatnonzero((whole == row).all(axis=1)).item() for row in rows]
        assert len(set(places)) == 40


IDS = [f"set/v{number:03d}" for number in range(200)]


def numbered(count, start=0):
    return np.broadcast_to(np.arange(start, start + count, dtype=np.float32)[:, None], (count, 426))


def drawn(total, size, with_replacement, video_id="v", seed=0, batch=7):
    batches = (numbered(min(batch, total - start), start) for start in range(0, total, batch))
    config = SampleConfig(1, size, with_replacement)
    rows, num_seen = draw_descriptors(batches, config, seed, video_id)
    assert num_seen == total
    return rows[:, 0]


def test_the_choice_depends_on_ids_and_seed_alone():
    chosen = choose_videos(IDS, 20, seed=1)

    assert len(chosen) == 20
    assert choose_videos(reversed(IDS), 20, seed=1) == chosen
    assert choose_videos(IDS, 20, seed=2) != chosen
    assert choose_videos(IDS[:5], 20, seed=1) == frozenset(IDS[:5])


def test_an_added_video_replaces_at_most_one():
    chosen = choose_videos(IDS, 20, seed=1)

    for number in range(50):
        more = choose_videos([*IDS, f"new/{number}"], 20, seed=1)
        assert len(chosen - more) <= 1
        assert more - chosen <= {f"new/{number}"}


def test_without_replacement_takes_none_twice_and_all_of_few():
    many, few = drawn(100, 10, False), drawn(6, 10, False)

    assert len(set(many.tolist())) == 10
    assert few.tolist() == [0, 1, 2, 3, 4, 5]


def test_with_replacement_always_fills_the_sample():
    assert len(drawn(100, 10, True)) == 10
    assert set(drawn(1, 10, True).tolist()) == {0.0}


@pytest.mark.slow
@pytest.mark.parametrize("with_replacement", [True, False])
@pytest.mark.parametrize("batch", [1, 7, 30])
def test_is_uniform_over_the_stream(with_replacement, batch):
    counts = np.zeros(30)
    for seed in range(600):
        rows = drawn(30, 5, with_replacement, seed=seed, batch=batch)
        counts += np.bincount(rows.astype(int), minlength=30)

    # 3000 draws over 30 places: mean 100, deviation about 10.
    assert np.abs(counts - 100).max() < 45
    assert ((counts - 100) ** 2 / 100).sum() < 60

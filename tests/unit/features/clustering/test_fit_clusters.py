import numpy as np
import pytest

from pipelines.features.clustering.fit_clusters import make_units, read_clusters, sample_units
from pipelines.io.errors import ConfigError, ContractError
from pipelines.io.features_store import VideoFeatures
from pipelines.settings.clustering import UnitsConfig


def test_finds_the_planted_corners(workspace):
    found = read_clusters(workspace.fit()).clustering

    rounded = sorted(map(tuple, np.round(found.centres).astype(int).tolist()))
    assert rounded == [(0, 0), (0, 10), (10, 0), (10, 10)]


def test_only_listed_videos_count(workspace):
    assert read_clusters(workspace.fit()).num_units == 8 * 6

    workspace.write_lists(workspace.shards, ["v00", "v04"])
    found = read_clusters(workspace.fit(num_clusters=2))

    # Both videos lie at corners 0 and 1.
    assert found.num_units == 12
    rounded = sorted(map(tuple, np.round(found.clustering.centres).astype(int).tolist()))
    assert rounded == [(0, 0), (0, 10)]


@pytest.mark.parametrize(
    ("granularity", "num_units"),
    [("clip", 48), ("segment-thirds", 24), ("segment-actionbytes", 16), ("video", 8)],
)
def test_units_follow_the_granularity(workspace, granularity, num_units):
    # Of five steps inside a video one is large: the 90th percentile cuts there only.
    units = {"granularity": granularity, "percentile": 90.0}

    found = read_clusters(workspace.fit(units=units))

    assert found.num_units == num_units
    assert found.units.granularity == granularity


def test_a_sample_bounds_the_fit(workspace):
    assert read_clusters(workspace.fit(max_fit_units=10)).num_units == 10
    assert read_clusters(workspace.fit(max_fit_units=None)).num_units == 48


def test_few_clips_are_grouped_in_pairs_at_least(workspace):
    assert len(read_clusters(workspace.fit(num_clusters=100)).clustering.centres) == 24


def test_invalid_input_is_refused(workspace):
    with pytest.raises(ConfigError):
        workspace.fit(max_fit_units=3)
    workspace.write_lists(workspace.shards, ["elsewhere"])
    with pytest.raises(ContractError):
        workspace.fit()


def units_of(granularity, features, percentile=50.0):
    """Units of clips of 16 frames side by side."""
    first = np.arange(len(features), dtype=np.int64) * 16
    config = UnitsConfig(granularity, percentile)
    return make_units(config, VideoFeatures("v", first, first + 15, np.array(features, np.float32)))


def spans(units):
    return list(zip(units.first_frame.tolist(), units.last_frame.tolist(), strict=True))


def literal_actionbytes(features, percentile):
    """Equation 4 by loops: segments as lists of clip numbers."""
    steps = [
        sum(abs(float(a) - float(b)) for a, b in zip(features[t], features[t - 1], strict=True))
        for t in range(1, len(features))
    ]
    ordered = sorted(steps)
    place = percentile / 100 * (len(ordered) - 1)
    low = int(place)
    high = min(low + 1, len(ordered) - 1)
    tau = ordered[low] + (place - low) * (ordered[high] - ordered[low])
    segments = [[0]]
    for t in range(1, len(features)):
        if steps[t - 1] > tau + 1e-9:
            segments.append([t])
        else:
            segments[-1].append(t)
    return segments


def test_a_video_is_the_mean_of_its_clips():
    units = units_of("video", [[1.0, 2.0], [3.0, 4.0], [8.0, 0.0]])

    assert spans(units) == [(0, 47)]
    np.testing.assert_allclose(units.features, [[4.0, 2.0]])


@pytest.mark.parametrize(
    ("num_clips", "expected"),
    [
        (1, [(0, 15)]),
        (2, [(0, 15), (16, 31)]),
        (3, [(0, 15), (16, 31), (32, 47)]),
        (5, [(0, 31), (32, 63), (64, 79)]),
        (6, [(0, 31), (32, 63), (64, 95)]),
    ],
)
def test_thirds_are_equal_parts(num_clips, expected):
    units = units_of("segment-thirds", np.arange(num_clips)[:, None])

    assert spans(units) == expected


@pytest.mark.parametrize("percentile", [0.0, 30.0, 50.0, 90.0, 100.0])
@pytest.mark.parametrize("num_clips", [2, 3, 17])
def test_actionbytes_equal_the_literal_equation(percentile, num_clips):
    features = np.random.default_rng(num_clips).normal(size=(num_clips, 6)).astype(np.float32)

    units = units_of("segment-actionbytes", features, percentile)

    segments = literal_actionbytes(features, percentile)
    assert spans(units) == [(16 * part[0], 16 * part[-1] + 15) for part in segments]
    means = [features[part].mean(axis=0) for part in segments]
    np.testing.assert_allclose(units.features, means, rtol=1e-5, atol=1e-6)


@pytest.mark.parametrize("granularity", ["clip", "segment-actionbytes", "segment-thirds", "video"])
def test_one_clip_is_one_unit(granularity):
    assert spans(units_of(granularity, [[5.0]])) == [(0, 15)]


def test_overlapping_clips_keep_their_spans():
    first = np.array([0, 4, 8, 12])
    clips = VideoFeatures("v", first, first + 7, np.ones((4, 2), np.float32))
    units = make_units(UnitsConfig("segment-thirds", 50), clips)

    assert spans(units) == [(0, 11), (8, 15), (12, 19)]


VIDEOS = {f"v{number:03d}": 1 + number % 7 for number in range(60)}


def draw(order, max_units, seed=0):
    """Sample of units whose one feature is video number * 100 + place."""
    videos = (
        (key, np.arange(VIDEOS[key], dtype=np.float32)[:, None] + 100 * int(key[1:]))
        for key in order
    )
    sample, num_seen = sample_units(videos, max_units, seed)
    assert num_seen == sum(VIDEOS.values())
    return sample


@pytest.mark.parametrize("limit", [1, 10, 100, 1000])
def test_the_limit_is_met_exactly(limit):
    features = draw(VIDEOS, limit)[:, 0]

    assert len(set(features.tolist())) == len(features) == min(limit, sum(VIDEOS.values()))


def test_the_order_of_videos_does_not_matter():
    shuffled = np.random.default_rng(0).permutation(list(VIDEOS)).tolist()

    np.testing.assert_array_equal(draw(VIDEOS, 20), draw(shuffled, 20))


@pytest.mark.slow
def test_every_unit_is_equally_likely():
    total, limit, draws = sum(VIDEOS.values()), 60, 80
    counts = np.zeros(6000)
    for seed in range(draws):
        counts[draw(VIDEOS, limit, seed)[:, 0].astype(int)] += 1
    drawn = np.concatenate([counts[100 * n : 100 * n + s] for n, s in enumerate(VIDEOS.values())])
    share = limit / total

    # Six binomial deviations.
    assert np.abs(drawn / draws - share).max() < 6 * (share * (1 - share) / draws) ** 0.5

import h5py
import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from pipelines.features.trajectories.encode_fisher import (
    VectorWriter,
    draw_sketch,
    fisher_vector,
    normalise,
    read_all_vectors,
    stream_vectors,
)
from pipelines.features.trajectories.fit_encoder import read_encoder
from pipelines.features.trajectories.mixture import DiagonalMixture, MixtureStatistics
from pipelines.io.errors import ContractError
from pipelines.settings.motion import FisherConfig
from pipelines.video.probed_files import read_problems
from tests.planted_tracks import planted_tracks
from tests.unit.features.trajectories.test_mixture import random_mixture, random_rows


@pytest.fixture
def fitted(workspace):
    for shard in workspace.shards:
        workspace.sample(shard)
    workspace.fit()
    return workspace


def expected(workspace, number, form="paper", limit=None):
    """From all descriptors of a video at once."""
    axes, mixture = read_encoder(workspace.folder / "encoder.h5")
    statistics = MixtureStatistics(mixture)
    rows = np.concatenate([*planted_tracks(number)])[:limit]
    statistics.add(axes.project(rows))
    return normalise(fisher_vector(statistics.finish(), mixture, form), 0.5)


def num_tracks(path):
    with h5py.File(path) as source:
        return source["num_tracks"][:].tolist()


@pytest.mark.slow
@pytest.mark.parametrize("form", ["paper", "official"])
def test_vectors_are_sketched_fisher_vectors(fitted, form):
    path = fitted.encode(form=form, keep_unsketched=True)

    found, whole = (
        next(stream_vectors([path])),
        next(stream_vectors([path], "fisher_vectors")).vectors,
    )
    assert found.video_ids == tuple(f"set/v{number:02d}" for number in range(5))
    for number, (vector, fisher) in enumerate(zip(found.vectors, whole, strict=True)):
        exact = expected(fitted, number, form)
        np.testing.assert_allclose(fisher, exact, atol=1e-5)
        sketch = draw_sketch(len(exact), 16, 0)
        np.testing.assert_allclose(vector, sketch.apply(fisher), atol=1e-6)
    assert num_tracks(path) == [68] * 5


def test_bad_videos_are_recorded_and_left_out(fitted):
    found = next(stream_vectors([fitted.encode("b")]))

    assert found.video_ids == ("set/v05", "set/v06", "set/v09")
    rows = read_problems("encode_fisher", fitted.folder / "vectors-skipped-b.parquet")
    assert [(row.video_id, row.stage, row.kind) for row in rows] == [
        ("set/v07", "encode_fisher", "no-tracks"),
        ("set/v08", "encode_fisher", "not-finite"),
    ]


@pytest.mark.slow
@pytest.mark.parametrize("max_tracks", [None, 20])
def test_the_full_dump_gives_the_same_vectors(fitted, max_tracks):
    changes = {"max_tracks": max_tracks, "keep_unsketched": True}
    path = fitted.encode("b", **changes)
    computed, counts = next(stream_vectors([path])), num_tracks(path)
    whole = next(stream_vectors([path], "fisher_vectors")).vectors
    fitted.store_tracks()

    found = next(stream_vectors([fitted.encode("b", **changes)]))

    assert found.video_ids == computed.video_ids
    assert num_tracks(path) == counts
    np.testing.assert_array_equal(found.vectors, computed.vectors)
    np.testing.assert_array_equal(next(stream_vectors([path], "fisher_vectors")).vectors, whole)
    rows = read_problems("encode_fisher", fitted.folder / "vectors-skipped-b.parquet")
    assert [(row.video_id, row.kind) for row in rows] == [
        ("set/v07", "no-tracks"),
        ("set/v08", "not-finite"),
    ]


def test_a_video_that_could_not_be_tracked_keeps_its_reason(fitted):
    fitted.store_tracks(failed=[6])

    fitted.encode("b")

    rows = read_problems("encode_fisher", fitted.folder / "vectors-skipped-b.parquet")
    assert (rows[0].video_id, rows[0].kind, rows[0].detail) == ("set/v06", "short", "3 frames")


def test_a_cap_on_tracks_keeps_the_first(fitted):
    path = fitted.encode(max_tracks=20, keep_unsketched=True)

    assert num_tracks(path) == [20] * 5
    found = next(stream_vectors([path], "fisher_vectors")).vectors[2]
    np.testing.assert_allclose(found, expected(fitted, 2, limit=20), atol=1e-5)


def encoded(mixture, rows, form="paper"):
    statistics = MixtureStatistics(mixture)
    statistics.add(rows)
    return fisher_vector(statistics.finish(), mixture, form)


def posteriors(mixture, x):
    densities = np.exp(-0.5 * (x - mixture.means) ** 2 / mixture.variances)
    densities /= np.sqrt(2 * np.pi * mixture.variances)
    joint = mixture.weights * densities.prod(axis=1)
    return joint / joint.sum()


def literal_paper(mixture, rows):
    """Equations 5 and 6 descriptor by descriptor, averaged."""
    total = 0.0
    for x in rows.astype(np.float64):
        blocks = []
        for k, p in enumerate(posteriors(mixture, x)):
            u = (x - mixture.means[k]) / np.sqrt(mixture.variances[k])
            scale = p / np.sqrt(mixture.weights[k])
            blocks += [scale * u, scale * (u**2 - 1) / np.sqrt(2)]
        total = total + np.concatenate(blocks)
    return total / len(rows)


def literal_official(mixture, rows):
    total = 0.0
    for x in rows.astype(np.float64):
        blocks = []
        for k, p in enumerate(posteriors(mixture, x)):
            difference = x - mixture.means[k]
            blocks += [p * difference, -p * (difference**2 - mixture.variances[k])]
        total = total + np.concatenate(blocks)
    return total / len(rows)


@pytest.mark.parametrize(
    ("form", "literal"), [("paper", literal_paper), ("official", literal_official)]
)
def test_equals_the_formula_by_loops(form, literal):
    mixture, rows = random_mixture(), random_rows(60)

    np.testing.assert_allclose(
        encoded(mixture, rows, form), literal(mixture, rows), rtol=1e-5, atol=1e-6
    )


@pytest.mark.slow
def test_narrow_components_keep_their_digits():
    # Means ten deviations from the origin: the sums nearly cancel.
    good = random_mixture(8, 20)
    mixture = DiagonalMixture(good.weights, good.means, 0.01 * good.variances)
    rng = np.random.default_rng(3)
    component = rng.choice(8, size=5000, p=mixture.weights)
    noise = rng.normal(size=(5000, 20)) * np.sqrt(mixture.variances[component])
    rows = (mixture.means[component] + noise).astype(np.float32)

    found = encoded(mixture, rows)

    expected = literal_paper(mixture, rows)
    assert np.linalg.norm(found - expected) < 1e-3 * np.linalg.norm(expected)


def test_normalisation_by_hand():
    np.testing.assert_allclose(normalise(np.array([9.0, -16.0]), 0.5), [0.6, -0.8], rtol=1e-6)
    np.testing.assert_allclose(normalise(np.array([3.0, -4.0]), 1.0), [0.6, -0.8], rtol=1e-6)


def written(path, names, seed=0, form="paper"):
    rng = np.random.default_rng(len(names))
    sketch = draw_sketch(20, 8, seed)
    rows = {name: rng.random(20, np.float32) for name in names}
    with VectorWriter(path, sketch, (5, 2), FisherConfig(form, keep_unsketched=True), {}) as writer:
        for number, (name, row) in enumerate(rows.items()):
            writer.add(name, sketch.apply(row), row, 100 + number)
    return rows


def test_shards_are_joined_by_video_id(tmp_path):
    paths = [tmp_path / "a.h5", tmp_path / "b.h5", tmp_path / "c.h5"]
    rows = (
        written(paths[0], ["d", "b"]) | written(paths[1], []) | written(paths[2], ["c", "a", "e"])
    )

    found = read_all_vectors(paths)

    sketch = draw_sketch(20, 8, 0)
    assert found.video_ids == ("a", "b", "c", "d", "e")
    for video_id, vector in zip(found.video_ids, found.vectors, strict=True):
        np.testing.assert_array_equal(vector, sketch.apply(rows[video_id]))


@pytest.mark.parametrize("other", [{"seed": 1}, {"form": "official"}])
def test_shards_of_another_sketch_or_form_are_refused(tmp_path, other):
    written(tmp_path / "a.h5", ["a"])
    written(tmp_path / "b.h5", ["b"], **other)

    with pytest.raises(ContractError, match="sketch or form"):
        read_all_vectors([tmp_path / "a.h5", tmp_path / "b.h5"])


def dense(sketch):
    """The projection as a matrix, (V, S)."""
    matrix = np.zeros((len(sketch.outputs), sketch.size))
    matrix[np.arange(len(sketch.outputs)), sketch.outputs] = sketch.signs
    return matrix


@settings(max_examples=30)
@given(st.integers(1, 60), st.integers(1, 20), st.integers(0, 2**32 - 1))
def test_equals_the_matrix_product(num_inputs, size, seed):
    sketch = draw_sketch(num_inputs, size, seed)
    vector = np.random.default_rng(seed).normal(size=num_inputs).astype(np.float32)

    np.testing.assert_allclose(sketch.apply(vector), vector @ dense(sketch), rtol=1e-6, atol=1e-6)


@settings(max_examples=30)
@given(st.integers(1, 500), st.integers(1, 60), st.integers(0, 100))
def test_outputs_and_signs_are_balanced(num_inputs, size, seed):
    sketch = draw_sketch(num_inputs, size, seed)

    counts = np.bincount(sketch.outputs, minlength=size)
    assert counts.max() - counts.min() <= 1
    assert abs(int(sketch.signs.sum())) <= 1
    assert set(sketch.signs.tolist()) <= {-1, 1}

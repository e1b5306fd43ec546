import numpy as np
import pytest

from pipelines.features.clustering.cluster_vectors import write_assignments
from pipelines.features.trajectories.encode_fisher import VectorWriter, draw_sketch
from pipelines.papers.figures import draw_learned_clusters
from pipelines.papers.figures.draw_learned_clusters import sample_clusters
from pipelines.settings.motion import FisherConfig
from tests.commands import run_command
from tests.tiny_dataset import CLIPS


def test_four_of_many_clusters_are_sampled_with_their_own_members():
    clusters = np.random.default_rng(0).integers(6000, size=30_000)

    shown = sample_clusters(clusters, seed=0)

    assert len(shown) == 4
    for cluster, members in shown.items():
        assert clusters[sorted(set(members))].tolist() == [cluster] * 6
    assert shown == sample_clusters(clusters, seed=0) != sample_clusters(clusters, seed=1)


def test_of_small_clusters_the_largest_are_shown():
    clusters = np.repeat([0, 1, 3, 4, 5, 7], [1, 2, 3, 1, 2, 5])

    assert [*sample_clusters(clusters, seed=0)] == [1, 3, 5, 7]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("space", "expected"),
    [
        ("bank", [["left"], ["left"], ["right"], ["right"]]),
        ("trajectories", [["left"], ["left", "right"]]),
        ("joint", [["left", "left"], ["right"]]),
    ],
)
def test_clusters_are_of_the_recipes_space(
    space, expected, tiny_dataset, tmp_path, untrained_model, drawn
):
    # One video has no trajectories.
    video_ids = ["tiny/right0", "tiny/left1", "tiny/left0"]
    assignments, vectors = tmp_path / "assignments.parquet", tmp_path / "vectors.h5"
    write_assignments(assignments, video_ids, np.array([[0, 0, 1]]), np.zeros((1, 3), "f"), {})
    with VectorWriter(vectors, draw_sketch(20, 6, 0), (5, 2), FisherConfig(), {}) as writer:
        for video_id, value in zip(video_ids, (9, 1, 1), strict=True):
            writer.add(video_id, np.full(6, value, "f"), np.full(20, value, "f"), 5)

    run_command(
        draw_learned_clusters,
        **drawn.arguments | tiny_dataset.stores("rgb"),
        source=tiny_dataset.source,
        model=untrained_model(8),
        assignments=assignments,
        vectors=[vectors],
        clips=CLIPS,
        options={"space": space, "kmeans": {"num_clusters": len(expected)}},
        seed=0,
    )

    rows = "\n".join(drawn.texts()).split("\ncluster ")[1:]
    assert sorted(row.splitlines()[1:] for row in rows) == expected

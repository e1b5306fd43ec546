import numpy as np

from pipelines.labs.labelling.active_learning import REACH, most_useful


def test_each_clip_adds_most_to_what_is_known_of_all():
    rng = np.random.default_rng(0)
    vectors = rng.normal(size=(30, 5)).astype(np.float32)
    vectors /= np.linalg.norm(vectors, axis=1, keepdims=True)
    probabilities = rng.dirichlet(np.ones(3), 30).astype(np.float32)
    is_labelled = np.arange(30) < 4

    found = most_useful(vectors, probabilities, is_labelled, 5)

    def worth(labelled):
        total = 0.0
        for vector, shares in zip(vectors, probabilities, strict=True):
            *_, second, first = sorted(shares)
            nearest = max(np.exp((vector @ vectors[other] - 1) / REACH) for other in labelled)
            total += (1 - (first - second)) * nearest
        return total

    known = [0, 1, 2, 3]
    for _ in range(5):
        known.append(max(set(range(30)) - set(known), key=lambda new: worth([*known, new])))
    assert found == known[4:]

"""t-SNE of features, for maps of videos."""

import numpy as np
from sklearn.manifold import TSNE

from pipelines.io.arrays import FloatArray

PERPLEXITY = 30.0  # scikit-learn's default


def tsne(features: FloatArray, seed: int) -> FloatArray:
    """Embed two or more features (N, D) in the plane, by their cosine distances."""
    perplexity = min(PERPLEXITY, (len(features) - 1) / 3)
    model = TSNE(metric="cosine", init="random", perplexity=perplexity, random_state=seed)
    return np.asarray(model.fit_transform(features), np.float32)

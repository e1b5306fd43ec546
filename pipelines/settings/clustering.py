"""Section `clustering` of a preset: pseudo-labels."""

from typing import Annotated, Literal

from msgspec import Meta

from pipelines.settings.values import Config, Count, Seed

Granularity = Literal["clip", "segment-actionbytes", "segment-thirds", "video"]
KmeansStart = Literal["k-means++", "random"]
KmeansMethod = Literal["faiss", "sklearn"]


def _check_limit(name: str, limit: int | None, num_clusters: int) -> None:
    if limit is not None and limit < num_clusters:
        raise ValueError(
            f"{name}: expected at least num_clusters ({num_clusters}) or null for no limit, found "
            f"{limit}"
        )


class SamplingConfig(Config):
    """Sampling of the clips whose features are clustered."""

    # Frames between the starts of consecutive clips; null gives non-overlapping clips.
    step: Count | None = None
    # Clips that a loader worker reads at once. On a CPU it affects floating-point rounding, so a
    # change reruns all later stages.
    batch_size: Count = 32


class UnitsConfig(Config):
    """The temporal unit that receives one pseudo-label."""

    # `clip` performs best in MotionFit's Table 2. `segment-actionbytes` splits videos by
    # MotionFit's Equation 4, and `segment-thirds` splits them into three equal parts.
    granularity: Granularity = "clip"
    # Percentile p of MotionFit's Equation 4, for `segment-actionbytes`. The paper gives no value.
    percentile: Annotated[float, Meta(ge=0, le=100)] = 50.0


class FeatureClusters(Config):
    """K-means clustering of features."""

    # Number of clusters; 1000 is best in MotionFit's Table 3.
    num_clusters: Annotated[int, Meta(ge=2)] = 1000
    # Maximum number of iterations, from the authors' video_cluster code.
    num_iterations: Count = 20
    init: KmeansStart = "k-means++"  # Centroid initialisation.
    # The K-means library. This key is ignored, as the problem's size selects scikit-learn or
    # PyTorch. Changing the key still reruns the clustering.
    method: KmeansMethod = "faiss"
    num_restarts: Count = 1  # Number of initialisations; the lowest inertia wins.


class KmeansConfig(FeatureClusters):
    """K-means clustering of a network's features (MotionFit, section 3.2)."""

    # Fit the centroids on a random sample of at most this many clips or segments; null uses all.
    max_fit_units: Annotated[int, Meta(ge=2)] | None = 1000000

    def __post_init__(self) -> None:
        _check_limit("max_fit_units", self.max_fit_units, self.num_clusters)


class ReclusteringConfig(Config):
    """K-means clustering, repeated at the start of each epoch."""

    # Number of clusters. Video LA's Table 6 tries 30000, 12000, 6000, 3000 and 1500.
    num_clusters: Count = 6000
    num_clusterings: Count = 3  # Independent K-means runs; Video LA tries 1, 2, 3, 6 and 10.
    first_seed: Seed = 1234  # Clustering i has seed first_seed + i, as in the official code.
    # Maximum number of iterations, from the official code; the paper gives no value.
    num_iterations: Count = 20
    # Centroid initialisation. Random is faiss's default; k-means++ takes hours at K = 6000.
    init: KmeansStart = "random"
    # The K-means library. This key is ignored, but changing it reruns the clustering.
    method: KmeansMethod = "faiss"


class VectorsConfig(ReclusteringConfig):
    """K-means clustering of the videos' Fisher vectors (Video LA, section 4.2)."""

    num_clusters: Annotated[int, Meta(ge=2)] = 6000  # Number of clusters (Video LA's K).
    # K-means runs (Video LA's m).
    num_clusterings: Annotated[int, Meta(ge=1, le=10)] = 3
    # Fit the centroids on a random sample of at most this many videos; null uses all. The default
    # covers Kinetics-400, which the paper uses.
    max_fit_videos: Annotated[int, Meta(ge=2)] | None = 250000
    num_restarts: Count = 1  # Restarts per clustering.

    def __post_init__(self) -> None:
        _check_limit("max_fit_videos", self.max_fit_videos, self.num_clusters)


class ClusteringConfig(Config):
    """Pseudo-labels from clustering network features or the Fisher vectors of trajectories."""

    features: SamplingConfig = SamplingConfig()
    units: UnitsConfig = UnitsConfig()
    kmeans: KmeansConfig = KmeansConfig()
    vectors: VectorsConfig = VectorsConfig()

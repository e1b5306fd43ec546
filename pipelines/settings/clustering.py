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
            f"{name}: found {limit}, expected at least num_clusters, which is {num_clusters}, or "
            "null for no limit"
        )


class SamplingConfig(Config):
    """The clips whose features are clustered."""

    # Frames from one clip's start to the next; with null the clips do not overlap.
    step: Count | None = None
    batch_size: Count = 32  # Clips per batch.


class UnitsConfig(Config):
    """What gets one pseudo-label."""

    # `clip` is the best in Table 2 of MotionFit. `segment-actionbytes` is its Equation 4, and
    # `segment-thirds` is a third of the video.
    granularity: Granularity = "clip"
    # The p of Equation 4, which only `segment-actionbytes` uses. The paper gives no value.
    percentile: Annotated[float, Meta(ge=0, le=100)] = 50.0


class FeatureClusters(Config):
    """Clusters of features."""

    num_clusters: Annotated[int, Meta(ge=2)] = 1000  # K; 1000 is the best in Table 3.
    num_iterations: Count = 20  # This limit is from the authors' video_cluster, not the paper.
    init: KmeansStart = "k-means++"  # How the first centres are chosen.
    method: KmeansMethod = "faiss"  # faiss is faster. Starts are equal, inertia within 0.1 %.
    num_restarts: Count = 1  # The restart with the least inertia is kept.


class KmeansConfig(FeatureClusters):
    """Clusters of a network's features (MotionFit, section 3.2)."""

    # The centres are found on a random sample of at most this many units; null takes all.
    max_fit_units: Annotated[int, Meta(ge=2)] | None = 1000000

    def __post_init__(self) -> None:
        _check_limit("max_fit_units", self.max_fit_units, self.num_clusters)


class ReclusteringConfig(Config):
    """The clustering that is repeated at the start of each epoch."""

    num_clusters: Count = 6000  # K. Table 6 tries 30000, 12000, 6000, 3000 and 1500.
    num_clusterings: Count = 3  # Table 6 pairs its K with 1, 2, 3, 6 and 10 clusterings.
    first_seed: Seed = 1234  # Clustering i has seed first_seed + i, as in the official code.
    num_iterations: Count = 20  # This limit is from the official code; the paper is silent.
    init: KmeansStart = "random"  # faiss's default is random; k-means++ takes hours at K = 6000.
    method: KmeansMethod = "faiss"  # It works as in `clustering.kmeans`.


class VectorsConfig(ReclusteringConfig):
    """Clusters of videos by their Fisher vectors (Video LA, section 4.2)."""

    num_clusters: Annotated[int, Meta(ge=2)] = 6000  # The paper's K.
    num_clusterings: Annotated[int, Meta(ge=1, le=10)] = 3  # The paper's m, 1 to 10.
    # The centres are found on a random sample of at most this many videos; null takes all. The
    # default is enough for all of Kinetics-400, which the paper uses.
    max_fit_videos: Annotated[int, Meta(ge=2)] | None = 250000
    num_restarts: Count = 1  # Restarts per clustering.

    def __post_init__(self) -> None:
        _check_limit("max_fit_videos", self.max_fit_videos, self.num_clusters)


class ClusteringConfig(Config):
    """Pseudo-labels: clusters of features, and of trajectories' vectors."""

    features: SamplingConfig = SamplingConfig()
    units: UnitsConfig = UnitsConfig()
    kmeans: KmeansConfig = KmeansConfig()
    vectors: VectorsConfig = VectorsConfig()

"""Sections `motion`, `trajectories` and `encoding` of a preset."""

from typing import Annotated, Literal, NamedTuple

from msgspec import Meta

from pipelines.settings.values import (
    Config,
    Count,
    JpegQuality,
    Positive,
    PositiveShare,
    SidePx,
    Size,
    check_size,
)

BoundPx = Annotated[float, Meta(gt=0, le=511)]


class FlowMethod(NamedTuple):
    """A way to compute optical flow; `pipelines.flow.methods` has its code."""

    section: str = "motion.flow"  # This section of a preset holds its parameters.
    weights: str = ""  # A network takes the user's own weights from this key of a preset.


FLOW_METHODS = {
    "tvl1": FlowMethod("motion.flow.tvl1"),
    "tvl1-opencv": FlowMethod(),
    "raft": FlowMethod("motion.raft", "motion.raft.weights"),
}
FLOW_NETWORKS = tuple(name for name, method in FLOW_METHODS.items() if method.weights)
FlowName = Literal[*FLOW_METHODS]  # type: ignore[valid-type]


class Tvl1Parameters(Config):
    """TV-L1 flow. The defaults are OpenCV's; the paper names none."""

    tau: Positive = 0.25  # Step of the dual update, at most 0.25 for convergence.
    lambda_: Positive = 0.15  # Weight of the data term; smaller is smoother.
    theta: Positive = 0.3  # Tightness between the two halves of the split problem.
    num_scales: Count = 5  # Levels of the pyramid.
    num_warps: Count = 5  # Warps per level.
    epsilon: Positive = 0.01  # Iterations stop when the mean change is below this.
    inner_iterations: Count = 30  # Dual updates between two median filters.
    outer_iterations: Count = 10  # Rounds of inner iterations per warp.
    scale_step: Annotated[float, Meta(gt=0, lt=1)] = 0.8  # Size ratio between levels.
    # Weight of the illumination term; 0 leaves it out, and other values need tvl1-opencv.
    gamma: Annotated[float, Meta(ge=0)] = 0.0
    median_filtering: Literal[1, 3, 5] = 5  # Side of the median filter in px; 1 for none.


class FlowConfig(Config):
    """Optical flow between neighbouring frames."""

    # `tvl1-opencv` is OpenCV's own and over ten times slower than `tvl1`. `raft` is the network of
    # `motion.raft`. Its cells are 8 px: give small frames a short_side_px of 256 or so.
    source: FlowName = "tvl1"
    bound_px: BoundPx = 127.0  # Longer components are clipped. Flow is int16 at 1/64 px.
    tvl1: Tvl1Parameters = Tvl1Parameters()  # Both tvl1 and tvl1-opencv use these.


class ExportFlowConfig(Config):
    """Flow as 8-bit images for other programs: ask for results/motion/images/...zip."""

    bound_px: BoundPx = 20.0  # Longer components are clipped; 20 is usual. Zero becomes code 128.
    format: Literal["jpg", "png"] = "jpg"  # File format of the images.
    jpeg_quality: JpegQuality = 95  # Quality from 1 to 100.


class RaftParameters(Config):
    """The network RAFT, used if `flow.source` or `edges.flow` is raft."""

    # `things` is the large network, trained on FlyingChairs and FlyingThings3D.
    variant: Literal["things", "small"] = "things"
    num_updates: Count = 20  # Recurrent updates. RAFT's own demo uses 20.
    # Frames are resized to this shorter side, and the flow is scaled back; null keeps their size.
    short_side_px: SidePx | None = None
    # A local .pth of the official release; null takes the library's own download.
    weights: Annotated[str, Meta(min_length=1)] | None = None
    # Pairs of frames per batch. With 1, a GPU takes up to 16, depending on their size. On a CPU
    # larger batches are no faster.
    batch_pairs: Count = 1


class EdgeParameters(Config):
    """MoDist's motion maps (section 3.2), in results/motion/edges/{preset}/{dataset}/."""

    # MoDist uses the `edges` of the flow. Table 3b also tries `raw-flow`, and `frame-difference`
    # with frame_gap 1.
    kind: Literal["edges", "frame-difference", "raw-flow"] = "edges"
    flow: FlowName = "raft"  # It works like `flow.source`. Frame differences need no flow.
    # Frame t is compared with frame t - frame_gap. The first frames have no map.
    frame_gap: Count = 5
    # Height and width, or the shorter side, at which the original videos are decoded; null takes
    # the stored frames. The paper gives no size. Flow jumps by some px at the border of a moving
    # thing, so edges grow with the size.
    size: Size | None = 256

    def __post_init__(self) -> None:
        check_size("size", self.size)


class MotionConfig(Config):
    """Optical flow and what is made of it."""

    flow: FlowConfig = FlowConfig()
    export: ExportFlowConfig = ExportFlowConfig()
    raft: RaftParameters = RaftParameters()
    edges: EdgeParameters = EdgeParameters()


class PeopleParameters(Config):
    """People, whose motion is not the camera's.

    Video LA + IDT took the boxes of Mask R-CNN. Name yours as
    `{detector: file, path: boxes.parquet}`, a Parquet or CSV table with the columns video_id, frame
    (from 0), x1, y1, x2, y2 (px of the video as displayed) and score.
    """

    # `hog` is OpenCV's detector and needs no weights. `onnx` is YOLOX.
    detector: Literal["none", "file", "hog", "onnx", "torchvision"] = "hog"
    # The file of weights or boxes. The resulting boxes record it and its licence.
    path: Annotated[str, Meta(min_length=1)] | None = None
    # The detector `torchvision` calls this function of torchvision.models.detection.
    model: Annotated[str, Meta(min_length=1)] = "maskrcnn_resnet50_fpn"
    licence: str = ""  # Licence of the weights or boxes, as their source states it.
    every_frames: Count = 5  # Step between detections. Frames between keep the boxes seen last.
    min_score: float = 0.5  # Boxes that score less on the detector's own scale are left out.


class TrajectoryParameters(Config):
    """The tracked points. The defaults are the authors'; lengths are px of a pyramid level."""

    # Points start at the centres of a grid with cells of this side (W).
    stride_px: Annotated[int, Meta(ge=2)] = 5
    max_scales: Count = 8  # Greatest number of pyramid levels.
    # A point starts where the smaller eigenvalue of the autocorrelation matrix is above this share
    # of the largest in the image.
    quality: PositiveShare = 0.001
    # Whether the camera's motion is estimated and taken out of the descriptors, and tracks that
    # follow it are left out.
    camera_motion: bool = True
    # These are matched to find the camera's motion. Usual builds of OpenCV lack the authors' SURF.
    keypoints: Literal["orb", "sift"] = "orb"
    ransac_px: Positive = 1.0  # Matches further from the homography are outliers.


class TrajectoriesConfig(Config):
    """Improved dense trajectories (Wang and Schmid, ICCV 2013): points followed for 15 frames."""

    # Higher videos are shrunk to this; null tracks at the video's own size.
    max_height_px: Annotated[int, Meta(ge=32)] | None = None
    people: PeopleParameters = PeopleParameters()
    tracks: TrajectoryParameters = TrajectoryParameters()


DescriptorKind = Literal["computed", "stored"]


class SampleConfig(Config):
    """The descriptors that axes and mixture are fitted to."""

    # This many random videos are taken from the source, or from the whole dataset if the source is
    # a share of it. If there are fewer, all are taken.
    num_videos: Count = 3500
    num_descriptors: Count = 500  # Random trajectories per video.
    # Whether a trajectory may be drawn twice, as in the official code.
    with_replacement: bool = True


class PcaConfig(Config):
    """Principal axes of the descriptors."""

    variance: PositiveShare = 0.9  # Share of the 426 columns' variance that the kept axes explain.


class GmmConfig(Config):
    """The mixture of Gaussians. Restarts, iterations and tolerance are the official code's."""

    num_components: Count = 256  # The paper's K.
    num_restarts: Count = 2  # Fits from different starts; the likeliest is kept.
    num_iterations: Count = 200  # Greatest number of iterations per fit.
    # A fit ends when the mean log-likelihood changes by less.
    tolerance: Annotated[float, Meta(ge=0)] = 0.001
    variance_floor: Positive = 1.0e-6  # Smaller variances are raised to it.


class FisherConfig(Config):
    """Fisher vectors."""

    # `paper` has Equations 5 and 6. `official` is the authors' code, without whitening or weights.
    form: Literal["paper", "official"] = "paper"
    power: PositiveShare = 0.5  # Exponent of the power normalisation.
    # At most this many trajectories of a video are used; null means all.
    max_tracks: Count | None = 3000000
    # Whether to also store the vectors before the sketch: 2 x components x axes numbers per video.
    keep_unsketched: bool = False


class SketchConfig(Config):
    """The vectors' last step: a random projection."""

    size: Annotated[int, Meta(ge=1, le=32767)] = 2000  # Length of the final vector.


class EncodingConfig(Config):
    """Trajectories to one vector per video (Video LA, sections 3.3 and 4.2)."""

    # It seeds the sample, the mixture's starts and the sketch.
    seed: Annotated[int, Meta(ge=0)] = 0
    # `computed` tracks videos twice, for the sample and the vectors, and keeps no track. `stored`
    # tracks once and keeps all in results/trajectories/tracks, up to 0.9 kB each. That is better if
    # every split has a source of its own.
    descriptors: DescriptorKind = "computed"
    sample: SampleConfig = SampleConfig()
    pca: PcaConfig = PcaConfig()
    gmm: GmmConfig = GmmConfig()
    fisher: FisherConfig = FisherConfig()
    sketch: SketchConfig = SketchConfig()

"""The methods paragraph of a model's README. It names only what that model uses."""

from collections.abc import Iterable, Iterator, Sequence

from pipelines.features.encoders.network_config import NetworkConfig
from pipelines.io.provenance import NAME, code_version
from pipelines.labs.events.detector import EventDetector
from pipelines.labs.inference.event_member import EventsConfig
from pipelines.labs.inference.members import EncoderConfig, LooksConfig, MotionConfig
from pipelines.labs.inference.model import MemberConfig

_FLOW = "histograms of optical flow (Farnebäck, 2003)"
_CLASSIFIERS = {
    "motion_histogram": "a support vector machine",
    "encoder_linear": "logistic regression",
    "encoder_attentive": "attention pooling and a linear layer",
    "encoder_neighbours": "a vote of the nearest neighbours",
}


def _join(phrases: Iterable[str]) -> str:
    *others, last = dict.fromkeys(phrases)
    return f"{', '.join(others)} and {last}" if others else last


def describe_classifier(members: Sequence[MemberConfig]) -> str:
    methods = [*map(_describe_member, members)]
    text = f"Clips were classified with {NAME} {code_version()}, by {_join(methods)}."
    if len(members) > 1:
        text += f" The probabilities of these {len(members)} classifiers were averaged."
    return text


def _describe_member(member: MemberConfig) -> str:
    if isinstance(member, MotionConfig):
        if member.method in _CLASSIFIERS:
            return f"{_CLASSIFIERS[member.method]} on {_FLOW}"
        return f"ridge regression on the similarities of {_FLOW}"
    if isinstance(member, LooksConfig):
        features = _describe_appearance(member.encoder)
        return f"logistic regression on {features} of {member.num_frames} frames"
    if isinstance(member, EncoderConfig):
        return f"{_CLASSIFIERS[member.method]} on the frozen features of {member.encoder}"
    if isinstance(member, NetworkConfig):
        clips = f"{member.clips.num_frames} frames of {member.clips.crop_px} px"
        return f"a neural network ({member.backbone}) on {clips}"
    return (
        "a student model, which adds the scores of a 3D convolutional network on pairs of frames "
        "and of ridge regression on frozen image features"
    )


def _describe_appearance(encoder: str) -> str:
    return f"DINOv2 features (Oquab et al., 2023; {encoder})"


def describe_detector(detector: EventDetector, config: EventsConfig) -> str:
    steps = detector.step_settings
    sentences = [
        f"Behaviours were detected with {NAME} {code_version()}.",
        f"Time steps of {steps.step_seconds:g} s were scored by "
        f"{', and by '.join(_describe_scorers(detector, config))}.",
    ]
    if detector.tracks and detector.tracks.added_jitter is not None:
        sentences.append(
            "The training keypoints were augmented with Gaussian jitter of up to "
            f"{100 * detector.tracks.added_jitter[0]:.1f} % of the body length."
        )
    if config.cutting == "each":
        sentences.append("Each tracked animal or region was analysed separately.")
    elif config.cutting == "together":
        sentences.append("All tracked animals were analysed together.")
    if len(detector.point_classes) < len(detector.classes):
        sentences.append("The scores were segmented into bouts by Viterbi decoding.")
    if any(smoothing.is_matched for smoothing in detector.smoothings):
        sentences.append(
            "Each detectable behaviour's threshold and cost per bout were fitted to its annotated "
            "time and number of bouts, within the training folds."
        )
    if detector.point_classes:
        sentences.append("Point events were the local maxima of the scores above a threshold.")
    has_choice = any(len(tier) > 1 for tier in detector.tiers)
    if detector.rescorer and has_choice and detector.ensemble[0].classification_weight:
        sentences.append(
            f"Each event's class also depended on {_FLOW} in a crop around its motion."
        )
    return " ".join(sentences)


def _describe_scorers(detector: EventDetector, config: EventsConfig) -> Iterator[str]:
    names, num_axes = detector.step_settings.keypoints
    keypoints = f"the distances, angles and speeds of {len(names)} keypoints in {num_axes}D"
    features = {
        "motion": _FLOW,
        "amounts": "frame differences",
        "activity": "frame differences",
        "places": "the positions of image changes",
        "looks": _describe_appearance(config.encoder),
        "keypoints": keypoints if len(names) > 1 else "the movement of one tracked point",
    }
    regressions = [
        features[scorer.name]
        for scorer in detector.scorers
        if scorer.detection_weight or scorer.classification_weight
    ]
    if regressions:
        yield f"kernel ridge regression on {_join(regressions)}"
    if network := detector.temporal_network:
        inputs = _join(features[feature_set.name] for feature_set in network.feature_sets)
        yield f"temporal convolutional networks (Abu Farha and Gall, 2019) on {inputs}"
    if detector.video_network:
        yield (
            "convolutional networks with dilated temporal convolutions, which were trained end to "
            "end on small colour frames and their space-time gradients"
        )

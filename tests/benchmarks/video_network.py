"""Command: cross-validate a project's detectors, also on copies at other frame rates.

    python -m tests.benchmarks.video_network TARGET [--copies REGEX | --ensemble-on LARGER_TARGET]

Run it in the project, after `motion train --network`. Recordings whose path matches --copies are
encoded again in each of `FORMS`, into scratch/frame_rates. The detectors and the video network that
search a copy were trained on the originals of the other groups.

--ensemble-on instead scores the final fast model, and each of its networks with the same
thresholds, on the further groups of another target. Scores are printed as CSV.
"""

import argparse
import re
import sys
from collections import defaultdict
from dataclasses import replace
from fractions import Fraction
from pathlib import Path

import av
import msgspec
import numpy as np
import pandas as pd

from pipelines.features.descriptors.appearance import read_encoder
from pipelines.labs.datasets.recordings import Recording
from pipelines.labs.events import fit_with_video_network as with_video
from pipelines.labs.events.annotated_recordings import read_annotated_recordings, sources_of
from pipelines.labs.events.event_volumes import with_event_volumes
from pipelines.labs.events.fit_detector import fit
from pipelines.labs.events.learn_events import MAX_FOLDS
from pipelines.labs.events.model_selection import best_smoothings
from pipelines.labs.events.novelty import sampled_frame_rates
from pipelines.labs.events.training_recordings import held_out_folds
from pipelines.labs.events.video_scorer import FIELD
from pipelines.labs.features.step_settings import StepSettings
from pipelines.labs.features.step_supply import RESULTS, StepSupply
from pipelines.runner.plan.events import VIDEO_NETWORKS
from pipelines.runner.plan.stage import SETTINGS, Stage, Stages
from pipelines.video.frame_times import frame_times
from pipelines.video.probed_files import read_list
from tests.benchmarks.event_finders import scores

# The rate of new frames, and the stored rate. Several rates take turns, for 4 s each.
FORMS = {
    "30 fps": ([30], None),
    "25 fps": ([25], None),
    "10 fps": ([10], None),
    "5 fps": ([5], None),
    "10 fps stored at 30": ([10], 30),
    "5 fps stored at 25": ([5], 25),
    "30, 10 and 6 fps in turn": ([30, 10, 6], None),
}
TIME_BASE = Fraction(1, 600)
COUNTING = "fast model on pairs by frame count"


def write_copy(video, copy, rates, stored_rate):
    if copy.exists():
        return
    original = frame_times(video)
    turns = enumerate(np.arange(0, original.duration, 4))
    times = np.hstack([start + np.arange(0, 4, 1 / rates[n % len(rates)]) for n, start in turns])
    times = shown = times[times < original.duration]
    if stored_rate:
        # The first frame is repeated once less, which is the worst phase for pairs by frame count.
        times = np.arange(0, original.duration, 1 / stored_rate)
        shown = shown[np.searchsorted(shown, times + 1.01 / stored_rate) - 1]
    numbers, partial = original.first_from(shown), copy.with_suffix(".partial")
    copy.parent.mkdir(parents=True, exist_ok=True)
    with av.open(str(video)) as source, av.open(str(partial), "w", format="mp4") as target:
        stream = target.add_stream("libx264", stored_rate or rates[0], {"preset": "veryfast"})
        stream.cctx.width, stream.cctx.height = (
            source.streams.video[0].cctx.width,
            source.streams.video[0].cctx.height,
        )
        stream.cctx.time_base, stream.cctx.thread_count = TIME_BASE, 1
        for number, frame in enumerate(source.decode(video=0)):
            for seconds in times[numbers == number]:
                frame.pts, frame.time_base = round(seconds / TIME_BASE), TIME_BASE
                frame.pict_type = av.video.frame.PictureType.NONE
                target.mux(stream.encode(frame))
        target.mux(stream.encode())
    partial.replace(copy)


def read(root, recordings, steps, networks, has_timed_pairs=True):
    encoder = next(map(read_encoder, RESULTS.glob("looks/*/encoder.safetensors")), None)
    sources = sources_of(root, recordings, steps)
    inputs = [source.for_video_network(has_timed_pairs) for source in sources]
    with StepSupply([*sources, *inputs], encoder, RESULTS, 1, shows_progress=False) as supply:
        features, maps = ([*map(supply.parts, kind)] for kind in (sources, inputs))
    by_recording, _ = read_annotated_recordings(recordings, sources, features, encoder, maps)
    return [with_video.with_out_of_fold(crops[""], networks) for _, crops in by_recording]


def detectors_of(recordings, networks, seed):
    default, training, step_scores = fitted = fit(recordings, seed)
    background = with_video.VIDEO_NETWORK_BACKGROUND
    smoothings, _ = best_smoothings(training, step_scores, bool(default.rescorer), background)
    return {
        "default": default,
        "default with the video network's background": replace(default, smoothings=smoothings),
        "combined": with_video.combined(fitted, networks),
        "fast model": with_video.alone(recordings, networks),
    }


def read_target(target):
    stage = Stage.read(Path(VIDEO_NETWORKS, Stages().last[f"train_network {target}"], SETTINGS))
    root, seed = Path(stage.settings["root"]), stage.settings["seed"]
    steps = msgspec.convert(stage.settings["steps"], StepSettings)
    recordings = read_list(Path(stage.settings["recordings"]), Recording)
    paths = sorted(Path(stage.folder).glob("fold*.safetensors"))
    networks = [*map(with_video.FoldVideoNetwork.read, paths)]
    return root, recordings, steps, networks, seed


def ensemble_scores(target, larger_target):
    root, recordings, steps, networks, _ = read_target(target)
    detector = with_video.alone(read(root, recordings, steps, networks), networks)
    root, larger, *_ = read_target(larger_target)
    unseen = [one for one in larger if one.group not in {one.group for one in recordings}]
    tested, graphs = read(root, unseen, steps, networks), detector.video_network.graphs
    members = {f"network {number}": [graph] for number, graph in enumerate(graphs)}
    for name, used in {"ensemble": graphs, **members}.items():
        detections = []
        for one in tested:
            one.features[FIELD] = one.video_inputs.probabilities(used)[: len(one.features)]
            detections.append((one, [event.event for event in detector.find(one.features)]))
        yield {"recordings": len(tested), "detector": name, **scores(detections)}


def cross_validated_scores(target, copies):
    root, recordings, steps, networks, seed = read_target(target)
    originals = with_event_volumes(read(root, recordings, steps, networks), seed)

    # Selecting on the test recordings themselves shows how much a leak into the selection can gain.
    leaky = {"fast model selected on all recordings": with_video.alone(originals, networks)}
    detectors = {}
    for held in held_out_folds(originals, MAX_FOLDS):
        training = [one for index, one in enumerate(originals) if index not in held]
        of_fold = detectors_of(training, networks, seed) | leaky
        detectors |= {originals[index].path: of_fold for index in held}

    detections, rates = defaultdict(list), defaultdict(list)

    def search(form, name, detector, one):
        events = detector.find(one.features, one.volume_of)
        detections[form, name].append((one, [event.event for event in events]))

    for one in originals:
        rates["original"] += sampled_frame_rates(
            root / one.path, [one.features], steps.step_seconds
        )
        for name, detector in detectors[one.path].items():
            search("original", name, detector, one)
    copied = [one for one in recordings if copies and re.search(copies, one.path)]
    for form in FORMS if copied else ():
        folder = Path("scratch/frame_rates", target, form)
        for one in copied:
            write_copy(root / one.path, folder / one.path, *FORMS[form])
        for one in read(folder, copied, steps, networks):
            rates[form] += sampled_frame_rates(
                folder / one.path, [one.features], steps.step_seconds
            )
            for name in ("default", "combined", "fast model"):
                search(form, name, detectors[one.path][name], one)
        for one in read(folder, copied, steps, networks, has_timed_pairs=False):
            search(form, COUNTING, detectors[one.path]["fast model"], one)
    return (
        {"dataset": target, "video": form, "recordings": len(found), "detector": name}
        | {"median_frame_rate": np.median(rates[form]), **scores(found)}
        for (form, name), found in detections.items()
    )


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("target")
    parser.add_argument("--copies", default="", help="regular expression")
    parser.add_argument("--ensemble-on", default="", help="a target with more groups")
    args = parser.parse_args()
    if args.ensemble_on:
        rows = ensemble_scores(args.target, args.ensemble_on)
    else:
        rows = cross_validated_scores(args.target, args.copies)
    pd.DataFrame(rows).to_csv(sys.stdout, index=False, float_format="%.1f")

"""Score the search for copies on real videos, for docs/features.md. It needs no features.

    python -m docs.scripts.score_copies WORK_FOLDER NAME=FOLDER ...

WORK_FOLDER keeps the planted copies. docs/scores/inspect_copies.csv gets a row for each of them,
and for each other pair that is reported; the rows of other sets stay.
"""

import sys
from dataclasses import replace
from fractions import Fraction
from pathlib import Path

import av
import cv2
import numpy as np
import pandas as pd

from pipelines.features.inspection.originals import choose_original
from pipelines.labs.datasets.withheld_clips import find_shared, read_states
from pipelines.video.probe_videos import probe_file
from pipelines.video.video_paths import list_videos

SCORES = Path(__file__).resolve().parents[1] / "scores" / "inspect_copies.csv"
NUM_COPIES, EDITS = 50, ("re-encoded", "scaled", "trimmed", "scaled and trimmed")
# Some sets get these further copies.
FURTHER_EDITS = (*("bars", "logo", "mirrored") * 3, "enlarged", "half rate", "mjpeg")
NUM_FURTHER = 36
FURTHER_SETS = ("ut_interaction", "yoga", "skateboard", "surveillance", "nine_classes", "falls")


def write_copy(source: Path, target: Path, edit: str, rng: np.random.Generator) -> None:
    """Encode at a CRF of 23 to 32, scale to 50 to 75 %, and trim 5 to 20 % at each end."""
    with av.open(str(source)) as video:
        rate = Fraction(video.streams.video[0].average_rate).limit_denominator(1001)
        frames = np.stack([frame.to_ndarray(format="rgb24") for frame in video.decode(video=0)])
    scale = rng.uniform(0.5, 0.75) if "scaled" in edit else 1
    head, tail = (rng.uniform(0.05, 0.2, 2) * len(frames) * ("trimmed" in edit)).astype(int)
    options = {"preset": "veryfast", "crf": str(rng.integers(23, 33)), "threads": "1"}
    frames = edited(frames[head : len(frames) - tail], edit, rng)
    with av.open(str(target), "w") as video:
        if edit == "mjpeg":
            stream = video.add_stream("mjpeg", rate, options={"qmin": "3", "qmax": "3"})
            stream.pix_fmt = "yuvj420p"
        else:
            stream = video.add_stream("libx264", rate / (1 + (edit == "half rate")), options)
        stream.height, stream.width = (2 * int(side * scale / 2) for side in frames[0].shape[:2])
        for frame in frames:
            video.mux(stream.encode(av.VideoFrame.from_ndarray(np.ascontiguousarray(frame))))
        video.mux(stream.encode())


def edited(frames: np.ndarray, edit: str, rng: np.random.Generator) -> np.ndarray:
    """Add bars of 8 to 25 % at two sides, or a white box on 2 % of the frame near a corner."""
    height, width = frames.shape[1:3]
    if edit == "bars":
        margins, axis = [(0, 0)] * 4, rng.integers(1, 3)
        margins[axis] = (int(frames.shape[axis] * rng.uniform(0.08, 0.25)),) * 2
        return np.pad(frames, margins)
    if edit == "logo":
        top, left = int(height * rng.choice([0.04, 0.86])), int(width * rng.choice([0.04, 0.76]))
        frames[:, top : top + height // 10, left : left + width // 5] = 255
    if edit == "enlarged":
        options = {"fx": 1.5, "fy": 1.5, "interpolation": cv2.INTER_CUBIC}
        return np.stack([cv2.resize(frame, None, **options) for frame in frames])
    return {"mirrored": frames[:, :, ::-1], "half rate": frames[::2]}.get(edit, frames)


def plant_copies(videos: list[str], folder: Path, num_further: int = 0) -> pd.DataFrame:
    """Write copies of some videos, and list them."""
    folder.mkdir(parents=True, exist_ok=True)
    edits = [*np.resize(EDITS, NUM_COPIES), *np.resize(FURTHER_EDITS, num_further)]
    sources, rows = np.random.default_rng(0).permutation(videos), []
    for number in [*range(min(NUM_COPIES, len(videos))), *range(NUM_COPIES, len(edits))]:
        source, edit = sources[number % len(sources)], edits[number]
        target = folder / f"{Path(source).stem} copy {number}.mp4"
        if not target.exists():
            write_copy(Path(source), target, edit, np.random.default_rng(number))
        rows.append((target.as_posix(), str(source), str(edit)))
    return pd.DataFrame(rows, columns=["video", "source", "edit"])


def score_copies(name: str, videos: list[str], planted: pd.DataFrame) -> pd.DataFrame:
    """List the planted copies, and the reported pairs that no planted one explains."""
    relations = find_shared(name, ".", read_states(Path(), [*videos, *planted["video"]]))
    pairs = {
        "not planted": {(a, b) for same in relations.copies for a in same for b in same},
        "not planted, a part": {*relations.parts},
        "not planted, an overlap": {*relations.overlaps},
    }
    rows = []
    for video, source, edit in planted.to_numpy():
        files = [replace(probe_file(Path(path)), path=path) for path in (video, source)]
        is_reported = any({(video, source), (source, video)} & found for found in pairs.values())
        rows.append((video, source, edit, is_reported, choose_original(files).path == source))
    sources = dict(zip(planted["video"], planted["source"], strict=True))
    for kind, found in pairs.items():
        distinct = {tuple(sorted(sources.get(path, path) for path in pair)) for pair in found}
        rows += [(first, second, kind, True, None) for first, second in distinct if first != second]
    columns = ["video", "source", "edit", "is_reported", "is_source_original"]
    scores = pd.DataFrame(rows, columns=columns).assign(dataset=name, num_videos=len(videos))
    return scores.assign(**{key: [Path(v).name for v in scores[key]] for key in columns[:2]})


def main(work: Path, folders: dict[str, str]) -> None:
    for name, folder in folders.items():
        videos = list_videos([folder])
        planted = plant_copies(
            videos, work / f"{name}_copies", NUM_FURTHER * (name in FURTHER_SETS)
        )
        scores, former = score_copies(name, videos, planted), pd.read_csv(SCORES)
        pd.concat([former[former["dataset"] != name], scores])[[*scores]].to_csv(
            SCORES, index=False
        )


if __name__ == "__main__":
    main(Path(sys.argv[1]), dict(argument.split("=", 1) for argument in sys.argv[2:]))

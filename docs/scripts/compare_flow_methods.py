"""Measure each flow method's error and CPU time on two pairs of Middlebury's, for docs/costs.md.

    python -m docs.scripts.compare_flow_methods FOLDER RAFT_SMALL_WEIGHTS

FOLDER has rubberwhale1.png, rubberwhale2.png and rubberwhale.flo, and the three files motorcycle_*
of scikit-image's sample data: a stereo pair, whose disparity is a horizontal flow.
"""

import sys
import time
from pathlib import Path

import cv2
import numpy as np

from pipelines.features.flow.methods import build_flow
from pipelines.settings.motion import FlowConfig, RaftParameters, Tvl1Parameters

SCORES = Path(__file__).parents[1] / "scores/flow_methods.csv"
NUM_RUNS = 3  # The fastest counts. The first also loads the compiled kernels.
DEEP = FlowConfig(tvl1=Tvl1Parameters(num_scales="auto"))
METHODS = {
    "tvl1": ("tvl1", FlowConfig()),
    "tvl1 deep": ("tvl1", DEEP),
    "tvl1-dis": ("tvl1-dis", FlowConfig()),
    "dis": ("dis", FlowConfig()),
    "raft small": ("raft", FlowConfig()),
}


def main(folder: Path, weights: str) -> None:
    cv2.setNumThreads(1)
    (disparity,) = np.load(folder / "motorcycle_disp.npz").values()
    truths = {
        ("rubberwhale1", "rubberwhale2"): cv2.readOpticalFlow(str(folder / "rubberwhale.flo")),
        ("motorcycle_left", "motorcycle_right"): np.dstack([-disparity, np.zeros_like(disparity)]),
    }
    lines = ["method,pair,mean_motion_px,error_px,cpu_ms"]
    for title, (method, config) in METHODS.items():
        flow = build_flow(method, config, RaftParameters(variant="small", weights=weights))[0]
        for names, truth in truths.items():
            images = (cv2.imread(str(folder / f"{n}.png"), cv2.IMREAD_COLOR_RGB) for n in names)
            pair = [np.asarray(image, np.uint8) for image in images]
            milliseconds = np.inf
            for _ in range(NUM_RUNS):
                start = time.process_time()
                (field,) = flow(pair)
                milliseconds = min(milliseconds, 1000 * (time.process_time() - start))
            is_known = (abs(truth) < 1e6).all(axis=2)
            errors = np.linalg.norm(np.moveaxis(field, 0, 2)[is_known] - truth[is_known], axis=1)
            motion = np.linalg.norm(truth[is_known], axis=1).mean()
            lines.append(f"{title},{names[0]},{motion:.1f},{errors.mean():.4f},{milliseconds:.0f}")
    SCORES.write_text("\n".join(lines) + "\n", "utf-8")


if __name__ == "__main__":
    main(Path(sys.argv[1]), sys.argv[2])

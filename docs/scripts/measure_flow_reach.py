"""Measure the fastest pan that each preset's flow and edges follow, for docs/extract.md.

    python -m docs.scripts.measure_flow_reach PHOTO RAFT_SMALL_WEIGHTS

A shift is followed if under 5 % of the inner pixels are wrong by more than 1 px.
"""

import sys
from functools import cache
from pathlib import Path

import cv2
import msgspec
import numpy as np

from pipelines.features.flow.methods import build_flow
from pipelines.runner.plan.video import flow_size
from pipelines.settings.load import read_settings
from pipelines.settings.motion import FlowConfig, MotionConfig, RaftParameters

WORKFLOW = Path(__file__).parents[2] / "workflow"
SCORES = Path(__file__).parents[1] / "scores/flow_reach.csv"
SHIFTS_PX = (1, 2, 3, 4, 6, 8, 12, 16, 20, 24, 32, 40, 48, 64, 80)
EXTRACTIONS = {
    f"extraction_{method.replace('-', '_')}": {
        "base": "paper",
        "frames": {"size": 256},
        "motion": {"flow": {"source": method}, "edges": {"flow": method}},
    }
    for method in ("tvl1-dis", "tvl1")
}


@cache
def reach_px(method: str, flow_json: bytes, height: int, width: int) -> int:
    """Return the largest horizontal shift such that the flow is right for it and all below."""
    raft = RaftParameters(variant="small", weights=sys.argv[2])
    flow = build_flow(method, msgspec.json.decode(flow_json, type=FlowConfig), raft)[0]
    scene = cv2.resize(
        np.asarray(cv2.imread(sys.argv[1], cv2.IMREAD_COLOR_RGB)),
        (width * 3 // 2, height),
        interpolation=cv2.INTER_AREA,
    )
    reach = 0
    for shift in (shift for shift in SHIFTS_PX if shift <= width // 4):
        pair = [np.array(scene[:, start : start + width], np.uint8) for start in (shift, 0)]
        (field,) = flow(pair)
        errors = np.hypot(field[0] - shift, field[1])[4:-4, 4 : -shift - 4]
        if (errors > 1).mean() >= 0.05:
            break
        reach = shift
    return reach


def main() -> None:
    presets = read_settings({"presets": EXTRACTIONS}, WORKFLOW).presets
    lines = ["preset,flow_width,flow_reach,bound,edges,edges_width,edges_reach,frame_gap"]
    for name in (*EXTRACTIONS, *sorted(path.stem for path in WORKFLOW.glob("presets/*.yaml"))):
        motion = msgspec.convert(presets[name]["motion"], MotionConfig)
        stored = presets[name]["frames"]["size"]
        sizes = [
            flow_size(size) if isinstance(size, int) else tuple(size)
            for size in (stored, motion.edges.size or stored)
        ]
        flow_json = msgspec.json.encode(FlowConfig(tvl1=motion.flow.tvl1))
        flow = sizes[0][1], reach_px(motion.flow.source, flow_json, *sizes[0]), motion.flow.bound_px
        if motion.edges.flow == "raft":
            flow_json = b"{}"
        edges = motion.edges.flow, sizes[1][1], reach_px(motion.edges.flow, flow_json, *sizes[1])
        lines.append(",".join(map(str, [name, *flow, *edges, motion.edges.frame_gap])))
    SCORES.write_text("\n".join(lines) + "\n", "utf-8")


if __name__ == "__main__":
    main()

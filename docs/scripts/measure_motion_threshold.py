"""Count the clips of UCF101 that MoDist's motion threshold rejects, with RAFT at full size.

python -m docs.scripts.measure_motion_threshold data/ucf101/UCF-101 raft-small.pth

It takes the first clip of two videos of each class. A clip's mean is that of 4 of its 16 maps.
"""

import sys
from pathlib import Path
from statistics import fmean

from pipelines.features.flow.edge_store import motion_maps, strength
from pipelines.features.flow.methods import build_flow
from pipelines.settings.motion import FlowConfig, RaftParameters
from pipelines.video.decoding import FlowStream, VideoReader

SIDE_PX, FRAME_GAP, STARTS = 256, 5, (0, 20, 40, 60)


def clip_mean(path: Path, flow: FlowStream) -> float:
    with VideoReader(path, SIDE_PX, max_frames=STARTS[-1] + FRAME_GAP + 1) as reader:
        frames = [*reader]
    pairs = [frames[start : start + FRAME_GAP + 1 : FRAME_GAP] for start in STARTS]
    return fmean(strength(edges) for pair in pairs for edges in motion_maps(pair, "edges", 1, flow))


if __name__ == "__main__":
    raft, _ = build_flow("raft", FlowConfig(), RaftParameters("small", weights=sys.argv[2]))
    means = sorted(clip_mean(path, raft) for path in Path(sys.argv[1]).glob("*/*_g0[89]_c01.avi"))
    sys.stdout.write(f"mean edge magnitudes: {' '.join(f'{mean:.3f}' for mean in means)}\n")
    for threshold in (0.02, 0.2):
        num_rejected = sum(mean <= threshold for mean in means)
        sys.stdout.write(f"{threshold} rejects {num_rejected} of {len(means)}\n")

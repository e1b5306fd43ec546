"""From videos to vectors: optical flow, trajectories, encoders, embedding and probes."""

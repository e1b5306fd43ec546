"""The training loop, and training from labels, pseudo-labels or a teacher network."""

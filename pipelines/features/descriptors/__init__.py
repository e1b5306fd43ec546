"""Motion and appearance descriptors that need no training: flow histograms and DINOv2."""

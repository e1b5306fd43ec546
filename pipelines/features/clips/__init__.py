"""Sampling, augmentation and loading of clips from frame and flow shards."""

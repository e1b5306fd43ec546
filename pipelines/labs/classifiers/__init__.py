"""Classifiers on cached per-video features, including the default method."""

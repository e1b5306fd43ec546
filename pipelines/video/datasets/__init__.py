"""Datasets: their videos, labels, groups and splits."""

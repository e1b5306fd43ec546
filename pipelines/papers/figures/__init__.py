"""Figures of motion inputs, training curves, learned features and predictions."""

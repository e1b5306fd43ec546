"""Spatio-temporal, multi-label action detection, as in AVA."""

"""Compute the settings and inputs of jobs. This package never imports torch."""

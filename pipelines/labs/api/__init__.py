"""The public functions for recordings, which the `motion` commands call too."""

"""The `motion` command line."""

"""Shared I/O: atomic writes, file formats, command arguments, errors and provenance."""

"""Annotation formats: CSV tables, BORIS, ELAN, Label Studio and FERAL."""

"""Temporal event detection in long recordings: training and detection."""

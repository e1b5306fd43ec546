"""Temporal event detection in long recordings: training, detection, agreement, time budgets."""

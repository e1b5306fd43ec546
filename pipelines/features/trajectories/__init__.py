"""Improved dense trajectories (IDT) and their Fisher vector encoding."""

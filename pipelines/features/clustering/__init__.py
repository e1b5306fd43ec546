"""Pseudo-labels by K-means on a teacher's features or on Fisher vectors."""

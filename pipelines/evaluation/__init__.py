"""Classification and retrieval on held-out videos, and their metrics."""

"""Classification and retrieval on held-out videos."""

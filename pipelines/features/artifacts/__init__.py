"""The cached artifacts of a whole dataset, for users' own rules and for other programs."""

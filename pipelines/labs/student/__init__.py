"""The RGB student: a fast network that is distilled from the default model."""

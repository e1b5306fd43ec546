"""Motion and appearance features of clips and recordings."""

"""The tools for labs: classifiers for their own clips, and events in their recordings."""

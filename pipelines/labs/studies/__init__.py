"""Studies: annotation files with their recordings, which file counts, and merging of reviews."""

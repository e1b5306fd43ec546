"""`motion inspect`: the copies, faults, outliers and clusters of a collection of videos."""

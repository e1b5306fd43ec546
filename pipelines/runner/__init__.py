"""Launch and monitor Snakemake: progress display, locking, cleaning and upgrades."""

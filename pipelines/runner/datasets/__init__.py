"""The catalog of all dataset adapters, including the labs', and the jobs that need it."""

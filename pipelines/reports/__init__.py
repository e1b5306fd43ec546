"""Table 5's report, and the templates and video previews that all reports share."""

"""The labelling interface in the browser, and active learning."""

"""The only code that knows earlier releases: their file formats, and their wrong results."""

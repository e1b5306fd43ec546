"""User settings as typed structures, with the papers' values as defaults."""

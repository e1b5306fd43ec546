"""Finding, probing and decoding videos, and storing their frames in shards."""

"""Optical flow and motion maps, quantised and stored in HDF5 shards."""

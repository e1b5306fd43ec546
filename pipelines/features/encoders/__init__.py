"""The models that turn a video into vectors, behind one interface."""

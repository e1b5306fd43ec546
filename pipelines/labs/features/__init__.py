"""Features of recordings at each time step: motion, appearance and keypoints."""

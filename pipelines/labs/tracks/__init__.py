"""Animal tracks: readers for tracker files, alignment with the video, and crops."""

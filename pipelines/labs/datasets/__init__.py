"""Users' own datasets: folders of clips or recordings, their tables and random splits."""

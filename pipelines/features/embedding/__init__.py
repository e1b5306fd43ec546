"""Tables and folders of features, their search and the linear probe."""

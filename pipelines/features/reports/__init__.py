"""The templates and video previews that all HTML reports share."""

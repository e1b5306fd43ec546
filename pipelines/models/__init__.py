"""Video backbones, heads, pretrained encoders and weight files."""

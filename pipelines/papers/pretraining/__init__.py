"""Self-supervised pretraining of backbones on unlabelled videos, one module per objective."""

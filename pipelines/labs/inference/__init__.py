"""Load, apply and export trained models."""

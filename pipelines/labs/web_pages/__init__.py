"""Self-contained HTML reports on users' clips and recordings."""

from pathlib import Path

TEMPLATES = Path(__file__).parent

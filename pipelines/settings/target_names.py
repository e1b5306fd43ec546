"""Derive a target's name from the name of a folder."""

import re
import unicodedata

LONGEST_NAME = 60


def plain_name(text: str) -> str:
    """Convert text to a valid target name: a lowercase ASCII identifier.

    >>> plain_name("Käfer, Tag 2")
    'kafer_tag_2'
    >>> plain_name("踢")
    'u8e22'
    """
    letters = unicodedata.normalize("NFKD", text.casefold())
    plain = "".join(
        letter if letter.isascii() else f"u{ord(letter):x}" if letter.isalnum() else "_"
        for letter in letters
        if not unicodedata.combining(letter)
    )
    name = re.sub("[^a-z0-9]+", "_", plain).strip("_")
    if not name[:1].isalpha():
        name = f"clips_{name}".strip("_")
    return name[:LONGEST_NAME].strip("_")

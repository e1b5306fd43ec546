import pytest

from pipelines.io.errors import ConfigError
from pipelines.settings.datasets import SourceEntry, parse_entry, parse_part


def test_training_videos_may_stay_out():
    entry = parse_entry("few:one/unlabelled@57%")

    assert entry == SourceEntry("few", "one", 57, is_unlabelled=True)
    assert entry.roles == ("unlabelled",)


@pytest.mark.parametrize(
    "text",
    ["", "many@0%", "many@100%", "many@57", "many:@5%", "many@5%:all", "many/train", "many/"],
)
def test_what_is_no_entry_is_refused(text):
    with pytest.raises(ConfigError, match="@57%"):
        parse_entry(text)


@pytest.mark.parametrize(
    "text", ["many.all", "many.all.5pc", "a.b.unlabelled", "a.b.unlabelled.57pc"]
)
def test_a_part_comes_back(text):
    assert parse_part(text).part() == text

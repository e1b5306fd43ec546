"""Claims that were run separately add up to the published table of verdicts."""

import pytest

from docs.scripts.write_verdicts import COUNTS, merged, verdict_lines
from pipelines.papers.tables.counts_store import TableCounts, read_counts
from pipelines.papers.tables.gains import gain_lines

PUBLISHED = read_counts(COUNTS)


def run_alone(table, row, baseline, number):
    """Return the published counts of claim `number` as the only claim of a file."""
    (key,) = [key for key in PUBLISHED.baselines if key[0].startswith(f"{number}/")]
    row_key, baseline_key = (f"1/{table}/{row}", "top1"), (f"1/{table}/{baseline}", "top1")
    counts = {
        row_key: PUBLISHED.counts[key],
        baseline_key: PUBLISHED.counts[PUBLISHED.baselines[key], "top1"],
    }
    return TableCounts(counts, {row_key: baseline_key[0]})


@pytest.mark.slow
def test_a_repeated_claim_replaces_only_its_own_counts():
    repeat = run_alone("table5", "motionfit", "mars", number=2)

    before, after = verdict_lines(PUBLISHED), verdict_lines(merged(PUBLISHED, repeat))

    expected = [line["effect"] for line in before]
    assert expected[2] != expected[1]
    expected[2] = expected[1]
    assert [line["effect"] for line in after] == expected


@pytest.mark.slow
def test_a_claim_on_its_own_is_corrected_for_all_claims():
    repeat = run_alone("table5", "motionfit", "random", number=1)

    (uncorrected,), (line, *_) = gain_lines(repeat), verdict_lines(merged(PUBLISHED, repeat))

    assert line["p_holm"] > uncorrected["p_holm"]
    assert line == verdict_lines(PUBLISHED)[0]


def test_a_claim_that_is_not_the_papers_is_refused():
    with pytest.raises(SystemExit, match="table5/speed"):
        merged(run_alone("table5", "speed", "random", number=1))

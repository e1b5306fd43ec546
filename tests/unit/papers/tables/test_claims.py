import pandas as pd
import pytest
from scipy.stats import ttest_rel

from pipelines import paired_gains
from pipelines.papers.figures.draw_claims import forest_plot
from pipelines.papers.tables import build_table, collect_tables
from pipelines.papers.tables.render_page import html_page
from tests.commands import run_command
from tests.unit.papers.tables.conftest import row, table_config

BASELINE = (20, 50, 80)


@pytest.fixture
def claim(build, runs):
    def built(scores, repeated="seed", **changes):
        def records(method, values):
            return [
                runs.record(method, [1] * score + [0] * (100 - score), **{repeated: index})
                for index, score in enumerate(values)
            ]

        gain = {"measures": ["top1", "gain"], "gain_over": "1/t/a", "published": {"gain": 7.3}}
        rows = [
            row("1/t/a", records("a", BASELINE)),
            row("1/t/b", records("b", scores), title="b wins", **gain | changes),
        ]
        scope = {"differences": ["another preset"]}
        _, out = build(build_table, **table_config("claims", []) | {"rows": rows, "scope": scope})
        return pd.read_csv(out / "t.csv")

    return built


@pytest.mark.slow
@pytest.mark.parametrize(
    ("scores", "verdict"),
    [((24, 55, 86), "confirmed"), ((16, 45, 74), "contradicted"), ((30, 49, 86), "inconclusive")],
)
def test_the_verdict_follows_from_the_paired_interval(claim, scores, verdict, tmp_path):
    table = claim(scores)

    (line,) = table.itertuples()
    over_seeds = ttest_rel(scores, BASELINE).confidence_interval()
    assert line.low < over_seeds.low < over_seeds.high < line.high
    recomputed = paired_gains(tmp_path / "out/counts.csv").drop(columns=["row", "baseline"])
    pd.testing.assert_frame_equal(recomputed, table[recomputed.columns])
    assert (line.row, line.baseline, line.verdict, line.published_effect) == (
        "b",
        "a",
        verdict,
        7.3,
    )
    (axes,) = forest_plot(table, "").axes
    assert axes.collections[0].get_segments()[0][:, 0].tolist() == [line.low, line.high]
    assert [text.get_text() for text in axes.texts] == [verdict]


def test_a_claim_without_a_published_effect_gets_its_verdict(claim):
    table = claim((24, 55, 86), published={})

    assert table["published_effect"].isna().all()
    assert [text.get_text() for text in forest_plot(table, "").axes[0].texts] == ["confirmed"]


def test_draws_on_one_pretrained_network_decide_nothing(claim):
    assert claim((24, 55, 86), repeated="draw")["verdict"].tolist() == ["inconclusive"]


@pytest.mark.parametrize("layout", ["table5", "measures"])
def test_collected_tables_keep_their_scores_and_warn_of_one_seed(build, runs, layout):
    printed = {"published": {"top1": 71.8}, "has_other_source": True}
    config = table_config(layout, ["mosi"], [runs.record("mosi", [1, 0, 0])], mosi=printed)
    _, out = build(build_table, **config)

    run_command(
        collect_tables, target="x", titles=["t: A (b)"], tables=[out / "t.csv"], out=out / "all.md"
    )

    page = (out / "all.md").read_text()
    assert "| mosi | r2plus1d-tiny | 8 | 56 | top1 | 33.3 | (71.8) |" in " ".join(page.split())
    assert collect_tables.ONE_SEED in page
    assert page.count("not comparable") == 1
    assert 'href="#t-a-b"' in html_page(page)
    assert 'id="t-a-b"' in html_page(page)

"""The report section that compares two sources' total durations and bout counts of behaviours.

`motion train` and `motion compare` both use it.
"""

from collections.abc import Sequence

from markupsafe import Markup

from pipelines.features.reports.clips import rendered
from pipelines.labs.observations import totals
from pipelines.labs.observations.independence import Units
from pipelines.labs.web_pages import TEMPLATES
from pipelines.labs.web_pages.total_plots import plot_agreement


def render_totals(paired: Sequence[totals.PairedTotal], units: Units, difference: str) -> Markup:
    rows = totals.compare_totals(paired, units)
    content = {
        "difference": difference,
        "units": units,
        "titles": totals.TITLES,
        "rows": [(row.name, totals.format_agreement(row)) for row in rows],
        "verdicts": totals.VERDICTS,
        "svg": plot_agreement(paired, rows, difference),
    }
    return Markup(rendered(TEMPLATES / "totals.html", content) if rows else "")

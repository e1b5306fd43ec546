"""The section on the agreement of totals, in the reports of `motion train` and `motion compare`."""

from collections.abc import Sequence

from markupsafe import Markup

from pipelines.observations import totals
from pipelines.observations.independence import Units
from pipelines.reports.clips import rendered
from pipelines.web_pages import TEMPLATES
from pipelines.web_pages.total_plots import plot_agreement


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

"""Command: write the forecast of a target's Table 5."""

import pandas as pd

from pipelines.io.atomic import write_text
from pipelines.io.command import Arguments, Output, run
from pipelines.runner.costs.cost_table import PlanRow


class BuildPlan(Arguments, kw_only=True):
    forecast: tuple[PlanRow, ...]
    out: Output


def main(args: BuildPlan) -> None:
    write_text(args.out, pd.DataFrame(args.forecast).to_csv(index=False, float_format="%g"))


if __name__ == "__main__":
    run(main, BuildPlan)

"""Agreement of totals over recordings and animals: bias, limits of agreement and ICC."""

import math
from collections import defaultdict
from collections.abc import Iterable, Sequence
from statistics import fmean
from typing import NamedTuple

import numpy as np

from pipelines.features.evaluation.intervals import NORMAL_QUANTILE, estimate_icc, estimate_mean
from pipelines.io.natural_order import natural_order
from pipelines.labs.annotations.intervals import merged, seconds
from pipelines.labs.annotations.search_record import Verdict
from pipelines.labs.annotations.timed_events import Event
from pipelines.labs.observations.compare_observers import Pair
from pipelines.labs.observations.independence import GROUP, SUBJECT, Units, count_units, find_units

# The compared columns of a time budget, and their names in reports.
MEASURES = {"total": "time", "events": "bouts", "mean_duration": "bout duration"}
MIN_RECORDINGS = 5
# Thresholds for `VERDICTS`. Each *_BOUND applies to the worse end of the confidence interval.
MAX_BIAS_PERCENT, MAX_BIAS_BOUND_PERCENT = 10, 20
MIN_ICC, MIN_ICC_BOUND = 0.75, 0.5
VERDICTS: dict[Verdict, str] = {
    "not validated": f"fewer than {MIN_RECORDINGS} recordings have the behaviour",
    "biased": f"the bias exceeds {MAX_BIAS_PERCENT} %",
    "unreliable": f"the ICC is below {MIN_ICC}",
    "inconclusive": f"a bias above {MAX_BIAS_BOUND_PERCENT} % or an ICC below {MIN_ICC_BOUND} "
    f"can't be ruled out, fewer than {MIN_RECORDINGS} independent animals or groups have the "
    "behaviour, or the ICC rests on the recordings' lengths or on animals without the behaviour",
    "reliable": "none of these",
}


class PairedTotal(NamedTuple):
    """One measure of one animal in one recording, according to both sides."""

    video: str
    subject: str
    group: str
    observed: float  # seconds that both sides observed
    label: str
    measure: str
    first: float
    second: float


class TotalAgreement(NamedTuple):
    """Agreement statistics of one total. Differences are second minus first; NaN is undefined."""

    label: str
    measure: str
    n: int  # the number of paired totals
    first_mean: float
    second_mean: float
    bias: float  # the mean difference, with its confidence interval
    bias_low: float
    bias_high: float
    bias_percent: float  # The bias as a percentage of `first_mean`.
    limit_low: float  # Bland and Altman's 95 % limits of agreement.
    limit_high: float
    icc: float  # ICC(A,1), with its confidence interval
    icc_low: float
    icc_high: float
    verdict: Verdict = "not validated"
    n_independent: int = 0  # The number of independent units in the confidence intervals.
    unit: str = ""  # "recording", "animal", "group", or a variable's name.
    n_zero: int = 0  # The number of paired totals that are 0 on both sides.
    slope: float = math.nan  # Regression slope of the second side on the first.

    @property
    def name(self) -> str:
        return f"{self.label}: {MEASURES[self.measure]}"


def pair_totals(pairs: Sequence[Pair]) -> list[PairedTotal]:
    """Measure each behaviour in the time that both codings observed; only count point events."""
    events = [event for pair in pairs for event in (*pair.first, *pair.second)]
    states = {event.label for event in events if event.end > event.start}
    totals = []
    for label in sorted({event.label for event in events}, key=natural_order):
        measured = [
            (pair, _measure(pair.first, label), _measure(pair.second, label))
            for pair in pairs
            if round(seconds(pair.observed_for(label)), 3)
        ]
        for measure in MEASURES if label in states else ["events"]:
            totals += [
                PairedTotal(
                    pair.video,
                    pair.subject,
                    pair.group,
                    round(seconds(pair.observed_for(label)), 3),
                    label,
                    measure,
                    first[measure],
                    second[measure],
                )
                for pair, first, second in measured
                if measure in first and measure in second
            ]
    return totals


def _measure(events: Iterable[Event], label: str) -> dict[str, float]:
    bouts = [event for event in events if event.label == label]
    values = {"total": seconds(merged(bouts)), "events": float(len(bouts))}
    if bouts:
        values["mean_duration"] = fmean(bout.end - bout.start for bout in bouts)
    return {measure: round(value, 6) for measure, value in values.items()}


def compare_totals(
    totals: Iterable[PairedTotal], units: Units | None = None
) -> list[TotalAgreement]:
    """Return a row per behaviour and measure. By default, `units` are inferred from `totals`."""
    totals = [*totals]
    units = units or find_units(
        {total.video for total in totals},
        [(total.video, SUBJECT, total.subject) for total in totals]
        + [(total.video, GROUP, total.group) for total in totals],
    )
    by_kind = defaultdict(list)
    for total in totals:
        by_kind[total.label, total.measure].append(total)
    return [_compare(of_kind, units) for of_kind in by_kind.values()]


def _compare(totals: Sequence[PairedTotal], units: Units) -> TotalAgreement:
    ratings = np.array([(total.first, total.second) for total in totals])
    first_mean, second_mean = ratings.mean(axis=0).tolist()
    differences = ratings[:, 1] - ratings[:, 0]
    clusters = [units.by_video[total.video] for total in totals]
    bias, bias_low, bias_high = estimate_mean(differences, clusters)
    spread = NORMAL_QUANTILE * float(differences.std(ddof=1)) if len(totals) > 1 else math.nan
    row = TotalAgreement(
        totals[0].label,
        totals[0].measure,
        len(totals),
        first_mean,
        second_mean,
        bias,
        bias_low,
        bias_high,
        100 * bias / first_mean if first_mean else math.nan,
        bias - spread,
        bias + spread,
        *estimate_icc(ratings, len({*clusters})),
        n_independent=len({*clusters}),
        unit=units.kind,
        n_zero=int(np.sum(~ratings.any(axis=1))),
    )
    return row._replace(verdict=_judge(row, totals, clusters), slope=_fit_slope(totals))


def _fit_slope(totals: Sequence[PairedTotal]) -> float:
    """Return the slope of the second observer's totals on the first's, weighted by observed time.

    Durations and counts are divided by the observed time first; mean durations are not.
    """
    observed = np.array([total.observed for total in totals])
    values = np.array([(total.first, total.second) for total in totals]).T
    first, second = values if totals[0].measure == "mean_duration" else values / observed
    if len(totals) < MIN_RECORDINGS or np.allclose(first, first[0]):
        return math.nan
    variance, covariance = np.cov(first, second, aweights=observed)[0]
    return float(covariance / variance)


def _judge(row: TotalAgreement, totals: Sequence[PairedTotal], clusters: Sequence[str]) -> Verdict:
    """Return the first of `VERDICTS` that applies."""
    if len({total.video for total in totals if total.first or total.second}) < MIN_RECORDINGS:
        return "not validated"
    if 100 * abs(row.bias) > MAX_BIAS_PERCENT * row.first_mean:
        return "biased"
    if row.icc < MIN_ICC:
        return "unreliable"
    # Check the ICC without the pairs of zeros too, since these inflate it.
    ratings = np.array([(total.first, total.second) for total in totals])
    has_behaviour = ratings.any(axis=1)
    num_units = len({*np.array(clusters)[has_behaviour]})
    if num_units < MIN_RECORDINGS or estimate_icc(ratings[has_behaviour])[0] < MIN_ICC:
        return "inconclusive"
    # Recordings of very different lengths inflate the ICC of totals, so check the rates too.
    rates = ratings / [[total.observed] for total in totals]
    if row.measure != "mean_duration" and estimate_icc(rates)[0] < MIN_ICC:
        return "inconclusive"
    largest_bias = max(abs(row.bias_low), abs(row.bias_high))
    is_precise = 100 * largest_bias <= MAX_BIAS_BOUND_PERCENT * row.first_mean
    return "reliable" if is_precise and row.icc_low >= MIN_ICC_BOUND else "inconclusive"


TITLES = (
    "n (independent)",
    "bias",
    "bias in %",
    "limits of agreement",
    "ICC (95 % interval)",
    "slope",
    "verdict",
)


def format_agreement(row: TotalAgreement) -> list[str]:
    """Return the cells below `TITLES`, for the terminal and for reports."""
    unit = "" if row.measure == "events" else " s"
    digits = 2 if row.measure == "mean_duration" else 1
    limits = f"{row.limit_low:+z.{digits}f} to {row.limit_high:+z.{digits}f}{unit}"
    icc = "" if math.isnan(row.icc) else f"{row.icc:z.2f}"
    if not math.isnan(row.icc_low + row.icc_high):
        icc += f" ({row.icc_low:z.2f} to {row.icc_high:z.2f})"
    return [
        f"{row.n} ({count_units(row.n_independent, row.unit)})",
        f"{row.bias:+z.{digits}f}{unit}",
        "" if math.isnan(row.bias_percent) else f"{row.bias_percent:+z.0f}",
        limits if row.n > 1 else "",
        icc,
        "" if math.isnan(row.slope) else f"{row.slope:z.2f}",
        row.verdict,
    ]

"""Start-up times and formatting of job durations, for the forecast and the progress display."""

# Start-up times of a light job and of a heavy job. A job is heavy if it has a cost estimate; such
# jobs import larger libraries.
START_SECONDS, HEAVY_START_SECONDS = 1.5, 5.0


def with_start(seconds: float) -> float:
    return seconds + (HEAVY_START_SECONDS if seconds else START_SECONDS)


def duration(seconds: float) -> str:
    """Format a duration with at most two units.

    >>> duration(8.2), duration(100), duration(1000), duration(7500), duration(1e8)
    ('8 s', '1 min 40 s', '17 min', '2 h 5 min', '1,157 days')
    """
    if seconds >= 3 * 86_400:
        return f"{seconds / 86_400:,.0f} days"
    if seconds < 59.5:
        return f"{seconds:.0f} s"
    if seconds < 595:
        return "{} min {} s".format(*divmod(round(seconds), 60))
    hours, minutes = divmod(round(seconds / 60), 60)
    return f"{hours} h {minutes} min" if hours else f"{minutes} min"

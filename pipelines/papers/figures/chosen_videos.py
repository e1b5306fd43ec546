"""Check the videos that a user has selected in the settings section `figures`."""

from collections.abc import Container, Sequence

from pipelines.io.errors import ConfigError, listed


def check_tested(key: str, video_ids: Sequence[str], tested: Container[object]) -> None:
    """Refuse videos that the user selected for a figure, but that have no test result."""
    if skipped := [video_id for video_id in video_ids if video_id not in tested]:
        raise ConfigError(
            f"{key}: expected videos with a test result, found none for {listed(skipped)}. The "
            "dataset's problems table, or skipped.parquet next to its frames, says why a video "
            "was skipped; choose others"
        )

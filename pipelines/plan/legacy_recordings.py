"""Legacy (0.6): its form of labels by frame, by which its finished event detectors are found."""

from collections.abc import Iterator, Sequence

from msgspec.structs import replace

from pipelines.labs.datasets.recordings import Recording


def earlier_forms(
    recordings: Sequence[Recording], frame_counts: Sequence[int]
) -> Iterator[list[Recording]]:
    """Yield the recordings as they may have been stored, unless they are now read differently.

    `frame_counts` are from the videos' headers, and 0 if unknown.
    """
    extra_labels = [
        one.num_labels - num_frames
        for one, num_frames in zip(recordings, frame_counts, strict=True)
        if one.num_labels and num_frames
    ]
    if any(num > 1 for num in extra_labels):  # They may be at the nominal frame rate.
        return
    yield [replace(one, num_labels=0) for one in recordings]
    if all(num >= -1 for num in extra_labels):
        yield [*map(_open_ended, recordings)]


def _open_ended(recording: Recording) -> Recording:
    """Extend complete labels to the end of the video, as FERAL's were."""
    if recording.observed == (("", 0, recording.num_labels),) and recording.marked:
        recording = replace(recording, marked=((0.0, None),), observed=None)
    return replace(recording, num_labels=0)

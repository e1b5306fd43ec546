"""Decide which subjects get rows in a time budget, where a file does not list the observed ones."""

import logging
from collections import defaultdict
from collections.abc import Sequence
from pathlib import Path

from pipelines.annotations.boris import SUBJECTS_VARIABLE
from pipelines.annotations.observation import Observation, companions
from pipelines.io.errors import listed, option

log = logging.getLogger(__name__)


def with_subjects(
    recordings: Sequence[Sequence[Observation]], zeros: str
) -> list[list[Observation]]:
    """Fill in the observed subjects: those with events, and those that `zeros` adds.

    A subject's companions are those that a file has with it in some recording.
    """
    by_video: defaultdict[tuple[Path, str], set[str]] = defaultdict(set)
    by_file: defaultdict[Path, set[str]] = defaultdict(set)
    for one in (one for recording in recordings for one in recording):
        by_video[one.file, one.video] |= one.coded_subjects
        by_file[one.file] |= one.coded_subjects | one.scheme.subjects
    together = companions(by_video.values())
    groups = {frozenset(group) for group in together.values()}
    completed, assumed, omitted, narrowed, unnamed = [], [], [], set(), set()
    for recording in recordings:
        coded = set().union(*(one.session_subjects for one in recording))
        usual = coded.union(*(together[subject] for subject in coded - {""}))
        usual = usual or (set(*groups) if len(groups) == 1 else {""})
        observations, name = [], Path(recording[0].video).name
        for one in recording:
            if not one.subjects:
                project_subjects = one.scheme.subjects if one.scheme.is_closed else None
                watched = {
                    "companions": one.presumed_subjects or usual,
                    "all": project_subjects or by_file[one.file] | usual,
                    "none": coded or {""},
                }[zeros]
                one = one._replace(subjects=tuple(sorted(watched)))
                assumed += [f"{subject} in {name}" for subject in sorted(watched - coded - {""})]
                if one.scheme.subjects - watched:
                    narrowed.add(str(one.file))
                missing = set() if one.scheme.is_closed else usual - watched - coded - {""}
                omitted += [f"{subject} in {name}" for subject in sorted(missing)]
                if not coded and not any(watched) and any(by_file[one.file]):
                    unnamed.add(name)
            observations.append(one)
        completed.append(observations)
    if zeros == "companions":
        _warn_of_guesses(assumed, omitted, narrowed)
    if unnamed:
        log.warning(f"{listed(sorted(unnamed), 5)}: without events, the subject is unknown")
    return completed


def _warn_of_guesses(assumed: Sequence[str], omitted: Sequence[str], narrowed: set[str]) -> None:
    if assumed:
        log.warning(
            f"Counted as observed, with no events: {listed([*dict.fromkeys(assumed)], 5)}. If such "
            f"animals were absent, set {option('zeros')} to none"
        )
    if omitted:
        log.warning(
            f"No rows, since their export omits them: {listed([*dict.fromkeys(omitted)], 5)}. "
            f"If such animals were present, set {option('zeros')} to all"
        )
    if narrowed:
        log.warning(
            f"{listed(sorted(narrowed), 3)}: a subject counts as observed only where it or a "
            f"companion has events. If all were always present, set {option('zeros')} to all; or "
            f"list those present in BORIS's independent variable '{SUBJECTS_VARIABLE}'"
        )

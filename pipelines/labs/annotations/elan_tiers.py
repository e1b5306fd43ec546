"""Select ELAN's tiers, and name the classes of their annotations.

An annotation's class is its text (`sit` on the tier `posture`), its tier (`groom`, with no text or
a note), or both (`hand moving`, if `foot` has `moving` too). One file may not show which applies,
so all files that are read together decide.
"""

import re
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Sequence
from itertools import combinations
from pathlib import Path

from pipelines.io.errors import ConfigError, did_you_mean, listed
from pipelines.labs.annotations.annotation_table import class_key
from pipelines.labs.annotations.assumptions import Assumption
from pipelines.labs.annotations.elan_document import Document, Tier, timeline
from pipelines.labs.annotations.frame_layout import names_classes
from pipelines.labs.annotations.observation import (
    Annotations,
    CodingScheme,
    Observation,
    Readings,
    observed_time,
)
from pipelines.labs.annotations.solomon import Categories, category_key
from pipelines.labs.annotations.timed_events import NOTHING, Event

_COMMENTS = re.compile(r"(?i)(?<![a-z])(note|comment|remark)s?(?![a-z])")
_SELECT = "select tiers with --tiers (`tiers` in Python and YAML)"


def check_tiers(studies: Iterable[Readings], patterns: Sequence[str]) -> None:
    """Raise a ConfigError if a pattern matches no tier in any file."""
    tiers = [tier for document in _documents(studies) for tier in document.tiers]
    names = sorted({tier.name for tier in tiers})
    for pattern in patterns:
        if not any(_match(pattern, tier) for tier in tiers):
            raise ConfigError(
                f"expected a tier {pattern}, found {listed(names) or 'no file of ELAN with tiers'}"
                f"{did_you_mean(pattern, names)}"
            )


def select_tiers(
    readings: Readings, patterns: Sequence[str], names_observer: bool = False
) -> Readings:
    """Return the readings with only the matching tiers, for `name_classes`.

    With `names_observer`, the single pattern `*_anna` also renames `hand_anna` to `hand`.
    """
    selected = {**readings}
    for file, document in get_documents(readings).items() if patterns else ():
        tiers, omitted = [], [*document.omitted]
        for tier in document.tiers:
            match = next(filter(None, (_match(pattern, tier) for pattern in patterns)), None)
            if not match:
                omitted.append(tier)
            elif names_observer and len(patterns) == 1:
                name = "".join(match.groups()).strip("_- ") or tier.name
                tiers.append(tier._replace(name=name, joined_category=""))
            else:
                tiers.append(tier)
        # The tiers of `motion find` are named after classes, not after the lab's tiers.
        if tiers or not any(tier.is_exported for tier in omitted):
            details = Document(document.videos, tiers, omitted, names_observer)
            selected[file] = readings[file]._replace(details=details)
    return selected


def _match(pattern: str, tier: Tier) -> re.Match[str] | None:
    expression = "(.*)".join(map(re.escape, pattern.split("*")))
    return re.fullmatch(expression, tier.name) or re.fullmatch(expression, tier.category)


def get_documents(readings: Readings) -> dict[Path, Document]:
    return {
        file: reading.details
        for file, reading in readings.items()
        if isinstance(reading.details, Document)
    }


def _documents(studies: Iterable[Readings]) -> list[Document]:
    return [document for readings in studies for document in get_documents(readings).values()]


def read_alone(path: Path, document: Document) -> Annotations:
    observations, remarks = _read(document, _Classes([document], set()))
    return Annotations(observations, [f"{path}: {text}" for text in remarks], details=document)


def name_classes(studies: Sequence[Readings], assumptions: list[Assumption]) -> list[Readings]:
    """Rebuild the observations of all ELAN files, with class names that agree across files."""
    declared = set[str]()
    for reading in (reading for readings in studies for reading in readings.values()):
        document = reading.details
        if not isinstance(document, Document) or any(tier.is_exported for tier in document.tiers):
            declared.update(*(observation.behaviours for observation in reading.observations))
    classes = _Classes(_documents(studies), declared)
    assumptions += (Assumption("class", text) for text in classes.remarks())
    named_studies: list[Readings] = []
    for readings in studies:
        named = {**readings}
        for file, document in get_documents(readings).items():
            observations, remarks = _read(document, classes)
            if observations and readings[file].observations[0].is_predicted:
                observations[0] = observations[0]._replace(is_predicted=True)
            named[file] = readings[file]._replace(observations=observations, remarks=())
            assumptions += (Assumption("class", text, str(file)) for text in remarks)
        named_studies.append(named)
    return named_studies


def _key(tier: Tier) -> str:
    """Identify a tier across files and participants."""
    return category_key(tier.category)


def _qualified(tier: Tier, text: str) -> str:
    return f"{tier.category.rstrip(': ')} {text}"


def _may_name_class(tier: Tier) -> bool:
    """Return False for tiers such as `behaviour`, whose texts can't be notes on a class."""
    is_generic = tier.category in ("", "default") or names_classes(tier.category)
    return not (is_generic or tier.has_vocabulary or _COMMENTS.search(tier.name))


def _has_notes(tiers: Sequence[Tier]) -> bool:
    """Return whether the texts of one tier, in all files, are notes rather than classes."""
    counts = Counter(event.label for tier in tiers for event in tier.events)
    num_blank = counts.pop("", 0)
    if not num_blank or not all(map(_may_name_class, tiers)):
        return False
    if any(tier.is_blank for tier in tiers):
        return num_blank >= max(counts.values(), default=0)
    return num_blank >= counts.total()


class _Classes:
    """Maps ELAN texts to classes. `declared` has the classes of non-ELAN files and of models."""

    def __init__(self, documents: Sequence[Document], declared: set[str]) -> None:
        self._tiers = [tier for document in documents for tier in document.tiers]
        self._declared = {*map(class_key, declared)}
        by_key = defaultdict(list)
        for tier in self._tiers:
            if not tier.is_exported:
                by_key[_key(tier)].append(tier)
        self._with_notes = {key for key, tiers in by_key.items() if _has_notes(tiers)}
        self._ambiguous = self._shared_texts(documents)
        self.used = {
            label
            for tier in self._tiers
            if not tier.is_exported
            for label in self.of(tier).values()
        }
        omitted = [tier for document in documents for tier in document.omitted]
        of_omitted = {tier.class_name for tier in omitted}
        for tier in omitted:
            of_omitted.update(tier.texts, (_qualified(tier, text) for text in tier.texts))
        # Classes that occur only in unselected tiers count as not labelled, rather than absent.
        self.unselected = (of_omitted & declared) - self.used

    def has_notes(self, tier: Tier) -> bool:
        return not tier.is_exported and _key(tier) in self._with_notes

    def of(self, tier: Tier) -> dict[str, str]:
        """Map each text of a tier to its class. The empty text may be left out."""
        labels, key = self._unqualified(tier), _key(tier)
        if tier.is_exported or not tier.category:
            # Tiers that `motion find` wrote, or that have no category, add no tier name as a
            # prefix.
            return labels
        for text, label in labels.items():
            if class_key(label) in (NOTHING, class_key(tier.class_name)):
                continue
            qualified = _qualified(tier, text)
            is_declared = class_key(qualified) in self._declared
            is_declared &= class_key(text) not in self._declared
            if is_declared or (key, class_key(text)) in self._ambiguous:
                labels[text] = qualified
        return labels

    def _unqualified(self, tier: Tier) -> dict[str, str]:
        texts = dict.fromkeys(event.label for event in tier.events)
        if tier.is_blank or self.has_notes(tier):
            return dict.fromkeys(texts, tier.class_name)
        return {text: text or tier.class_name for text in texts if text or tier.has_class_type}

    def _shared_texts(self, documents: Sequence[Document]) -> set[tuple[str, str]]:
        """Return (tier, text) for each text found in two tiers of one participant and file."""
        texts = defaultdict[str, set[str]](set)
        for tier in self._tiers:
            texts[_key(tier)].update(map(class_key, self._unqualified(tier).values()))
        templates = {
            frozenset((tier.subject, _key(tier)) for tier in document.tiers if not tier.is_exported)
            for document in documents
        }
        shared = set()
        for template in templates:
            for (subject, key), (other_subject, other) in combinations(template, 2):
                if subject == other_subject:
                    # If a comment tier repeats another tier's text, only the comment gets a prefix.
                    keys = [*filter(_COMMENTS.search, (key, other))] or [key, other]
                    shared |= {(one, text) for one in keys for text in texts[key] & texts[other]}
        return shared

    def remarks(self) -> Iterator[str]:
        qualified, homes = set(), defaultdict[tuple[str, str], set[str]](set)
        for tier in self._tiers:
            for text, label in self.of(tier).items():
                if label == _qualified(tier, text):
                    qualified.add(label)
                elif not tier.is_exported and class_key(label) != NOTHING:
                    homes[label, tier.subject].add(class_key(tier.category))
        if qualified:
            yield (
                "These classes keep their tier, since the text alone is ambiguous: "
                f"{listed(sorted(qualified), 5)}. If the tiers are animals, set their participants "
                f"in ELAN. To read fewer, {_SELECT}"
            )
        pooled = {
            f"{label} ({listed(sorted(names), 3)})"
            for (label, _), names in homes.items()
            if len(names) > 1
        }
        if pooled:
            yield (
                f"Tiers with different names give one class: {listed(sorted(pooled), 3)}. To count "
                "them separately, give them specific names such as hand and foot, and have all of "
                "them in one file, even empty. Or select one at a time with --tiers"
            )
        names = {tier.name for tier in self._tiers if tier.texts and not tier.is_exported}
        if comments := sorted(filter(_COMMENTS.search, names)):
            yield f"The texts of {listed(comments, 3)} are classes too. To omit them, {_SELECT}"


def _read(document: Document, classes: _Classes) -> tuple[list[Observation], list[str]]:
    """Return a document's observations, and warnings."""
    tiers = document.tiers
    if document.omitted and not tiers:
        return [], ["it has none of the selected tiers, and is left out"]
    events, categories = [], Categories()
    for tier in tiers:
        labels = classes.of(tier)
        events += [e._replace(label=labels[e.label]) for e in tier.events if e.label in labels]
        if not tier.is_placeholder:
            entries = {label: label for label in labels.values()}
            categories.setdefault(tier.category, {}).update(entries)
    # Include unselected tiers, which show whether files share an ELAN template. Omit them if tiers
    # are named after observers, since such tiers differ between the files by design.
    for tier in document.omitted:
        if not (tier.is_placeholder or document.names_observer):
            categories.setdefault(tier.category, {})
    whole = Observation(
        document.videos[0].video,
        events,
        [timeline(document.videos[0])],
        scheme=_scheme(tiers, events),
        subjects=tuple(dict.fromkeys(tier.subject for tier in tiers if tier.subject)),
        details=categories,
        has_player_times=True,
        other_cameras=tuple(link.video for link in document.videos[1:]),
    )
    observations = _by_participant(whole, tiers)
    if document.omitted:
        unselected = classes.unselected - whole.behaviours
        observations = [one.without_behaviours(unselected) for one in observations]
    return observations, [
        *_on_tiers(tiers, classes),
        *_on_participants(observations, tiers, classes),
    ]


def _on_participants(
    observations: Sequence[Observation], tiers: Sequence[Tier], classes: _Classes
) -> Iterator[str]:
    """Warn where a participant gets zeros for a tier that only others have.

    The zeros are right for the tiers `mother` and `infant`, but not for `posture` and `speech`.
    """
    keys, labels = defaultdict[str, set[str]](set), defaultdict[str, set[str]](set)
    tier_labels = [{*classes.of(tier).values()} - {NOTHING} for tier in tiers]
    for tier, of_tier in zip(tiers, tier_labels, strict=True):
        keys[tier.subject].add(_key(tier))
        labels[tier.subject] |= of_tier
    for subject in filter(None, keys):
        foreign = [
            tier.name
            for tier, of_tier in zip(tiers, tier_labels, strict=True)
            if _key(tier) not in keys[subject]
            and of_tier.isdisjoint(labels[subject])
            and any(observed_time(observations, subject, label) for label in of_tier)
        ]
        if foreign:
            yield (
                f"{subject} has no tier like {listed(foreign, 3)}, but gets zeros for those of its "
                f"classes that other participants have. If such a tier is about {subject}, set its "
                f"participant in ELAN. To omit it, {_SELECT}"
            )


def _on_tiers(tiers: Sequence[Tier], classes: _Classes) -> Iterator[str]:
    """Warn of annotations that are left out, and of texts that could be notes or classes."""
    class_names = {class_key(tier.class_name) for tier in tiers}
    has_blank_tiers = any(tier.is_blank for tier in tiers)
    for tier in tiers:
        labels = classes.of(tier)
        num_blank = sum(event.label not in labels for event in tier.events)
        if num_left_out := tier.num_untimed + num_blank:
            yield (
                f"{num_left_out} annotations in tier {tier.name} have no text or no time within "
                "the video, and are left out"
            )
        is_doubtful = num_blank or has_blank_tiers or tier.is_exported
        is_doubtful = is_doubtful or tier.class_name in classes.used
        if classes.has_notes(tier):
            if notes := sorted(tier.texts - {tier.class_name}):
                yield (
                    f"tier {tier.name} is one class, and its texts are taken for notes: "
                    f"{listed(notes, 3)}. If they are classes, fill in or delete that tier's empty "
                    "annotations in all files, or give it a controlled vocabulary"
                )
        elif is_doubtful and _may_name_class(tier):
            texts = sorted(text for text in tier.texts if class_key(text) not in class_names)
            if texts:
                yield (
                    f"the texts of tier {tier.name} are taken for classes: {listed(texts, 3)}. If "
                    f"they are notes on {tier.class_name}, remove the texts from that tier"
                )


def _scheme(tiers: Sequence[Tier], events: Sequence[Event]) -> CodingScheme:
    """Return the coding scheme: closed (it lists all coded classes) if each class has a tier."""
    if declared := [tier.class_name for tier in tiers if tier.has_class_type]:
        return CodingScheme.closed(declared, events)
    classes = frozenset(tier.class_name for tier in tiers)
    if not events or any(event.label not in classes for event in events):
        return CodingScheme()
    return CodingScheme(classes, is_closed=True, unused=classes - {event.label for event in events})


def _by_participant(whole: Observation, tiers: Sequence[Tier]) -> list[Observation]:
    """Split an observation if a behaviour has a tier for only some of the participants."""
    qualified, by_subject = defaultdict[str, set[str]](set), defaultdict[str, set[str]](set)
    for tier in tiers:
        qualified[_key(tier)].update(_qualified(tier, text) for text in tier.texts)
    for tier in tiers:
        by_subject[tier.subject] |= {tier.class_name, *qualified[_key(tier)]}
    parts, with_tier = [], whole.coded_behaviours & set().union(*by_subject.values())
    for subject in dict.fromkeys([*whole.subjects, *sorted(whole.coded_subjects)]):
        events = [event for event in whole.events if event.subject == subject]
        part = whole._replace(events=events, subjects=(subject,), name=subject)
        # A tier without a participant, such as the room's light, does not count as an animal.
        of_others = with_tier if subject else whole.coded_behaviours
        lacking = of_others - by_subject[subject] - part.coded_behaviours
        parts.append(part.without_behaviours(lacking))
    return parts if any(part.unobserved for part in parts) else [whole]

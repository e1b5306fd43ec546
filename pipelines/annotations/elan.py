"""Read and write ELAN annotation files (.eaf): XML with tiers, and times in milliseconds.

Follows the schema http://www.mpi.nl/tools/elan/EAFv3.0.xsd.
"""

import math
import os
import re
from collections import defaultdict, deque
from collections.abc import Container, Iterable, Iterator, Mapping, Sequence
from itertools import count, pairwise, product
from pathlib import Path
from xml.etree import ElementTree
from xml.etree.ElementTree import Element, SubElement

from pipelines.annotations.intervals import Span
from pipelines.annotations.observation import Annotations, CodingScheme, Observation
from pipelines.annotations.recording_table import recording_name
from pipelines.annotations.sheets import EventFile, Format
from pipelines.annotations.skipped import NONE_SKIPPED, Skipped, read_skipped, skipped_text
from pipelines.annotations.timed_events import Event, PlacedVideo, checked, within_videos
from pipelines.io.errors import DatasetError

_SCHEMA = "http://www.mpi.nl/tools/elan/EAFv3.0.xsd"
# ELAN linguistic type of a tier named after a class; its empty annotations get that class.
_CLASS_TIER = "event"
# Linguistic type of point-event tiers. ELAN has no zero-length annotations, so a point event is the
# start of any annotation in such a tier, or of a 1 ms annotation in a class tier.
_POINT_TIER = "point event"
_SHORTEST_MS = 1
# Type of tiers that comment on the events of their parent tier. Skipped when reading.
_COMMENT_TIER = "comment on event"
# Name of the document property that lists the other recordings that a search skipped.
_SKIPPED = "skipped recordings"
_WITH_TIMES, _PART, _TYPE = "ALIGNABLE_ANNOTATION", "REF_ANNOTATION", "LINGUISTIC_TYPE_REF"


def _read(file: EventFile) -> Annotations:
    """Read the events of all tiers, for the first linked video."""
    path = file.path
    try:
        document = ElementTree.fromstring(path.read_bytes())
    except ElementTree.ParseError as error:
        raise DatasetError(f"{path}: expected a file of ELAN, found {error}") from error
    if document.tag != "ANNOTATION_DOCUMENT":
        raise DatasetError(f"{path}: expected a file of ELAN, found XML of {document.tag}")
    media = document.findall("HEADER/MEDIA_DESCRIPTOR")
    linked = min(media, key=_media_rank, default=Element("MEDIA_DESCRIPTOR"))
    # Without linked media, assume that the file is named after its video.
    url = linked.get("RELATIVE_MEDIA_URL") or linked.get("MEDIA_URL") or recording_name(path)
    video = re.sub(r"^file:/*(?=/|[A-Za-z]:)", "", url)
    try:
        # Video time is annotation time plus TIME_ORIGIN.
        placed = [PlacedVideo(video, -int(linked.get("TIME_ORIGIN") or 0) / 1000)]
        spans = _spans(document)
    except ValueError as error:
        raise DatasetError(f"{path}: expected times in milliseconds, found {error}") from error
    tiers = [t for t in document.iterfind("TIER") if t.get(_TYPE) != _COMMENT_TIER]
    events, remarks, categories = [], [], dict[str, dict[str, str]]()
    for tier in tiers:
        name, subject = tier.get("TIER_ID", ""), tier.get("PARTICIPANT", "")
        tier_type, num_left_out = tier.get(_TYPE), 0
        if name != "default" or len(tier):  # ELAN puts an empty tier into every new file.
            entries = {label: label for _, label in _labels(tier) if label}
            categories.setdefault(name.replace(subject, "").strip("@_ ()"), {}).update(entries)
        for annotation, label in _labels(tier):
            span = spans.get(annotation.get("ANNOTATION_ID", ""), (math.nan, math.nan))
            start, end = (time / 1000 for time in span)
            is_shortest = tier_type == _CLASS_TIER and span[1] - span[0] == _SHORTEST_MS
            if is_shortest or tier_type == _POINT_TIER:
                end = start
            checked(Event(start, end, label), str(path))
            parts = within_videos(start, end, placed) if label else []
            events += [Event(first, last, label, subject) for _, first, last in parts]
            # Empty reference annotations are normal, so they don't cause a warning.
            if not parts and annotation.tag == _WITH_TIMES:
                num_left_out += 1
        if num_left_out:
            remarks.append(
                f"{path}: {num_left_out} annotations in tier {name} have no text or no time "
                "within the video, and are left out"
            )
    subjects = tuple(dict.fromkeys(filter(None, (tier.get("PARTICIPANT") for tier in tiers))))
    scheme = _scheme(tiers, events)
    whole = Observation(video, events, scheme=scheme, subjects=subjects, categories=categories)
    skipped = read_skipped(document.findtext(f"HEADER/PROPERTY[@NAME='{_SKIPPED}']", ""))
    return Annotations(_by_participant(whole, tiers), remarks, skipped)


DOCUMENT = Format({".eaf"}, _read, is_project=True)


def _class_of(tier: Element) -> str:
    return tier.get("TIER_ID", "").removesuffix(f" ({tier.get('PARTICIPANT', '')})")


def _scheme(tiers: Sequence[Element], events: Sequence[Event]) -> CodingScheme:
    """Return a closed scheme if each behaviour has a tier, so that others were not labelled."""
    if class_tiers := [tier for tier in tiers if tier.get(_TYPE) in {_CLASS_TIER, _POINT_TIER}]:
        return CodingScheme.closed(map(_class_of, class_tiers), events)
    classes = frozenset(map(_class_of, tiers))
    if not events or any(event.label not in classes for event in events):
        return CodingScheme()
    return CodingScheme(classes, is_closed=True, unused=classes - {event.label for event in events})


def _by_participant(whole: Observation, tiers: Sequence[Element]) -> list[Observation]:
    """Split an observation if a behaviour has a tier for only some of the participants."""
    parts, with_tier = [], whole.coded_behaviours & {*map(_class_of, tiers)}
    for subject in dict.fromkeys([*whole.subjects, *sorted(whole.coded_subjects)]):
        events = [event for event in whole.events if event.subject == subject]
        tier_classes = {_class_of(tier) for tier in tiers if tier.get("PARTICIPANT", "") == subject}
        part = whole._replace(events=events, subjects=(subject,), name=subject)
        parts.append(part.without_behaviours(with_tier - tier_classes - part.coded_behaviours))
    return parts if any(part.unobserved for part in parts) else [whole]


def _labels(tier: Element) -> Iterator[tuple[Element, str]]:
    """Yield a tier's (annotation, label) pairs; if none has text, the tier names the class."""
    annotations = tier.findall("ANNOTATION/*")
    texts = [(one.findtext("ANNOTATION_VALUE") or "").strip() for one in annotations]
    is_class = tier.get(_TYPE) in {_CLASS_TIER, _POINT_TIER} or not any(texts)
    for annotation, text in zip(annotations, texts, strict=True):
        default = _class_of(tier) if is_class and annotation.tag == _WITH_TIMES else ""
        yield annotation, text or default


def _media_rank(media: Element) -> int:
    kind = (media.get("MIME_TYPE") or "").partition("/")[0]
    return {"video": 0, "audio": 2, "image": 2}.get(kind, 1)


def _spans(document: Element) -> dict[str, Span]:
    """Return the start and end of each annotation in milliseconds, by its ID.

    As in ELAN, unaligned subdivisions split the time between their aligned neighbours, or their
    parent's interval, equally.
    """
    times = {
        slot.get("TIME_SLOT_ID", ""): float(value)
        for slot in document.iterfind("TIME_ORDER/TIME_SLOT")
        if (value := slot.get("TIME_VALUE"))
    }
    spans: dict[str, Span] = {}
    for tier in _parents_first(document.findall("TIER")):
        aligned = tier.findall(f"ANNOTATION/{_WITH_TIMES}")
        slots = [(one.get("TIME_SLOT_REF1", ""), one.get("TIME_SLOT_REF2", "")) for one in aligned]
        for chain in _chains(slots, [start for start, _ in slots if start in times], times):
            if len(chain) > 2 and chain[-1] in times:
                pieces = _equal_parts((times[chain[0]], times[chain[-1]]), len(chain) - 1)
                times |= {slot: start for slot, (start, _) in zip(chain, pieces, strict=False)}
        for one, (start, end) in zip(aligned, slots, strict=True):
            if start in times and end in times:
                spans[one.get("ANNOTATION_ID", "")] = times[start], times[end]

        parts = {one.get("ANNOTATION_ID", ""): one for one in tier.iterfind(f"ANNOTATION/{_PART}")}
        links = [(one.get("PREVIOUS_ANNOTATION", ""), name) for name, one in parts.items()]
        first_parts = [name for previous, name in links if previous not in parts]
        for names in _chains(links, first_parts):
            if span := spans.get(parts[names[0]].get("ANNOTATION_REF", "")):
                spans |= zip(names, _equal_parts(span, len(names)), strict=True)
    return spans


def _parents_first(tiers: Sequence[Element]) -> Iterator[Element]:
    names = {tier.get("TIER_ID") for tier in tiers}
    by_parent: defaultdict[str | None, list[Element]] = defaultdict(list)
    for tier in tiers:
        parent = tier.get("PARENT_REF")
        by_parent[parent if parent in names else None].append(tier)
    waiting = deque(by_parent.pop(None, ()))
    while waiting:
        yield waiting[0]
        waiting += by_parent.pop(waiting.popleft().get("TIER_ID"), ())


def _chains(
    links: Iterable[tuple[str, str]], firsts: Iterable[str], ends: Container[str] = ()
) -> Iterator[list[str]]:
    """Follow a linked list from each ID in `firsts`, and yield the IDs on the way.

    `links` are (ID, next ID) pairs. A chain stops at an ID without a successor, or at a later ID
    that is in `ends`. ELAN stores the subdivisions of an annotation as such lists.
    """
    following = dict(links)
    for first in firsts:
        chain = [first]
        while chain[-1] in following and (len(chain) == 1 or chain[-1] not in ends):
            chain.append(following.pop(chain[-1]))
        yield chain


def _equal_parts(span: Span, num: int) -> list[Span]:
    start, end = span
    borders = [start + (end - start) * number / num for number in range(num + 1)]
    return [*pairwise(borders)]


def annotation_text(
    observation: Observation,
    date: str,
    comments: Mapping[Event, str],
    skipped: Skipped = NONE_SKIPPED,
) -> bytes:
    """Format an observation as a file with a tier for each class and subject, empty or not.

    ELAN allows no overlap within a tier. `comments` go into a child tier of their event's tier.
    """
    video, scheme = Path(observation.video), observation.scheme
    schema = "{http://www.w3.org/2001/XMLSchema-instance}noNamespaceSchemaLocation"
    document = Element(
        "ANNOTATION_DOCUMENT",
        {"AUTHOR": "", "DATE": date, "FORMAT": "3.0", "VERSION": "3.0", schema: _SCHEMA},
    )
    # ELAN does not decode the path after `file://`, so spaces must not become %20.
    path = os.fsencode(video.absolute().as_posix()).decode(errors="replace")
    header = SubElement(document, "HEADER", MEDIA_FILE="", TIME_UNITS="milliseconds")
    url = f"file:///{path.removeprefix('/')}"
    subtype = "mp4" if video.suffix.lower() == ".mp4" else "*"
    SubElement(header, "MEDIA_DESCRIPTOR", MEDIA_URL=url, MIME_TYPE=f"video/{subtype}")
    order = SubElement(document, "TIME_ORDER")
    milliseconds = {}
    for event in observation.events:
        start, end = round(1000 * event.start), round(1000 * event.end)
        milliseconds[event] = start, max(end, start + _SHORTEST_MS)
    # One time slot per boundary: ELAN moves annotations that share a slot together.
    borders = sorted(
        (time, not is_end, event)
        for event, times in milliseconds.items()
        for is_end, time in enumerate(times)
    )
    slots = {}
    for number, (time, is_start, event) in enumerate(borders, 1):
        slots[event, is_start] = f"ts{number}"
        SubElement(order, "TIME_SLOT", TIME_SLOT_ID=f"ts{number}", TIME_VALUE=str(time))
    numbers = count(1)
    tiers: dict[tuple[str, str], list[Event]]
    tiers = {key: [] for key in product(sorted(scheme.behaviours), observation.subjects or [""])}
    for event in sorted(milliseconds):
        tiers.setdefault((event.label, event.subject), []).append(event)
    for (label, subject), of_tier in tiers.items():
        name = f"{label} ({subject})" if subject else label
        tier_type = _POINT_TIER if label in scheme.points else _CLASS_TIER
        tier = SubElement(document, "TIER", {_TYPE: tier_type}, PARTICIPANT=subject, TIER_ID=name)
        ids = {}
        for event in of_tier:
            refs = {"TIME_SLOT_REF1": slots[event, True], "TIME_SLOT_REF2": slots[event, False]}
            ids[event] = _annotate(tier, _WITH_TIMES, next(numbers), refs, event.label)
        if commented := [event for event in of_tier if event in comments]:
            about = {_TYPE: _COMMENT_TIER, "PARENT_REF": name, "TIER_ID": f"{name} [comment]"}
            tier = SubElement(document, "TIER", about)
        for event in commented:
            _annotate(tier, _PART, next(numbers), {"ANNOTATION_REF": ids[event]}, comments[event])
    SubElement(header, "PROPERTY", NAME="lastUsedAnnotationId").text = str(next(numbers) - 1)
    if skipped:
        SubElement(header, "PROPERTY", NAME=_SKIPPED).text = skipped_text(skipped)
    _add_types(document, bool(comments))
    ElementTree.indent(document)
    return bytes(ElementTree.tostring(document, "UTF-8", xml_declaration=True)) + b"\n"


def _add_types(document: Element, has_comments: bool) -> None:
    for tier_type in (_CLASS_TIER, _POINT_TIER):
        kind = {"GRAPHIC_REFERENCES": "false", "LINGUISTIC_TYPE_ID": tier_type}
        SubElement(document, "LINGUISTIC_TYPE", kind, TIME_ALIGNABLE="true")
    if has_comments:
        kind = {"CONSTRAINTS": "Symbolic_Association", "LINGUISTIC_TYPE_ID": _COMMENT_TIER}
        SubElement(document, "LINGUISTIC_TYPE", kind, TIME_ALIGNABLE="false")
        # DESCRIPTION is optional in the EAF schema, but the pympi library requires it.
        about = {"STEREOTYPE": kind["CONSTRAINTS"], "DESCRIPTION": "1-1 association with a parent"}
        SubElement(document, "CONSTRAINT", about)


def _annotate(tier: Element, tag: str, number: int, refs: Mapping[str, str], text: str) -> str:
    """Add an annotation to a tier, and return its ID."""
    attributes = {"ANNOTATION_ID": f"a{number}", **refs}
    annotation = SubElement(SubElement(tier, "ANNOTATION"), tag, attributes)
    SubElement(annotation, "ANNOTATION_VALUE").text = text
    return attributes["ANNOTATION_ID"]

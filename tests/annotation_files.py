"""Write ELAN files, and inspect what was read from an annotation file."""

from pathlib import Path

from pipelines.labs.studies.study import StudySource


def write_eaf(path, tiers, links=(), vocabulary="", parents=None):
    """Write {"tier@participant": [(start, end, text)]}; `links` are (video, origin), in seconds.

    In "tier|participant", the participant is no part of the tier's name.
    As in files from labs' scripts, the annotations have no IDs.
    """
    times = {time for rows in tiers.values() for row in rows for time in row[:2]}
    slots = "".join(f'<TIME_SLOT TIME_SLOT_ID="t{t}" TIME_VALUE="{1000 * t}"/>' for t in times)
    media = "".join(
        f'<MEDIA_DESCRIPTOR MEDIA_URL="{v}" TIME_ORIGIN="{1000 * t}"/>' for v, t in links
    )
    text = f"<HEADER>{media}</HEADER><TIME_ORDER>{slots}</TIME_ORDER>"
    for name, rows in tiers.items():
        name, _, participant = name.partition("|")
        participant = participant or name.partition("@")[2]
        parent = f'PARENT_REF="{parents[name]}"' if name in (parents or ()) else ""
        text += f'<TIER TIER_ID="{name}" PARTICIPANT="{participant}" {parent} '
        text += 'LINGUISTIC_TYPE_REF="lt">'
        for start, end, value in rows:
            text += (
                f'<ANNOTATION><ALIGNABLE_ANNOTATION TIME_SLOT_REF1="t{start}" '
                f'TIME_SLOT_REF2="t{end}"><ANNOTATION_VALUE>{value}</ANNOTATION_VALUE>'
                "</ALIGNABLE_ANNOTATION></ANNOTATION>"
            )
        text += "</TIER>"
    text += f'<LINGUISTIC_TYPE LINGUISTIC_TYPE_ID="lt" CONTROLLED_VOCABULARY_REF="{vocabulary}"/>'
    Path(path).write_text(f"<ANNOTATION_DOCUMENT>{text}</ANNOTATION_DOCUMENT>")
    return path


def events_of(annotations):
    return [event for one in annotations.observations for event in one.events]


def by_video(annotations):
    return [(one.video, event) for one in annotations.observations for event in one.events]


def sources(*paths, videos=()):
    return [StudySource(Path(path), videos=videos) for path in paths]

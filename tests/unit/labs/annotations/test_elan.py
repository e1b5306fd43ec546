from pipelines.labs.annotations.elan import annotation_text
from pipelines.labs.annotations.event_files import read_annotations
from pipelines.labs.annotations.observation import Observation
from tests.annotation_files import by_video

SOUND = '<MEDIA_DESCRIPTOR MEDIA_URL="file:///x/a.wav" MIME_TYPE="audio/x-wav" TIME_ORIGIN="9"/>'


def timed(name, start, end, text=""):
    return (
        f'<ANNOTATION><ALIGNABLE_ANNOTATION ANNOTATION_ID="{name}" TIME_SLOT_REF1="{start}" '
        f'TIME_SLOT_REF2="{end}"><ANNOTATION_VALUE>{text}</ANNOTATION_VALUE>'
        "</ALIGNABLE_ANNOTATION></ANNOTATION>"
    )


def part(name, parent, previous, text):
    return (
        f'<ANNOTATION><REF_ANNOTATION ANNOTATION_ID="{name}" ANNOTATION_REF="{parent}" '
        f'PREVIOUS_ANNOTATION="{previous}"><ANNOTATION_VALUE>{text}</ANNOTATION_VALUE>'
        "</REF_ANNOTATION></ANNOTATION>"
    )


def read(folder, *tiers, slots=(0, None, None, 9000)):
    """Tiers as name, parent and annotations; time slots are called 0, 1 and so on."""
    times = (
        f'<TIME_SLOT TIME_SLOT_ID="{number}"'
        + (f' TIME_VALUE="{time}"/>' if time is not None else "/>")
        for number, time in enumerate(slots)
    )
    text = "".join(
        f'<TIER TIER_ID="{name}" PARENT_REF="{parent}" PARTICIPANT="A">'
        f"{''.join(annotations)}</TIER>"
        for name, parent, *annotations in tiers
    )
    path = folder / "a.eaf"
    path.write_text(
        f'<ANNOTATION_DOCUMENT><HEADER>{SOUND}<MEDIA_DESCRIPTOR MEDIA_URL="file:///x/a 1.mkv"/>'
        f"</HEADER><TIME_ORDER>{''.join(times)}</TIME_ORDER>{text}</ANNOTATION_DOCUMENT>"
    )
    (observation,), remarks, *_ = read_annotations(path, 25)
    return [(event.label, event.start, event.end) for event in observation.events], remarks


def test_parts_without_times_share_that_of_their_parent(tmp_path):
    # Children may stand before their parents, and parts in any order.
    steps = "steps", "phases", part("s2", "p2", "s1", "two"), part("s1", "p2", "", "one")
    phases = (
        "phases",
        "bout",
        timed("p3", 2, 3, "c"),
        timed("p1", 0, 1, "a"),
        timed("p2", 1, 2, "b"),
    )
    found, remarks = read(tmp_path, steps, phases, ("bout", "", timed("b", 0, 3, "bout")))
    assert sorted(found) == [
        ("a", 0, 3),
        ("b", 3, 6),
        ("bout", 0, 9),
        ("c", 6, 9),
        ("one", 3, 4.5),
        ("two", 4.5, 6),
    ]
    assert not remarks


def test_a_tier_without_any_text_is_a_class(tmp_path):
    tiers = [
        ("groom (A)", "", timed("g", 0, 3)),
        ("notes", "", timed("n1", 0, 3, "rear"), timed("n2", 0, 3)),
        ("lost", "", timed("l", 1, 2, "rear")),
    ]
    found, remarks = read(tmp_path, *tiers)
    assert found == [("groom", 0, 9), ("rear", 0, 9)]
    assert ["notes" in remarks[0], "lost" in remarks[1]] == [True, True]


def test_the_video_has_an_offset_of_its_own(tmp_path):
    path = tmp_path / "a.eaf"
    read(tmp_path, ("groom", "", timed("g", 0, 3)))
    path.write_text(path.read_text().replace('mkv"', 'mkv" TIME_ORIGIN="2000"'))
    ((video, event),) = by_video(read_annotations(path, 25))
    assert (video, *event[:2]) == ("/x/a 1.mkv", 2, 11)


def test_a_file_without_media_refers_to_the_video_of_its_name(tmp_path):
    path = tmp_path / "day1.eaf"
    path.write_text("<ANNOTATION_DOCUMENT><HEADER/></ANNOTATION_DOCUMENT>")
    assert [one.video for one in read_annotations(path, 25).observations] == ["day1"]


def test_elan_finds_a_video_with_spaces_and_umlauts(tmp_path):
    film = tmp_path / "Käfig 1.mp4"
    written = annotation_text(Observation(str(film)), "", {})
    # ELAN takes what stands behind the colon as it is.
    assert f'MEDIA_URL="file://{film}"' in written.decode()

"""Exports of annotation tools, each with the right reading."""

import csv
from pathlib import PurePath

import pytest

from pipelines.io.errors import DatasetError
from pipelines.labs.annotations.event_files import is_event_file, read_annotations
from pipelines.labs.annotations.observation import behaviour_of
from tests.annotation_files import by_video

READ_AS_THEY_ARE = [
    "boris_tabular.tsv",
    "boris_tabular.csv",
    "boris7_tabular.tsv",
    "boris_aggregated.csv",
    "elan.eaf",
    "labelstudio.json",
    "labelstudio_min.json",
    "labelstudio.csv",
    "plain.csv",
    "plain_semicolon.csv",
]


@pytest.mark.parametrize("name", READ_AS_THEY_ARE)
def test_exports_are_read_as_they_are(shared_data, name):
    path = shared_data / "events/formats" / name
    stem = name.rpartition(".")[0].removesuffix("_min")
    with path.with_name(f"{stem}.events.csv").open() as expected:
        rows = [*csv.DictReader(expected)]
    if name == "elan.eaf":  # The expected table gives a dependent tier no participant.
        rows = [row | {"subject": "A"} for row in rows]
    wanted = [
        (row["video"], float(row["start"]), float(row["end"]), row["label"], row["subject"])
        for row in rows
    ]
    assert is_event_file(path)
    found = [
        (PurePath(video).name, round(start, 3), round(end, 3), behaviour_of(label), subject)
        for video, (start, end, label, subject) in by_video(read_annotations(path, frame_rate=25))
    ]
    assert sorted(found) == sorted(wanted)


@pytest.mark.parametrize(
    ("header", "encoding"),
    [
        ("Vidéo;Début;Fin;Étiquette", "cp1252"),
        ("Vídeo;Início;Duração;Comportamento", "mac-roman"),
        ("wideo;początek;koniec;zachowanie", "cp1250"),
        ("video;start;end;label", "utf-16-le"),
        ("video;start;end;label", "utf-32"),
    ],
)
def test_a_header_in_another_encoding_is_refused_and_not_ignored(tmp_path, header, encoding):
    (table := tmp_path / "events.csv").write_text(f"{header}\r\na.mp4;1;2;kick\r\n", encoding)

    with pytest.raises(DatasetError, match="CSV UTF-8"):
        is_event_file(table)


def test_a_table_of_events_in_an_encoding_of_its_own_is_no_foreign_file(tmp_path):
    table = tmp_path / "Ereignisse.csv"
    table.write_text("Video;Beginn;Ende;Verhalten\r\na.mp4;1,5;2;Schläge\r\n", encoding="cp1252")
    with pytest.raises(DatasetError, match=r"Ereignisse.csv line 2.*Schl"):
        is_event_file(table)

    table.write_text("Käfig;Futter\r\n3;Möhren\r\n", encoding="cp1252")
    assert not is_event_file(table)


@pytest.mark.parametrize(
    "text",
    [
        "posture\tA\t1000\t4000\t3000\tsit\n",
        "posture\t\t00:00:01.000\t1.0\t00:00:04.000\t4.0\t\r\n",
        '"#file:///day1.mp4 -- offset: 0"\n\nposture\t1000\t4000\tsit\n',
        "Begin Time - msec\tEnd Time - msec\tposture\tgaze\n1000\t4000\tsit\t\n",
    ],
)
def test_elans_text_export_asks_for_the_document(tmp_path, text):
    path = tmp_path / "day1.txt"
    path.write_text(text)

    with pytest.raises(DatasetError, match=r"\.eaf"):
        read_annotations(path, 24)

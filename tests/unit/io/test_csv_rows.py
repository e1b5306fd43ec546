import pytest

from pipelines.io.csv_rows import (
    CsvRow,
    beginning_of,
    has_columns,
    open_sheet,
    read_table,
    write_csv_rows,
)
from pipelines.io.errors import DatasetError

NEEDED = ("video", "label")
ROWS = [{"video": "a.avi", "label": "wave"}, {"video": "b, c.avi", "label": "drücken"}]


def values(path, needed=NEEDED):
    return [row.values for row in read_table(path, needed).rows]


def test_cells_are_stripped_and_lines_counted(tmp_path):
    path = tmp_path / "x.csv"
    text = ' video , label\r\n"a, b.avi", jump \n\nc.avi,\nd.avi\n'
    # With the byte order mark of Excel, which is no part of the first column.
    path.write_text(text, encoding="utf-8-sig", newline="")

    assert read_table(path, ["label"]).rows == [
        CsvRow(2, {"video": "a, b.avi", "label": "jump"}),
        CsvRow(4, {"video": "c.avi", "label": ""}),
        CsvRow(5, {"video": "d.avi", "label": ""}),
    ]


def test_a_written_table_is_read_back_with_the_separator_of_another_one(tmp_path):
    rows = [{"video": 'Küche, "groß";.avi', "label": "a\nb"}, {"video": "b.avi", "label": ""}]
    (tmp_path / "old.csv").write_text("video;label\nx.avi;y\n")
    assert values(tmp_path / "old.csv") == [{"video": "x.avi", "label": "y"}]

    write_csv_rows(tmp_path / "new.csv", NEEDED, rows, read_table(tmp_path / "old.csv").form)

    assert (tmp_path / "new.csv").read_text("utf-8-sig").startswith("video;label\n")
    assert values(tmp_path / "new.csv") == rows


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
@pytest.mark.parametrize("separator", [",", ";", "\t", "|"])
@pytest.mark.parametrize("line_end", ["\n", "\r\n", "\r"])
def test_what_programs_save_is_read_and_written_so_again(tmp_path, encoding, separator, line_end):
    path = tmp_path / "x.csv"
    lines = ["Anna's clips", "", "video~label~", "a.avi~wave~", "~~", '"b, c.avi"~drücken~~', "~~~"]
    text = line_end.join(lines).replace("~", separator)
    path.write_text(text, encoding=encoding, newline="")

    table = read_table(path, NEEDED)
    assert [row.values for row in table.rows] == ROWS
    write_csv_rows(path, table.columns, [row.values for row in table.rows], table.form)

    assert values(path) == ROWS
    written = path.read_text("utf-16" if "utf-16" in encoding else "utf-8-sig")
    assert written.startswith("Anna's clips\n\n")
    assert f"video{separator}label\n" in written
    assert (b"\r" in path.read_bytes()) == ("\r" in line_end)


@pytest.mark.parametrize(
    "text",
    [
        "sep=;\nvideo;label\na.avi;wave\n",
        'video;label;"size (w, h)"\na.avi;wave;1,5\n',
        "exported on 2024-01-05 14:00, 1 clip\nvideo;label\na.avi;wave\n",
        "```csv\nvideo,label\na.avi,wave\n```\n",
        "video\u00a0,\u200blabel\0\na.avi\0, wave\u200b\n",
    ],
)
def test_the_header_is_found_below_titles(tmp_path, text):
    path = tmp_path / "x.csv"
    path.write_text(text, encoding="utf-8")

    assert [(row["video"], row["label"]) for row in values(path)] == [("a.avi", "wave")]


def test_columns_of_one_name_and_without_any_keep_their_cells(tmp_path):
    path = tmp_path / "x.csv"
    text = "video,label,note,note,,\na.avi,wave,1,2,3,\n"
    path.write_text(text)

    table = read_table(path, NEEDED)
    write_csv_rows(path, table.columns, [row.values for row in table.rows], table.form)

    assert path.read_text() == text.replace(",\n", "\n")


def test_names_stay_text_in_a_spreadsheet_and_are_read_back(tmp_path):
    names = ["=1+1", "+1+2", "-1-2", "@SUM(1)", "'=1", "'", "it's"]
    write_csv_rows(tmp_path / "x.csv", ["label"], [{"label": name} for name in names])

    written = (tmp_path / "x.csv").read_text().splitlines()[1:]
    assert not [line for line in written if line[0] in "=+-@"]
    assert [row["label"] for row in values(tmp_path / "x.csv", ["label"])] == names


@pytest.mark.parametrize(
    ("content", "message"),
    [
        (b"video\n", "columns label are missing; found video; expected"),
        (
            b"Summer 2026;;\n;;\nvideo;pose;\na.mp4;tree;\n",
            "columns label are missing; found video, pose",
        ),
        (b"", "found none"),
        (b"wave/1.mp4,wave\n", "first row that names the columns: video,label"),
        (b"wave/1.mp4 0\n", "first row that names the columns: video,label"),
        (b"video,label\na,b,c\n", "line 2: more cells"),
        ("video,label\na,b\na,drücken\n".encode("cp1252"), "line 3.*dr.cken.*UTF-8"),
        *(
            ("video,label\n".encode(name), "CSV UTF-8")
            for name in ("utf-16-le", "utf-16-be", "utf-32")
        ),
        (b'video,label\n"a,b\n', "CSV"),
        (b"PK\x03\x04rest of a workbook", "CSV UTF-8"),
        (b"video,label,label\na,b,c\n", "one column label"),
    ],
)
def test_malformed_tables_are_explained(tmp_path, content, message):
    path = tmp_path / "x.csv"
    path.write_bytes(content)

    with pytest.raises(DatasetError, match=message):
        read_table(path, ["video", "label"])


@pytest.mark.parametrize(
    ("content", "message"),
    [
        # Each line in one cell of a spreadsheet, and the label typed beside it.
        (b"video,label,guess;\na.avi,,point;wave\n", "column A"),
        (b'"video,label,guess",\n"a.avi,,point",wave\n', "column A"),
        (b"video,guess,label;label\na.avi,point,wave;\n", "column A"),
    ],
)
@pytest.mark.parametrize("read", [read_table, open_sheet])
def test_a_table_that_would_be_misread_is_recognised_and_refused(tmp_path, content, message, read):
    path = tmp_path / "x.csv"
    path.write_bytes(content)

    assert has_columns(beginning_of(path), NEEDED)
    with pytest.raises(DatasetError, match=message):
        read(path, NEEDED)

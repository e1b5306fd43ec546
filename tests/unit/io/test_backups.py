from pipelines.io.backups import back_up_file


def test_companions_share_the_first_number_that_overwrites_nothing(tmp_path):
    table, sidecar = tmp_path / "a.csv", tmp_path / "a.json"
    table.write_text("events")
    sidecar.write_text("marks")
    (tmp_path / "a.json.1.bak").write_text("the user's")

    for _ in range(2):
        back_up_file(table, "edited", [sidecar])

    backups = {path.name: path.read_text() for path in tmp_path.glob("*.bak")}
    assert backups == {
        "a.json.1.bak": "the user's",
        "a.csv.2.bak": "events",
        "a.json.2.bak": "marks",
    }

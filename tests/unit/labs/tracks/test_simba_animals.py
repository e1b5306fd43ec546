import pytest

from pipelines.io.errors import DatasetError
from pipelines.labs.tracks.track_reading import read_tracks


def read(project, parts, config):
    (project / "project_config.ini").write_text(config)
    path = project / "csv/input_csv/day1.csv"
    path.parent.mkdir(parents=True)
    titles = [f"{part}_{axis}" for part in parts.split() for axis in "xyp"]
    path.write_text(f",{','.join(titles)}\n0{',5,6,1' * len(parts.split())}\n")
    return read_tracks(path, path, 1)


@pytest.mark.parametrize(
    ("parts", "names", "subjects"),
    [
        ("Simon_nose Simon_tail JJ_nose JJ_tail", "Simon, JJ", ("Simon", "JJ")),
        ("Simon_nose_1 Simon_tail_1 JJ_nose_2 JJ_tail_2", "Simon,JJ", ("Simon", "JJ")),
        ("nose_male tail_male nose_female", "male,female", ("male", "female")),
        ("nose_1 tail_1 nose_2 tail_2", "Animal_1,Animal_2", ("1", "2")),
        ("nose_1 tail_1 nose_2", "", ("1", "2")),
    ],
)
def test_a_column_belongs_to_the_animal_that_it_names(tmp_path, parts, names, subjects):
    tracks = read(tmp_path, parts, f"animal_no = 2\nid_list = {names}\n")
    assert (tracks.subjects, tracks.skeleton.names) == (subjects, ("nose", "tail"))


@pytest.mark.parametrize("config", ["", "animal_no = 2"])
def test_animals_without_known_names_are_refused(tmp_path, config):
    with pytest.raises(DatasetError, match="id_list"):
        read(tmp_path, "Simon_nose Simon_tail JJ_nose JJ_tail", config)

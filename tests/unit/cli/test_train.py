"""What `motion train` writes down is what the workflow reads, whatever folders are called."""

import importlib.metadata
from pathlib import Path

import pytest
import yaml

from pipelines.cli.label import label_here
from pipelines.cli.train import write_settings
from pipelines.io.errors import ConfigError
from pipelines.io.provenance import project_folder
from pipelines.runner import launch
from pipelines.settings.load import read_settings


@pytest.fixture
def folders(tmp_path, monkeypatch):
    """Function that makes folders in an empty present one."""
    monkeypatch.chdir(tmp_path)

    def made(*names):
        for name in names:
            (tmp_path / name / "wave").mkdir(parents=True, exist_ok=True)
        return [tmp_path / name for name in names]

    return made


def read(name):
    return read_settings(
        yaml.safe_load(Path(f"{name}.yaml").read_text()), project_folder() / "workflow"
    )


@pytest.mark.slow
@pytest.mark.parametrize(
    ("folder", "name"),
    [
        ("clips", "clips"),
        ("My clips (2)", "my_clips_2"),
        ("Käfer: {a} #1", "kafer_a_1"),
        ("踢", "u8e22"),
        ("007", "clips_007"),
        ("~anna", "anna"),
        ("- !x", "x"),
        ("...", "clips"),
        # These have other meanings.
        ("ucf101", "my_ucf101"),
        ("demo", "my_demo"),
    ],
)
def test_any_folder_can_be_trained_on(folders, folder, name):
    (clips,) = folders(f"videos/{folder}")

    assert write_settings(clips, None, None)[0] == name

    settings = read(name)
    assert (clips.parent.parent / settings.datasets[name]["root"]).samefile(clips)
    assert settings.targets[name]["final_labels"] == "all"


@pytest.mark.slow
def test_a_second_call_resumes_the_project(folders):
    clips, recordings = folders("clips", "recordings")
    write_settings(clips, None, None)
    path = Path("clips.yaml")
    edited = path.read_text() + "compute: {num_workers: 3}\n"
    path.write_text(edited)

    write_settings(clips, None, None)
    assert path.read_text() == edited

    write_settings(clips, recordings, None)
    write_settings(clips, None, None)
    settings = read("clips")
    assert settings.compute["num_workers"] == 3
    assert settings.targets["clips"]["source"] == ["clips", "clips_unlabelled"]


def test_unlabelled_videos_are_refused_for_recordings_before_anything_is_written(folders):
    recordings, others = folders("recordings", "others")
    for name in ("one", "two"):
        (recordings / f"{name}.mp4").touch()
    (recordings / "annotations.csv").write_text(
        "video,start,end,label\none,0,2,wave\ntwo,1,3,wave\n"
    )

    with pytest.raises(ConfigError):
        write_settings(recordings, others, None)

    assert not Path("recordings.yaml").exists()


@pytest.mark.slow
def test_results_of_other_clips_are_not_overwritten(folders):
    one, other = folders("one/clips", "other/clips")
    write_settings(one, None, None)
    Path("results").mkdir()
    Path("results/clips.html").touch()

    with pytest.raises(ConfigError, match="--name"):
        write_settings(other, None, None)

    assert write_settings(other, None, "Second try")[0] == "second_try"


@pytest.mark.slow
def test_a_run_without_results_does_not_reserve_its_name(folders):
    wrong, right = folders("one/clips", "other/clips")
    write_settings(wrong, None, None)

    assert write_settings(right, None, None)[0] == "clips"

    assert Path(read("clips").datasets["clips"]["root"]).samefile(right)


def test_a_file_written_by_hand_is_left_alone(folders):
    (clips,) = folders("clips")
    text = "# mine\ndatasets: {clips: {root: clips}}\ntargets:\n"
    (clips.parent / "clips.yaml").write_text(text)

    write_settings(clips, None, None)

    assert (clips.parent / "clips.yaml").read_text() == text


@pytest.mark.parametrize(
    "text",
    ["model: x\n", "datasets: {clips: clips}", "{datasets: {clips: {root: clips}}, targets: 1}"],
)
def test_files_about_something_else_are_refused(folders, text):
    (clips,) = folders("clips")
    (clips.parent / "clips.yaml").write_text(text)

    with pytest.raises(ConfigError, match="--name"):
        write_settings(clips, None, None)

    assert (clips.parent / "clips.yaml").read_text() == text


def test_missing_folders_are_named_and_nothing_is_written(folders, tmp_path):
    (clips,) = folders("clips")
    for wrong in ((clips / "no", None), (clips, clips / "no"), (clips / "wave", None)):
        with pytest.raises(ConfigError, match=r"clips/(no|wave): "):
            write_settings(*wrong, None)

    assert [path.name for path in tmp_path.iterdir()] == ["clips"]


@pytest.mark.parametrize(
    ("url", "said"),
    [
        ("https://example.org/motion.git", "[train] @ git+https://example.org/motion.git@1a2b"),
        ("file:///a%20b", "[train] @ git+file:///a%20b@1a2b"),
    ],
)
def test_more_packages_are_installed_from_where_this_came(monkeypatch, url, said):
    found = {"url": url, "vcs_info": {"vcs": "git", "commit_id": "1a2b"}}
    monkeypatch.setattr(launch, "origin", lambda: found)
    monkeypatch.setattr(launch, "is_installed", lambda: True)

    assert said in launch.install_command()


def test_a_package_that_is_too_old_is_named_with_its_version(monkeypatch):
    installed = {"av": "13.1.0", "numpy": "2.4.6"}
    monkeypatch.setattr(importlib.metadata, "requires", lambda name: ["av<19,>=18", "numpy>=2"])
    monkeypatch.setattr(importlib.metadata, "version", installed.__getitem__)

    with pytest.raises(ConfigError, match=r"av<19,>=18, found av 13\.1\.0"):
        launch.check_packages()


@pytest.mark.slow
@pytest.mark.parametrize("folder", ["clips", "others"])
def test_clips_of_a_model_are_labelled_together(folders, monkeypatch, folder):
    folders("clips", "others", "more")
    write_settings(Path("clips"), Path("others"), None)
    Path("broken.yaml").write_text("a: [")
    started = []
    monkeypatch.setattr(
        "pipelines.labs.labelling.label_clips.label_in_browser",
        lambda *arguments: started.append(arguments),
    )

    label_here(Path(folder), None)
    label_here(Path("more"), None)

    assert started == [(Path("clips"), Path("others"), None), (Path("more"), None, None)]


@pytest.mark.slow
def test_a_student_whose_network_cannot_be_fetched_is_refused_at_once(folders, monkeypatch):
    def size_to_fetch(name):
        if name.startswith("timm/"):
            raise OSError("no connection")

    monkeypatch.setattr("pipelines.runner.offline.size_to_fetch", size_to_fetch)
    (clips,) = folders("clips")
    write_settings(clips, None, None)
    with pytest.raises(ConfigError, match=r"mobilenetv3.*no connection"):
        write_settings(clips, None, None, student=True)
    assert not read("clips").targets["clips"]["student"]

    Path("config.yaml").write_text("set: {image_teacher.network: folder}")
    write_settings(clips, None, None, student=True)
    assert read("clips").targets["clips"]["student"]


def test_the_video_network_is_refused_for_clips_before_it_is_saved(folders):
    (clips,) = folders("clips")

    with pytest.raises(ConfigError, match=r"--network expects recordings.*--student"):
        write_settings(clips, None, None, network=True)

    assert not Path("clips.yaml").exists()

"""The folder that `motion pretrain` is given: videos, folders of frames, or photos."""

from pathlib import Path
from typing import NamedTuple

from pipelines.cli.extract_inputs import Videos, find_videos, holds_working_folder
from pipelines.cli.extract_settings import dataset_name
from pipelines.cli.pretrain_settings import SettingsFile, new_file
from pipelines.cli.train import format_root
from pipelines.io.curated_table import is_curated
from pipelines.io.errors import ConfigError
from pipelines.settings.methods import PRETRAIN_SUFFIX
from pipelines.video.datasets.listing import nameable_files, one_per_id
from pipelines.video.video_files import IMAGES, input_files


class Inputs(NamedTuple):
    videos: Videos
    are_photos: bool
    are_numbered_images: bool  # Numbered images are ambiguous: photos, or frames of a video.

    def describe_images(self, file: SettingsFile) -> str:
        """Say whether the images are read as photos or as frames, and how to change that."""
        key, count = f"datasets.{file.name}.photos", len(self.videos.files)
        if self.are_photos:
            other = f". If they are frames of videos, set {key} to false in {file.path}"
            return f"The {count} images are read as photos{other * self.are_numbered_images}"
        return (
            f"The numbered images are read as frames, one video for each of {count} folders. If "
            f"they are photos, set {key} to true in {file.path}"
        )


def find_inputs(folder: Path, method: str) -> Inputs:
    """Return a folder's videos, or its photos if it has no videos or the setting `photos` is on.

    Numbered images in subfolders count as video frames. Numbered images directly in `folder`, such
    as a camera's `IMG_0001.jpg`, count as photos for MoSI. If the folder has videos but more
    photos, MoSI requires the user to set `photos`.
    """
    if is_curated(folder):  # Its settings name the table, and so follow its edits.
        return Inputs(Videos(folder, {}), are_photos=False, are_numbered_images=False)
    try:
        videos = find_videos([folder])
    except ConfigError:
        if not folder.is_dir() or not (photos := _find_photos(folder)).files:
            raise
        return Inputs(photos, are_photos=True, are_numbered_images=False)
    are_photos = False
    if videos.is_selection and folder.is_dir():
        videos = Videos(folder, {".": "."}, is_listed=holds_working_folder(folder))
        are_photos = method == "mosi"
    name = dataset_name(videos.root, videos.is_listed, PRETRAIN_SUFFIX)
    are_numbered = all((videos.root / path).is_dir() for path in videos.files.values())
    dataset = SettingsFile.read(name).values.get("datasets", {}).get(name)
    if not dataset and method == "mosi" and not are_numbered and _has_more_photos(videos):
        dataset = {"root": format_root(videos.root), "photos": None}
        # With a key `files`, even an empty one, `dataset_name` recognises the new settings file as
        # that of a selection of videos.
        new_file(name, dataset | ({"files": []} if videos.is_listed else {})).save()
    if dataset and dataset.get("photos", False) is None:
        raise ConfigError(
            f"{folder} has videos, and more photos: expected one kind to pretrain on. Set "
            f"datasets.{name}.photos in {name}.yaml to true for the photos, or to false for the "
            "videos"
        )
    if dataset:
        are_photos = bool(dataset.get("photos"))
    if are_photos:
        videos = _find_photos(videos.root)._replace(is_listed=videos.is_listed)
    return Inputs(videos, are_photos, are_numbered)


def _has_more_photos(videos: Videos) -> bool:
    """Return whether photos outnumber videos.

    Thumbnails and extracted frames don't count, such as `a.jpg`, `a_1.jpg` or `a/1.jpg` of `a.mp4`.
    """
    stems = {Path(path).stem for path in videos.files.values()}
    photos = map(Path, _find_photos(videos.root).files.values())
    names = ((photo.stem, photo.stem.rpartition("_")[0], photo.parent.name) for photo in photos)
    return sum(map(stems.isdisjoint, names)) > len(videos.files)


def _find_photos(folder: Path) -> Videos:
    paths = nameable_files(folder, IMAGES)[0]
    # Exclude results/, which has images of training batches.
    if is_listed := holds_working_folder(folder):
        inputs = {*input_files(folder.resolve())}
        paths = [path for path in paths if folder.resolve() / path in inputs]
    return Videos(folder, one_per_id(paths)[0], is_listed)

"""Choose the encoder of `motion extract fisher`; only vectors of one encoder are comparable."""

from pathlib import Path

import msgspec

from pipelines.cli.extract_inputs import Videos
from pipelines.cli.extract_settings import SUFFIX, ExtractFile
from pipelines.io.atomic import write_bytes
from pipelines.io.backups import back_up_file
from pipelines.io.errors import ConfigError, listed
from pipelines.io.file_identity import digest_if_present
from pipelines.io.system import absolute, relative
from pipelines.io.upgrade.formats import MALFORMED, migrate_json
from pipelines.io.written_files import RECORDS, remove_file

RECORD = Path(RECORDS, "fisher_encoders.json")


class Encoders(msgspec.Struct):
    """The Fisher encoder that was last used for each dataset and for each output table.

    An encoder has the name of the dataset on which it was fitted.
    """

    format: int = 0
    by_dataset: dict[str, str] = {}
    by_table: dict[str, tuple[str, str]] = {}  # The encoder's name and digest, by table path.

    @classmethod
    def read(cls) -> Encoders:
        try:
            stored = msgspec.json.decode(RECORD.read_bytes()) if RECORD.exists() else {}
            return msgspec.convert(migrate_json(RECORD, stored, ()), cls)
        except MALFORMED as error:
            raise ConfigError(f"{RECORD} is damaged ({error}); delete it") from error

    def default_for(self, name: str, videos: Videos) -> str:
        """Return the encoder to use when --fit-on is omitted; raise if that is ambiguous."""
        encoder = self.by_dataset.get(name, "")
        if not _has_settings(encoder):
            if encoder not in ("", name):
                raise ConfigError(
                    f"these videos last got the encoder of {ExtractFile(encoder, {}).path}, which "
                    "is missing. For comparable vectors, restore that file; or give --fit-on with "
                    "the folder to fit on"
                )
            indexes = Path("results/artifacts").glob(f"*{SUFFIX}/*/fisher*.parquet")
            names = {*self.by_dataset.values(), *(index.parts[2] for index in indexes)}
            if others := sorted(filter(_has_settings, names - {name})):
                raise ConfigError(
                    "Fisher vectors are comparable only if they share an encoder, and this "
                    "working folder already has one for "
                    f"{listed([*map(describe_videos, others)])}. Give --fit-on once: with that "
                    "folder to share its encoder, or with the new folder to fit another"
                )
            encoder = name
        if encoder == name and name in self.by_dataset and videos.is_selection:
            _check_same_selection(name, videos)
        return encoder

    def retire_tables(self, encoder: str, new_table: Path) -> None:
        """Replace the other tables by backups, if their encoder has been fitted again since."""
        for name, (other, digest) in self.by_table.items():
            is_outdated = other == encoder and digest != _digest(encoder)
            if is_outdated and name != relative(absolute(new_table)) and Path(name).is_file():
                back_up_file(
                    Path(name),
                    f"The encoder of {describe_videos(encoder)} has changed with its videos or "
                    f"settings, so extract {name} again",
                )
                remove_file(Path(name))

    def add(self, name: str, encoder: str, table: Path | None) -> None:
        """Record the Fisher encoder used."""
        self.by_dataset[name] = encoder
        if table:
            self.by_table[relative(absolute(table))] = encoder, _digest(encoder)
        self.by_table = {path: one for path, one in self.by_table.items() if Path(path).exists()}
        write_bytes(RECORD, msgspec.json.encode(self))


def _digest(encoder: str) -> str:
    return digest_if_present(Path("results/encoding/encoder", encoder, f"{encoder}.all.h5"))


def _has_settings(name: str) -> bool:
    return bool(name) and ExtractFile(name, {}).path.exists()


def _check_same_selection(name: str, videos: Videos) -> None:
    """Refuse `videos` if they omit a file that the previous command extracted.

    A Fisher encoder fitted on the new selection would give vectors that are not comparable.
    """
    former = ExtractFile.read(name).values.get("datasets", {}).get(name, {}).get("files") or ()
    if missing := [
        file
        for file in sorted({*former} - {*videos.files.values()})
        if (videos.root / file).exists()
    ]:
        raise ConfigError(
            f"the last encoder was fitted on other files, such as {videos.root / missing[0]}, so "
            "the vectors would not be comparable. Give all files in one command, or --fit-on with "
            "a folder"
        )


def describe_videos(name: str) -> str:
    """Return the folder of a settings file's videos, for a message."""
    file = ExtractFile.read(name)
    root = file.values.get("datasets", {}).get(name, {}).get("root")
    if root is None:
        return str(file.path)
    return f"some files in {root}" if file.lists_files() else str(root)

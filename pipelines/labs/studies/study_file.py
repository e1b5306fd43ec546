"""study.yaml: the user's answers to what a study's files leave open (docs/studies.md).

Code that needs an answer calls `StudyFile.ask`, and then `check_answered` before any long work.
Only the `motion` command prompts: it catches the error, stores the answers and starts again.
"""

import os
from collections import defaultdict
from collections.abc import Container, Iterable, Mapping, Sequence
from pathlib import Path
from textwrap import indent
from typing import NamedTuple

import yaml

from pipelines.io.atomic import decoded, rewrite_file, update_file
from pipelines.io.errors import ConfigError, check_one_of, listed
from pipelines.io.file_identity import digest_of
from pipelines.io.system import absolute, relative

STUDY_FILE = "study.yaml"
KEYS = (
    "files",
    "unusable_videos",
    "several_sources",
    "outside_marks",
    "videos_without_annotations",
    "without_events",
    "without_subject",
    "independent",
    "units",
)
# A column with fewer values may hold treatments or species, rather than independent units.
MIN_UNITS = 5
# An answer to `independent` names the columns of animals that it divides, so it hides no new one.
IGNORING = " ignoring "
_HEADER = "# Your answers about this study's files. Delete one to be asked again.\n"
Answers = dict[tuple[str, str], str]  # by key and item


class Question(NamedTuple):
    key: str  # One of `KEYS`.
    item: str  # What is asked about, such as a video; "" if the key has one answer.
    text: str  # Questions with the same text are asked together.
    choices: tuple[str, ...] = ()  # Empty if any text is an answer.
    video: str = ""  # The recording concerned: a command that leaves it out doesn't ask.


class OpenQuestionsError(ConfigError):
    def __init__(self, path: Path, questions: Iterable[Question]) -> None:
        self.path, self.by_text = path, defaultdict[str, list[Question]](list)
        for question in {question[:2]: question for question in questions}.values():
            self.by_text[question.text].append(question)
        lines = [
            "The study's files can be read in several ways. Run the command in a terminal, or add "
            f"these lines to {path}, with your answers in place of <...>:\n"
        ]
        for text, group in self.by_text.items():
            blanks = {question: f"<{'|'.join(question.choices) or 'value'}>" for question in group}
            lines.append(f"{indent(text, '# ')}\n{_format(blanks)}")
        super().__init__("\n".join(lines).rstrip())

    def prompt(self) -> None:
        """Ask the questions in the terminal, and store the answers."""
        for text, group in self.by_text.items():
            print(text, *(f"  {question.item}" for question in group if question.item), sep="\n")  # noqa: T201
            answer, choices = "each", {question.choices for question in group}
            if len(group) > 1 and len(choices) == 1 and group[0].choices:
                answer = _prompt("All of them", [*group[0].choices, "each"])
            answers = {
                question: _prompt(question.item or question.key, question.choices)
                if answer == "each"
                else answer
                for question in group
            }
            store_answers(self.path, answers)
        print(f"Saved in {self.path}")  # noqa: T201


class StudyFile:
    """The answers for a file or folder. The study is the nearest folder above it that has any."""

    def __init__(self, path: Path) -> None:
        start = path if path.is_dir() else path.parent
        above = (folder for folder in Path(absolute(start)).parents if _has_answers(folder))
        nearest = None if _has_answers(start) else next(above, None)
        self.folder = nearest or start
        if nearest and not path.is_absolute():
            self.folder = Path(relative(nearest))
        self.paths = [*filter(is_study_file, _list_paths(self.folder))]  # Those that exist.
        self.questions: list[Question] = []  # Those that are open.
        self._answers: Answers = {}
        for file in self.paths:
            self._answers |= _read_answers(file)

    @property
    def path(self) -> Path:
        """The file for new answers: in the working folder if the study's can't take them."""
        inside, outside = _list_paths(self.folder)
        is_free = inside in self.paths or not inside.exists()
        is_writable = all(
            os.access(path, os.W_OK) for path in (self.folder, inside) if path.exists()
        )
        return inside if is_free and is_writable and outside not in self.paths else outside

    def name(self, path: Path | str) -> str:
        """Return a file's name in study.yaml, which is its path from the study's folder."""
        return relative(path, self.folder) if os.path.lexists(path) else Path(path).as_posix()

    def get(self, key: str, item: str = "") -> str:
        return self._answers.get((key, item), "")

    def ask(self, question: Question, is_needed: bool = True) -> str:
        """Return the stored answer. Without a valid one return "", and note the question."""
        answer = self.get(question.key, question.item)
        is_valid = answer in question.choices if question.choices else not answer.startswith("<")
        if answer and is_valid:
            return answer
        if is_needed:
            self.questions.append(question)
        return ""

    def check_answered(self, videos: Container[str] | None = None) -> None:
        """Raise the open questions, or only those that matter for some `videos`."""
        if questions := [
            q for q in self.questions if videos is None or q.video in videos or not q.video
        ]:
            raise OpenQuestionsError(self.path, questions)


def is_study_file(path: Path) -> bool:
    """Tell answers from the settings file of `motion train study/`, which has the same name."""
    if not path.is_file():
        return False
    keys = {key.value for key, _ in _read_entries(path)}
    return not keys or not keys.isdisjoint(KEYS)


def store_answers(path: Path, answers: Mapping[Question, str]) -> None:
    """Append answers, so that the user's comments stay. A later answer replaces an earlier one."""

    def append() -> None:
        before = decoded(path, path.read_bytes())[0] if path.exists() else _HEADER
        rewrite_file(path, f"{before.rstrip()}\n{_format(answers)}".encode())

    update_file(path, append)


def _list_paths(folder: Path) -> tuple[Path, Path]:
    resolved = folder.resolve()
    digest = digest_of(os.fsencode(resolved))[:8]
    return folder / STUDY_FILE, Path(f"{resolved.name}_{digest}.{STUDY_FILE}")


def _has_answers(folder: Path) -> bool:
    return any(map(is_study_file, _list_paths(folder)))


def _read_entries(path: Path) -> list[tuple[yaml.Node, yaml.Node]]:
    """Parse to nodes, which keep repeated keys, and names such as `01` and `no` as text."""
    try:
        root = yaml.compose(path.read_bytes(), yaml.BaseLoader)
    except yaml.YAMLError as error:
        raise ConfigError(f"{path}: expected YAML, found an error: {error}") from None
    return root.value if isinstance(root, yaml.MappingNode) else []


def _read_answers(path: Path) -> Answers:
    answers = {}
    for key, node in _read_entries(path):
        check_one_of(str(path), key.value, KEYS)
        is_mapping = isinstance(node, yaml.MappingNode)
        for item, answer in node.value if is_mapping else [(yaml.ScalarNode("", ""), node)]:
            if not (isinstance(item.value, str) and isinstance(answer.value, str)):
                line = answer.start_mark.line + 1
                raise ConfigError(f"{path} line {line}: expected NAME: ANSWER, found a list")
            answers[key.value, item.value] = answer.value
    return answers


def _format(answers: Mapping[Question, str]) -> str:
    content: dict[str, dict[str, str]] = {}
    for question, answer in answers.items():
        content.setdefault(question.key, {})[question.item] = answer
    flat = {key: items.get("", items) for key, items in content.items()}
    return yaml.safe_dump(flat, allow_unicode=True, sort_keys=False, width=10_000)


def _prompt(label: str, choices: Sequence[str]) -> str:
    by_number = {str(number): choice for number, choice in enumerate(choices, 1)}
    menu = listed([f"{number} = {choice}" for number, choice in by_number.items()], len(choices))
    while True:
        try:
            reply = input(f"{label} [{menu}]: " if choices else f"{label}: ").strip()
        except EOFError:
            raise ConfigError(f"{label}: expected an answer, found the end of the input") from None
        if reply in choices or reply in by_number or (reply and not choices):
            return reply if reply in choices else by_number.get(reply, reply)

"""study.yaml: the user's answers to what a study's files leave open (docs/studies.md).

Code that needs an answer calls `StudyFile.ask`, and then `check_answered` before any long work.
Only the `motion` command prompts: it catches the error, stores the answers and starts again.

An answer holds only for its *scope*: the digests of the facts that the question was about, each
hashed with the content of its video. They are written behind the answer at its first use.
"""

import json
import os
import re
from collections import defaultdict
from collections.abc import Container, Iterable, Mapping, Sequence
from contextlib import suppress
from functools import cache, partial
from itertools import chain
from pathlib import Path
from textwrap import indent
from typing import NamedTuple

import yaml

from pipelines.io.atomic import decoded, rewrite_file, update_file
from pipelines.io.errors import ConfigError, PipelineError, check_one_of, listed
from pipelines.io.file_identity import digest_of
from pipelines.io.system import absolute, relative
from pipelines.labs.annotations.observed_file import digest_recording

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
    "spellings",
)
# A column with fewer values may hold treatments or species, rather than independent units.
MIN_UNITS = 5
# An answer to `independent` names the columns of animals that it divides, so it hides no new one.
IGNORING = " ignoring "
_HEADER = "# Your answers about this study's files. Delete one to be asked again.\n"
_SCOPED = re.compile(r"(.*) @((?: [0-9a-f]{8})+)")


class Question(NamedTuple):
    key: str  # One of `KEYS`.
    item: str  # What is asked about, such as a video; "" if the key has one answer.
    text: str  # Questions with the same text are asked together.
    choices: tuple[str, ...] = ()  # Empty if any text is an answer.
    video: str = ""  # The recording concerned: a command that leaves it out doesn't ask.
    facts: tuple[object, ...] = ()  # The sources, classes, animals or rows that it is about.
    context: tuple[object, ...] = ()  # Facts that are stored too, but only others depend on.
    pattern: tuple[object, ...] = ()  # What a new video must share for the answer to cover it.
    lasting: str = ""  # A choice that stays right if the facts change.
    default: str = ""  # An outdated answer.
    remark: str = ""  # The item with its video, or with why a stored answer was not used.


class _Answer(NamedTuple):
    text: str
    scope: set[str]  # Empty until its first use.
    span: slice  # Its position in the file.


Answers = dict[tuple[str, str], list[_Answer]]  # By key and item, from the oldest to the latest.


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
            comment = "\n".join([text, *(question.remark for question in group if question.remark)])
            lines.append(f"{indent(comment, '# ')}\n{_format(blanks)}")
        super().__init__("\n".join(lines).rstrip())

    def prompt(self) -> None:
        """Ask the questions in the terminal, and store the answers."""
        for text, group in self.by_text.items():
            items = filter(None, (question.remark or question.item for question in group))
            print(text, *items, sep="\n  ")  # noqa: T201
            answer, menus = "each", {(question.choices, question.default) for question in group}
            if len(group) > 1 and len(menus) == 1 and group[0].choices:
                answer = _prompt("All of them", [*group[0].choices, "each"], group[0].default)
            answers = {
                question: _prompt(question.item or question.key, question.choices, question.default)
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
        self._answers: Answers = defaultdict(list)
        for file in self.paths:
            for entry, answers in _read_answers(file).items():
                self._answers[entry] += answers
        self._spellings = {(key, _simplify(item)): item for key, item in self._answers}
        self._new_scopes = defaultdict[tuple[str, str], set[str]](set)
        self._digest_video = cache(digest_recording)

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
        """Return the latest answer, even if it is invalid or outdated."""
        return answers[-1].text if (answers := self._answers.get((key, item))) else ""

    def ask(self, question: Question, is_needed: bool = True) -> str:
        """Return the latest answer that holds, or "". An outdated one is always asked again."""
        latest, choices = self.get(question.key, question.item), question.choices
        if not latest:
            if item := self._spellings.get((question.key, _simplify(question.item))):
                remark = f"{question.item}: no answer has exactly this name, only `{item}`"
                question = question._replace(remark=remark)
        elif latest not in choices if choices else latest.startswith("<"):
            is_needed |= _simplify(latest) in map(_simplify, choices)
            expected = " or ".join(choices) or "a value"
            remark = f"{question.item or question.key}: expected {expected}, found `{latest}`"
            question = question._replace(remark=remark)
        elif answer := self._find_valid(question):
            return answer
        else:
            remark = f"{question.remark or question.item}: changed since you answered {latest}"
            question, is_needed = question._replace(default=latest, remark=remark), True
        if is_needed:
            self.questions.append(question)
        return ""

    def list_earlier(self, question: Question) -> set[str]:
        """Return all answers that chose from the same choices for this video, under any item."""
        digest = self._digest_case(question)
        return {one.text for one in chain(*self._answers.values()) if digest in one.scope}

    def _digest_case(self, question: Question) -> str:
        return _digest([self.name(question.video), question.choices])

    def _find_valid(self, question: Question) -> str:
        answers, pattern = self._answers[question[:2]], {*map(_digest, question.pattern)}
        content = self._digest_video(Path(question.video)) if question.video else ""
        facts = question.facts + ("video",) * bool(content and not question.facts)
        scope = {_digest([content, fact]) for fact in facts}
        scope |= {*pattern, self._digest_case(question)} if pattern else set()
        latest = answers[-1]
        is_like_others = pattern and pattern <= latest.scope and not self.list_earlier(question)
        if not latest.scope or is_like_others:
            context = {_digest([content, fact]) for fact in question.context}
            self._new_scopes[question[:2]] |= scope | context
            return latest.text
        # An earlier answer may still hold, such as the one for another observer's file.
        for text, stored, _ in reversed(answers):
            if stored and scope <= stored:
                return text if text in question.choices or not question.choices else ""
        return question.lasting if latest.text == question.lasting else ""

    def _write_scopes(self, path: Path) -> None:
        """Write the scope behind each answer that had none. The rest of the file stays as it is."""
        text, encoding = decoded(path, path.read_bytes())
        latest = {entry: answers[-1] for entry, answers in _read_answers(path).items()}
        for entry in sorted(latest, key=lambda entry: -latest[entry].span.start):
            answer, scope, span = latest[entry]
            is_plain = text[span][:1] not in "&|>"  # Leave YAML's anchors and blocks intact.
            if is_plain and answer == self.get(*entry) and self._new_scopes[entry] - scope:
                scoped = " ".join([answer, "@", *sorted(scope | self._new_scopes[entry])])
                quoted = json.dumps(scoped, ensure_ascii=False)
                text = text[: span.start] + quoted + text[span.stop :]
        rewrite_file(path, text.encode(encoding))

    def check_answered(self, videos: Container[str] | None = None) -> None:
        """Store new scopes. Raise the open questions, or only those about some `videos`."""
        for path in self.paths if any(self._new_scopes.values()) else ():
            with suppress(OSError, PipelineError):  # The study may be read-only.
                update_file(path, partial(self._write_scopes, path))
        self._new_scopes.clear()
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
        root = yaml.compose(decoded(path, path.read_bytes(), ConfigError)[0], yaml.BaseLoader)
    except yaml.YAMLError as error:
        raise ConfigError(f"{path}: expected YAML, found an error: {error}") from None
    return root.value if isinstance(root, yaml.MappingNode) else []


def _read_answers(path: Path) -> Answers:
    answers = defaultdict(list)
    for key, node in _read_entries(path):
        check_one_of(str(path), key.value, KEYS)
        is_mapping = isinstance(node, yaml.MappingNode)
        for item, answer in node.value if is_mapping else [(yaml.ScalarNode("", ""), node)]:
            if not (isinstance(item.value, str) and isinstance(answer.value, str)):
                line = answer.start_mark.line + 1
                raise ConfigError(f"{path} line {line}: expected NAME: ANSWER, found a list")
            scoped = _SCOPED.fullmatch(answer.value)
            text, scope = scoped.groups() if scoped else (answer.value, "")
            span = slice(answer.start_mark.index, answer.end_mark.index)
            answers[key.value, item.value].append(_Answer(text, {*scope.split()}, span))
    return answers


def _digest(fact: object) -> str:
    return digest_of(ascii(fact).encode())[:8]


def _simplify(text: str) -> str:
    return re.sub(r"[\W_]", "", text.casefold())


def _format(answers: Mapping[Question, str]) -> str:
    content: dict[str, dict[str, str]] = {}
    for question, answer in answers.items():
        content.setdefault(question.key, {})[question.item] = answer
    flat = {key: items.get("", items) for key, items in content.items()}
    return yaml.safe_dump(flat, allow_unicode=True, sort_keys=False, width=10_000)


def _prompt(label: str, choices: Sequence[str], default: str) -> str:
    by_number = {str(number): choice for number, choice in enumerate(choices, 1)}
    menu = listed([f"{number} = {choice}" for number, choice in by_number.items()], len(choices))
    hint = "; ".join(filter(None, [menu, default and f"Enter = {default}"]))
    while True:
        try:
            reply = input(f"{label} [{hint}]: " if hint else f"{label}: ").strip() or default
        except EOFError:
            raise ConfigError(f"{label}: expected an answer, found the end of the input") from None
        if reply in choices or reply in by_number or (reply and not choices):
            return reply if reply in choices else by_number.get(reply, reply)

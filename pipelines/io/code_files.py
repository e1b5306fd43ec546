"""Read a user's code, named as `FILE.py:NAME`, with the local modules that it imports.

Nothing is executed here. A module is local if it is beside the file or in the working folder.
"""

import ast
import importlib.util
import itertools
import os
import posixpath
import re
import sys
import traceback
from collections.abc import Callable, Iterator
from contextlib import suppress
from pathlib import Path

import msgspec

from pipelines.io.errors import ConfigError, did_you_mean

REFERENCE = re.compile(r".+\.py:\w+")
MAX_BYTES = 10_000_000


class Code(msgspec.Struct, frozen=True, omit_defaults=True):
    """A copy of a user's code. Jobs run the copy, so that later edits don't reach them."""

    path: str  # The named file.
    name: str  # A class or function in it.
    files: dict[str, str]  # Source text by path.
    clip_shape: tuple[int, int] | None = None  # For a backbone: frames and px that it accepts.

    @property
    def module(self) -> str:
        """The file's module name; `methods/speed.py` is `methods.speed`, for relative imports."""
        parts = self.path.removesuffix(".py").split("/")
        return ".".join(parts) if all(map(str.isidentifier, parts)) else parts[-1].replace(".", "_")

    def locate(self, module: str, exists: Callable[[str], bool]) -> str:
        """Return a local module's file, or "". Its path is tested with `exists`."""
        for folder in self.folders(module):
            for path in (f"{folder}/__init__.py", f"{folder}.py"):
                if exists(path):
                    return path
        return ""

    def folders(self, module: str) -> list[str]:
        """Return the folders that a local package of this name could be."""
        if module.partition(".")[0] in (*sys.stdlib_module_names, "pipelines"):
            return []
        roots = posixpath.dirname(self.path), ""
        return [posixpath.join(root, *module.split(".")) for root in roots]


def is_reference(value: object) -> bool:
    return isinstance(value, str) and bool(REFERENCE.fullmatch(value))


def read_code(reference: str) -> Code:
    if not is_reference(reference):
        raise ConfigError(f"expected FILE.py:NAME, such as mynet.py:MyNet, found {reference!r}")
    file, _, name = reference.rpartition(":")
    path = Path(os.path.normpath(file.replace("\\", "/"))).expanduser()
    if not path.is_file():
        hint = did_you_mean(path.as_posix(), [one.as_posix() for one in path.parent.glob("*.py")])
        raise ConfigError(
            f"{reference}: found no such file{hint}; name it relative to the working folder, "
            f"{Path.cwd()}"
        )
    code = Code(path.as_posix(), name, {})
    waiting, seen, num_bytes = [(code.module, code.path)], set[str](), 0
    for module, file in waiting:
        num_bytes += Path(file).stat().st_size
        if num_bytes > MAX_BYTES:
            raise ConfigError(
                f"{reference}: expected at most {MAX_BYTES // 10**6} MB of local code, found more "
                f"at {file}; install large libraries with pip instead"
            )
        code.files[file], tree = _parsed(file)
        package = module if file.endswith("/__init__.py") else module.rpartition(".")[0]
        for imported in sorted({*_imports(tree, package)} - seen):
            seen.add(imported)
            if imported_file := code.locate(imported, _is_file):
                waiting.append((imported, imported_file))
    return code


def _is_file(path: str) -> bool:
    """Test for a file by its exact name, as Python does on case-insensitive file systems too."""
    file = Path(path)
    return file.is_file() and file.name in (one.name for one in file.parent.iterdir())


def _parsed(path: str) -> tuple[str, ast.Module]:
    """Return a file's text, independent of encoding and line endings, and its syntax tree."""
    try:
        text = importlib.util.decode_source(Path(path).read_bytes())
    except (SyntaxError, UnicodeError) as error:
        raise ConfigError(f"{path}: expected UTF-8 ({error}); save it in that encoding") from error
    except OSError as error:
        raise ConfigError(f"{path} cannot be read: {error.strerror}") from error
    try:
        return text, ast.parse(text, path)
    except (SyntaxError, ValueError) as error:
        report = "".join(traceback.format_exception_only(error)).rstrip()
        raise ConfigError(f"{path} is not valid Python:\n{report}") from error


def _imports(tree: ast.Module, package: str) -> Iterator[str]:
    """Yield all names that may be imported modules, with their packages and the module's own."""
    names = [package]
    for node in ast.walk(tree):
        if isinstance(node, ast.Import):
            names += [alias.name for alias in node.names]
        elif isinstance(node, ast.ImportFrom):
            with suppress(ImportError):  # Running the code reports it, with its line.
                base = importlib.util.resolve_name("." * node.level + (node.module or ""), package)
                names += [f"{base}.{alias.name}" for alias in node.names]
        elif isinstance(node, ast.Call) and ast.unparse(node.func).endswith("import_module"):
            names += [str(arg.value) for arg in node.args[:1] if isinstance(arg, ast.Constant)]
    for name in filter(None, names):
        yield from itertools.accumulate(name.split("."), "{}.{}".format)

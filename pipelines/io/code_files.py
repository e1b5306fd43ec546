"""Read a user's code, named as `FILE.py:NAME`, with the local modules that it imports.

Nothing is executed here. A module is local if it is beside the file, in the working folder, or in
the file's own package.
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
_RESERVED = {*sys.stdlib_module_names, "pipelines"}
MAX_BYTES = 10_000_000


class Code(msgspec.Struct, frozen=True, omit_defaults=True):
    """A snapshot of a user's code. Jobs run the snapshot, so later edits don't affect them."""

    path: str  # The FILE of `FILE.py:NAME`.
    name: str  # The NAME of a class or function in that file.
    files: dict[str, str]  # Source text by path.
    # For a backbone: the clips' frame count and side in px.
    clip_shape: tuple[int, int] | None = None

    @property
    def module(self) -> str:
        """The file's module name: `methods.speed` in a package, and `speed` for a script."""
        parts = self.path.removesuffix(".py").split("/")
        inits = [f"{folder}/__init__.py" for folder in _parents(self.path)]
        if self.imports_its_package or not self.files.keys().isdisjoint(inits):
            parts = parts[self._import_root.count("/") + bool(self._import_root) :]
            if all(map(str.isidentifier, parts)) and parts[0] not in _RESERVED:
                return ".".join(parts)
        return parts[-1].replace(".", "_")

    @property
    def imports_its_package(self) -> bool:
        """Whether the file has `from . import x`, or `import speed.x` in `speed/speed.py`."""
        name = re.escape(posixpath.basename(self.path).removesuffix(".py"))
        statement = rf"^\s*(from\s+\.|(from|import)\s+{name}(\.|\s+import\b))"
        return bool(re.search(statement, self.files[self.path], re.MULTILINE))

    @property
    def _import_root(self) -> str:
        """The folder from which `module` is imported; "" for the working folder."""
        return "" if _is_dotted(self.path) else self.package_root

    @property
    def package_root(self) -> str:
        """The folder that holds the file's outermost package, such as `src`."""
        folders = _parents(self.path)
        return next((path for path in folders if f"{path}/__init__.py" not in self.files), "")

    def roots(self, module: str) -> list[str]:
        """Return the folders in which a module is looked for, in order."""
        roots = [posixpath.dirname(self.path), "", self.package_root]
        # In `speed/speed.py`, `import speed` means the package and not the file itself.
        if "." in self.module and module.partition(".")[0] == self.module.partition(".")[0]:
            roots.insert(0, self._import_root)
        return [*dict.fromkeys(roots)]

    def locate(self, module: str, exists: Callable[[str], bool]) -> str:
        """Return a local module's file, or "". `exists` tells whether a path is available."""
        for folder in self.folders(module):
            for path in (f"{folder}/__init__.py", f"{folder}.py"):
                if exists(path):
                    return path
            if self.path.startswith(f"{folder}/") and self.module.startswith(f"{module}."):
                break  # The file's own package has no __init__.py.
        return ""

    def folders(self, module: str) -> list[str]:
        if module.partition(".")[0] in _RESERVED:
            return []
        return [posixpath.join(root, *module.split(".")) for root in self.roots(module)]


def _parents(path: str) -> list[str]:
    """Return the folders of a path, innermost first.

    >>> _parents("src/methods/speed.py")
    ['src/methods', 'src']
    """
    return [*filter(None, itertools.accumulate(path.split("/")[:-1], "{}/{}".format))][::-1]


def _is_dotted(path: str) -> bool:
    """Return whether a path converts to a dotted module name, unlike `../my-net.py`."""
    return all(map(str.isidentifier, path.removesuffix(".py").split("/")))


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
    code, num_bytes = Code(path.as_posix(), name, {}), 0

    def add(file: str) -> ast.Module:
        nonlocal num_bytes
        num_bytes += Path(file).stat().st_size * (file not in code.files)
        if num_bytes > MAX_BYTES:
            raise ConfigError(
                f"{reference}: expected at most {MAX_BYTES // 10**6} MB of local code, found more "
                f"at {file}; install large libraries with pip instead"
            )
        code.files[file], tree = _parsed(file)
        return tree

    add(code.path)
    for init in _package_files(code):
        add(init)
    waiting, seen, installed = [(code.module, code.path)], set[str](), _installed_package(code)
    for module, file in waiting:
        package = module if file.endswith("/__init__.py") else module.rpartition(".")[0]
        for imported in sorted({*_imports(add(file), package)} - seen):
            seen.add(imported)
            is_installed = imported.partition(".")[0] == installed
            imported_file = "" if is_installed else code.locate(imported, _is_file)
            if imported_file and not _is_unhashed_init(code, imported_file):
                waiting.append((imported, imported_file))
    return code


def imported_texts(code: Code) -> list[str]:
    """Return the texts of the main file and of the modules that it imports, directly or not.

    Unlike `code.files`, they don't depend on the path to the file, which decides whether the
    `__init__.py` of its folders runs.
    """
    waiting = [(code.module, code.path)]
    for module, file in waiting:
        package = module if file.endswith("/__init__.py") else module.rpartition(".")[0]
        for name in _imports(ast.parse(code.files[file]), package, with_package=False):
            imported_file = code.locate(name, code.files.__contains__)
            if imported_file and (name, imported_file) not in waiting:
                waiting.append((name, imported_file))
    texts = (code.files[file] for file in {file for _, file in waiting})
    return sorted(filter(str.strip, texts))


def _package_files(code: Code) -> list[str]:
    """Return the `__init__.py` files that Python runs before the main file of `code`."""
    inits = [f"{folder}/__init__.py" for folder in _parents(code.path)]
    if _is_dotted(code.path):
        return [init for init in inits if _is_file(init) and not _is_unhashed_init(code, init)]
    # A file such as `../my-net.py` is run as a script, unless it imports its own package.
    return [*itertools.takewhile(_is_file, inits)] if code.imports_its_package else []


def _is_unhashed_init(code: Code, file: str) -> bool:
    """Return whether `file` is an empty `__init__.py` in a layout such as `speed/speed.py`.

    Such a file is left out of the code snapshot, so that it does not change the hashes of jobs.
    """
    top = code.path.partition("/")[0]
    is_beside = file == f"{top}/__init__.py" and code.path == f"{top}/{top}.py"
    return is_beside and not Path(file).read_bytes().strip()


def _installed_package(code: Code) -> str:
    """Return the name of a package such as `src/methods` if pip has installed it, or ""."""
    root = code.package_root
    if root in ("", posixpath.dirname(code.path)):
        return ""
    name = code.path.removeprefix(f"{root}/").partition("/")[0]
    inherited = map(Path, os.environ.get("PYTHONPATH", "").split(os.pathsep))
    is_inherited = Path(root).resolve() in (folder.resolve() for folder in inherited)
    is_found = name.isidentifier() and importlib.util.find_spec(name)
    return name if is_found and not is_inherited else ""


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


def _imports(tree: ast.Module, package: str, with_package: bool = True) -> Iterator[str]:
    """Yield every name that a module may import, all parent packages, and optionally its own."""
    names = [package] if with_package else []
    for node in ast.walk(tree):
        if isinstance(node, ast.Import):
            names += [alias.name for alias in node.names]
        elif isinstance(node, ast.ImportFrom):
            # An invalid relative import is reported later, when the module runs.
            with suppress(ImportError):
                base = importlib.util.resolve_name("." * node.level + (node.module or ""), package)
                names += [f"{base}.{alias.name}" for alias in node.names]
        elif isinstance(node, ast.Call) and ast.unparse(node.func).endswith("import_module"):
            names += [str(arg.value) for arg in node.args[:1] if isinstance(arg, ast.Constant)]
    for name in filter(None, names):
        yield from itertools.accumulate(name.split("."), "{}.{}".format)

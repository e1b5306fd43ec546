"""Run a copy of a user's code. Only a job's settings or an explicit argument can allow that.

A stored model records the name of its backbone, but that name never leads to a file.
"""

import importlib.abc
import importlib.util
import inspect
import linecache
import sys
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, contextmanager, nullcontext
from importlib.machinery import ModuleSpec
from types import ModuleType
from typing import Any

from msgspec.structs import replace

from pipelines.io.code_files import Code, is_reference, read_code
from pipelines.io.errors import ConfigError, did_you_mean, not_among

# The code that this process may run, by the name that settings and models have for it.
allowed: dict[str, Code] = {}


@contextmanager
def allowing(codes: Mapping[str, Code]) -> Iterator[None]:
    before = dict(allowed)
    allowed.update(codes)
    try:
        yield
    finally:
        allowed.clear()
        allowed.update(before)


def allowing_backbone(
    reference: str | None, clip_shapes: Mapping[str, tuple[int, int] | None]
) -> AbstractContextManager[None]:
    """Let the code that an argument names build a stored model's backbones, given by name."""
    if reference is None:
        return nullcontext()
    names = [*filter(is_reference, clip_shapes)]
    if len(names) != 1:
        raise ConfigError(
            f"backbone {reference}: expected a model with one backbone of your own, found "
            f"{', '.join(clip_shapes) or 'none'}; leave this argument out"
        )
    return allowing({names[0]: replace(read_code(reference), clip_shape=clip_shapes[names[0]])})


class CopyImporter(importlib.abc.MetaPathFinder, importlib.abc.Loader):
    """Importer of the modules in a copy. Tracebacks and pdb show them under their own paths."""

    def __init__(self, code: Code) -> None:
        self._code = code

    def find_spec(
        self, fullname: str, path: Sequence[str] | None, target: ModuleType | None = None
    ) -> ModuleSpec | None:
        code = self._code
        if file := code.locate(fullname, code.files.__contains__):
            return ModuleSpec(fullname, self, origin=file, is_package=file.endswith("/__init__.py"))
        folders = tuple(f"{folder}/" for folder in code.folders(fullname))
        if any(file.startswith(folders) for file in code.files):
            return ModuleSpec(fullname, self, is_package=True)  # It has no __init__.py.
        return None

    def exec_module(self, module: ModuleType) -> None:
        if file := module.__spec__ and module.__spec__.origin:
            text, module.__file__ = self._code.files[file], file
            linecache.cache[file] = len(text), None, text.splitlines(keepends=True), file
            exec(compile(text, file, "exec", dont_inherit=True), vars(module))


def load(reference: str) -> Callable[..., Any]:
    """Run the allowed code of this name, and return its class or function."""
    if reference not in allowed:
        raise ConfigError(
            f"this model's backbone is the code {reference!r}, and a model can't name code to run. "
            "If you have that code and trust it, name it yourself: --backbone FILE.py:NAME, or "
            "`backbone` of `load_model`"
        )
    code = allowed[reference]
    # An objective and a backbone in two folders may each have their own `layers.py`.
    for name, module in [*sys.modules.items()]:
        if isinstance(inspect.getattr_static(module, "__loader__", None), CopyImporter):
            del sys.modules[name]
    sys.meta_path.insert(0, importer := CopyImporter(code))
    module = importlib.util.module_from_spec(ModuleSpec(code.module, importer, origin=code.path))
    # Dataclasses look their module up. A file such as `code.py` must not replace Python's.
    if code.folders(code.module):
        sys.modules.setdefault(code.module, module)
    importer.exec_module(module)
    if not callable(builder := getattr(module, code.name, None)):
        defined = [
            name
            for name, value in vars(module).items()
            if callable(value) and getattr(value, "__module__", "") == module.__name__
        ]
        raise ConfigError(f"{code.path}, class or function: {not_among(code.name, defined)}")
    return builder


def call(builder: Callable[..., Any], *args: object, **options: object) -> Any:  # noqa: ANN401
    """Call a user's class or function; raise a ConfigError if it takes other arguments."""
    signature = inspect.signature(builder)
    try:
        signature.bind(*args, **options)
    except TypeError as error:
        names = [*signature.parameters][len(args) :]
        hints = "".join(did_you_mean(name, names) for name in options if name not in names)
        raise error_at(builder, f"expected the arguments {signature}: {error}{hints}") from None
    return builder(*args, **options)


def error_at(function: Callable[..., Any], message: str) -> ConfigError:
    """Return an error that names the line of a function, or a class's `__init__`, like Python."""
    function = function.__init__ if inspect.isclass(function) else function
    if compiled := getattr(inspect.unwrap(function), "__code__", None):
        file, line = compiled.co_filename, compiled.co_firstlineno
        message = f'File "{file}", line {line}, in {compiled.co_qualname}: {message}'
    return ConfigError(message)

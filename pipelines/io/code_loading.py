"""Run a snapshot of a user's code, if a job's settings or an explicit argument names it.

The backbone name in a stored model is never used as a path, so loading a model runs no code.
"""

import importlib.abc
import importlib.util
import inspect
import linecache
import sys
from annotationlib import Format
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, contextmanager, nullcontext
from importlib.machinery import ModuleSpec, SourceFileLoader
from pathlib import Path
from types import CodeType, ModuleType
from typing import Any

from msgspec.structs import replace

from pipelines.io.code_files import Code, is_reference, read_code
from pipelines.io.errors import ConfigError, did_you_mean, not_among

# The user code that this process may run, by its `FILE.py:NAME` in settings and models.
allowed: dict[str, Code] = {}
# User modules that have run, by absolute path, and the names of their namespace packages.
_modules: dict[str, ModuleType] = {}
_namespaces: set[str] = set()
_ENTRY_PREFIX = "own_"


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
    """Return a context in which the code `reference` builds a stored model's custom backbone."""
    if reference is None:
        return nullcontext()
    names = [*filter(is_reference, clip_shapes)]
    if len(names) != 1:
        raise ConfigError(
            f"backbone {reference}: expected a model with one backbone of your own, found "
            f"{', '.join(clip_shapes) or 'none'}; leave this argument out"
        )
    return allowing({names[0]: replace(read_code(reference), clip_shape=clip_shapes[names[0]])})


class CopyLoader(SourceFileLoader):
    """A module loader that runs the snapshot of a file. Tracebacks and pdb show that text too."""

    def __init__(self, name: str, path: Path, file: str, text: str) -> None:
        super().__init__(name, str(path))
        self.file, self.text = file, text

    def get_source(self, fullname: str) -> str:
        return self.text

    def get_code(self, fullname: str) -> CodeType:
        lines = self.text.splitlines(keepends=True)
        linecache.cache[self.file] = len(self.text), None, lines, self.file
        return compile(self.text, self.file, "exec", dont_inherit=True)

    def exec_module(self, module: ModuleType) -> None:
        """Run a file only once, even if it is imported as both `losses` and `methods.losses`."""
        if self.path in _modules:
            sys.modules[self.name] = _modules[self.path]
            return
        _modules[self.path] = module
        try:
            super().exec_module(module)
        except BaseException:
            del _modules[self.path]
            raise


class CopyFinder(importlib.abc.MetaPathFinder):
    """An import hook that prefers the snapshot of a user's code to the files on disk."""

    def __init__(self, code: Code) -> None:
        self.code, self._folder = code, Path.cwd()

    def find_spec(
        self, fullname: str, path: Sequence[str] | None = None, target: ModuleType | None = None
    ) -> ModuleSpec | None:
        code = self.code
        is_entry = fullname == _ENTRY_PREFIX + code.module
        if file := code.path if is_entry else code.locate(fullname, code.files.__contains__):
            loader = CopyLoader(fullname, self._folder / file, file, code.files[file])
            return importlib.util.spec_from_file_location(fullname, loader.path, loader=loader)
        for folder in code.folders(fullname):
            if any(file.startswith(f"{folder}/") for file in code.files):
                spec = ModuleSpec(fullname, None, is_package=True)  # It has no __init__.py.
                spec.submodule_search_locations = [str(self._folder / folder)]
                _namespaces.add(fullname)
                return spec
        return None


def _import(code: Code) -> ModuleType:
    """Import the main file of a code snapshot, and its parent packages first."""
    finder = CopyFinder(code)
    texts = {str(Path(file).absolute()): text for file, text in code.files.items()}
    loaders = (_loader_of(module) for module in _modules.values())
    if any(texts.get(loader.path, loader.text) != loader.text for loader in loaders if loader):
        _modules.clear()  # A file has changed since it was run, as after an edit in a notebook.
    # Unload user modules, since an objective and a backbone may each have their own `layers.py`.
    # The unloaded modules stay cached in `_modules`, and so are not run again.
    for name, module in [*sys.modules.items()]:
        if _loader_of(module) or name in _namespaces:
            del sys.modules[name]
    finders = [other for other in sys.meta_path if getattr(other, "code", None) != code]
    sys.meta_path[:] = [finder, *finders]
    # Dynamically imported modules are not in the snapshot, so Python must find them on disk. Their
    # folders go last in `sys.path`, so that installed libraries take precedence.
    folders = (str(Path(root).absolute()) for root in code.roots(""))
    sys.path += [folder for folder in folders if folder not in sys.path]
    # A user's file such as `code.py` must not replace the standard module of that name.
    taken = sys.modules.get(code.module)
    is_same_file = getattr(taken, "__file__", None) == str(Path(code.path).absolute())
    is_free = code.folders(code.module) and (taken is None or is_same_file)
    return importlib.import_module(code.module if is_free else _ENTRY_PREFIX + code.module)


def _loader_of(module: object) -> CopyLoader | None:
    loader = inspect.getattr_static(module, "__loader__", None)
    return loader if isinstance(loader, CopyLoader) else None


def load(reference: str) -> Callable[..., Any]:
    """Import the user code `allowed[reference]`, and return the class or function that it names."""
    if reference not in allowed:
        raise ConfigError(
            f"this model's backbone is the code {reference!r}, and a model can't name code to run. "
            "If you have that code and trust it, name it yourself: --backbone FILE.py:NAME, or "
            "`backbone` of `load_model`"
        )
    code = allowed[reference]
    module = _import(code)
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
    signature = inspect.signature(builder, annotation_format=Format.FORWARDREF)
    try:
        signature.bind(*args, **options)
    except TypeError as error:
        names = [*signature.parameters][len(args) :]
        hints = "".join(did_you_mean(name, names) for name in options if name not in names)
        raise error_at(builder, f"expected the arguments {signature}: {error}{hints}") from None
    return builder(*args, **options)


def error_at(function: Callable[..., Any], message: str) -> ConfigError:
    """Return a ConfigError that cites the file and line of a user's function or class."""
    function = function.__init__ if inspect.isclass(function) else function
    if compiled := getattr(inspect.unwrap(function), "__code__", None):
        file, line = compiled.co_filename, compiled.co_firstlineno
        message = f'File "{file}", line {line}, in {compiled.co_qualname}: {message}'
    return ConfigError(message)

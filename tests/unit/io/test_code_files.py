import sys
import traceback
from pathlib import Path

import numpy as np
import pytest

from pipelines.io import code_files, code_loading
from pipelines.io.code_files import read_code
from pipelines.io.errors import ConfigError
from tests.own_code import folder, write  # noqa: F401 - a fixture

STATEMENTS = (
    "import {package}.{name}",
    "from {package} import {name}",
    "from {package}.{name} import *",
    "def later():\n    import {package}.{name} as other\nlater()",
    "import importlib\nimportlib.import_module('{package}.{name}')",
)


def loaded(reference, code=None):
    with code_loading.allowing({reference: code or read_code(reference)}):
        return code_loading.load(reference)


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(20))
def test_the_copy_runs_each_file_once_and_in_pythons_order(seed, monkeypatch, capsys):
    rng, top = np.random.default_rng(seed), f"study{seed}"
    modules = [(str(rng.choice([top, f"{top}.inner"])), f"m{number}") for number in range(7)]
    for number, (package, name) in enumerate(modules):
        lines = [f"print('{package}.{name}')", "def build(): ..."]
        for other, other_name in (one for one in modules[number + 1 :] if rng.random() < 0.35):
            forms = [*STATEMENTS, *["from . import {name}"] * 3 * (other == package)]
            lines.append(str(rng.choice(forms)).format(package=other, name=other_name))
        write(f"{package.replace('.', '/')}/{name}.py", "\n".join(lines))
    if seed % 2:
        exported = f"\nfrom {'.'.join(modules[0])} import build" * (seed % 4 == 1)
        write(f"{top}/__init__.py", f"print('{top}.__init__'){exported}")
    entry = ".".join(modules[0])
    with monkeypatch.context() as patch:
        patch.syspath_prepend(Path.cwd())
        __import__(entry)
    imported = capsys.readouterr().out.split()
    for name in [name for name in sys.modules if name.startswith(top)]:
        del sys.modules[name]

    code = read_code(reference := f"{entry.replace('.', '/')}.py:build")
    loaded(reference, code)
    loaded(reference, code)

    assert {*code.files} == {f"{name.replace('.', '/')}.py" for name in imported}
    assert capsys.readouterr().out.split() == imported


def test_the_copy_runs_and_shows_its_own_lines_after_an_edit():
    write("my methods/net-2.py", "from parts import build")
    write("my methods/parts.py", "def build():\n    return 1 / 0")
    code = read_code("./my methods/net-2.py:build")
    write("my methods/parts.py", "def build():\n    return 1")

    with pytest.raises(ZeroDivisionError) as error:
        loaded("any", code)()

    frame = traceback.extract_tb(error.tb)[-1]
    assert (frame.filename, frame.line) == ("my methods/parts.py", "return 1 / 0")


def test_modules_of_one_name_in_two_folders_stay_apart():
    for name in "ab":
        write(f"{name}/code.py", "import layers\ndef build(): return layers.NAME")
        write(f"{name}/layers.py", f"NAME = {name!r}")

    builders = [loaded(f"{name}/code.py:build") for name in "ab"]

    assert [build() for build in builders] == ["a", "b"]


@pytest.mark.slow
@pytest.mark.parametrize("package", ["methods", "speed", "src/methods"])
@pytest.mark.parametrize("init", ["", "from .speed import Speed"])
@pytest.mark.parametrize("parent", [".", "{}."])
def test_a_file_in_a_package_imports_its_neighbour(package, init, parent):
    write(f"{package}/__init__.py", init)
    write(f"{package}/losses.py", "def loss(): return 7")
    name = parent.format(Path(package).name)
    write(f"{package}/speed.py", f"from {name}losses import loss\ndef Speed(): return loss()")

    assert loaded(f"{package}/speed.py:Speed")() == 7


def test_a_backbone_and_an_objective_share_their_files_classes():
    write("net.py", "class Net: ...")
    write("method.py", "from net import Net\ndef expected(): return Net")

    assert loaded("net.py:Net") is loaded("method.py:expected")()


def test_line_endings_and_a_byte_order_mark_change_nothing():
    write("net.py", "# Größe\nx = 1\n")
    plain = read_code("net.py:x")
    Path("net.py").write_bytes("# Größe\r\nx = 1\r\n".encode("utf-8-sig"))

    assert read_code("net.py:x") == plain


@pytest.mark.parametrize(
    ("reference", "content", "cause"),
    [
        ("speeds.py:Speed", b"", r"speed\.py"),
        ("speed.py:Sped", b"class Speed: ...", "Speed"),
        ("speed.py:Speed", b"x = 1\ndef f(:", 'speed.py", line 2'),
        ("speed.py:Speed", "x = 1".encode("utf-16"), "UTF-8"),
        ("speed.py:Speed", b"#" * 2000, "MB"),
    ],
)
def test_wrong_code_is_refused_with_its_cause(reference, content, cause, monkeypatch):
    monkeypatch.setattr(code_files, "MAX_BYTES", 1000)
    Path("speed.py").write_bytes(content)

    with pytest.raises(ConfigError, match=cause):
        loaded(reference)

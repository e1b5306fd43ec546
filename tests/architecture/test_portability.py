"""Code that would work only on some systems."""

import ast
from pathlib import Path

import pytest

PACKAGE = Path(__file__).resolve().parents[2] / "pipelines"


def lacks_encoding(call):
    """Ruff's rule misses paths whose type it can't infer, and subprocesses."""
    method, keywords = getattr(call.func, "attr", ""), {word.arg: word for word in call.keywords}
    if "encoding" in keywords:
        return False
    if method == "open" and ast.unparse(call.func) != "archive.open":
        mode = getattr(call.args[0], "value", None) if call.args else None
        return "newline" in keywords or mode in ("r", "w", "a", "r+", "w+", "a+", "x")
    if method in ("read_text", "write_text"):
        return len(call.args) == (method == "write_text")
    return ast.unparse(call.func).startswith("subprocess.") and "text" in keywords


@pytest.mark.parametrize(
    "source", ["(a / b).read_text()", "a.write_text(b)", "a.open('w')", "subprocess.run(text=True)"]
)
def test_a_missing_encoding_is_recognised(source):
    assert lacks_encoding(ast.parse(source).body[0].value)


def test_text_has_an_explicit_encoding():
    offenders = [
        f"{path.name}:{node.lineno}"
        for path in PACKAGE.rglob("*.py")
        for node in ast.walk(ast.parse(path.read_bytes()))
        if isinstance(node, ast.Call) and lacks_encoding(node)
    ]
    assert offenders == []

"""Write the reference in docs/api.md from the docstrings of the public names.

python -m docs.scripts.write_api [--check]
"""

import inspect
import re
import sys
import textwrap
from annotationlib import Format
from collections.abc import Iterator
from pathlib import Path

import pipelines

PAGE = Path(__file__).resolve().parents[1] / "api.md"
MARKER = "<!-- python -m docs.scripts.write_api writes the rest of this page. -->\n"
NAMES = (
    *("train", "load_model", "evaluate", "find_events", "time_budget", "agreement"),
    *("inspect_videos", "paired_gains", "load_backbone", "Encoder"),
    *("Encoder.embed", "Encoder.embed_text", "Encoder.timeline", "Encoder.results", "Embedding"),
    *("Model", "Model.classes", "Model.predict", "Model.network", "Model.transform"),
    *("Prediction", "Evaluation", "ProbeEvaluation"),
    *("load_artifact", "Artifact", "Artifact.read", "Artifact.frame_ranges"),
    *("PipelineError", "UnreadableVideoError"),
)
# Sections of Google-style docstrings that become tables, and the titles of their first columns.
TABLES = {"Args": "argument", "Attributes": "attribute", "Raises": "raises"}


def entry(name: str) -> Iterator[str]:
    """Yield the paragraphs about a function, class, method or property."""
    owner, _, member = name.partition(".")
    value = getattr(pipelines, owner)
    value = getattr(value, member) if member else value
    yield f"### {name}"
    if inspect.isfunction(value):
        signature = inspect.signature(value, annotation_format=Format.FORWARDREF)
        parameters = [
            parameter.replace(annotation=parameter.empty)
            for parameter in signature.parameters.values()
            if parameter.name != "self"
        ]
        yield f"`{name}{inspect.Signature(parameters)}`"
    summary, *sections = re.split(r"^(\w+):\n", inspect.getdoc(value) or "", flags=re.MULTILINE)
    yield summary.strip()
    for title, indented in zip(sections[::2], sections[1::2], strict=True):
        text = textwrap.dedent(indented).strip()
        if title in TABLES:
            items = (" ".join(item.split()).split(": ", 1) for item in re.split(r"\n(?=\S)", text))
            rows = "".join(f"\n| `{key}` | {meaning} |" for key, meaning in items)
            yield f"| {TABLES[title]} | description |\n|---|---|{rows}"
        elif title != "Examples":  # api.md has its own examples, which are tested.
            yield f"**{title}:** {text}"


if __name__ == "__main__":
    if missing := {*pipelines.__all__} - {*NAMES, "__version__"}:
        sys.exit(f"add {', '.join(missing)} to NAMES in {__file__}")
    old = PAGE.read_text("utf-8")
    reference = "\n\n".join(paragraph for name in NAMES for paragraph in entry(name))
    new = f"{old.partition(MARKER)[0]}{MARKER}\n{reference}\n"
    if "--check" not in sys.argv:
        PAGE.write_text(new, "utf-8", newline="\n")
    elif new != old:
        sys.exit(f"{PAGE} is out of date; run python -m docs.scripts.write_api")

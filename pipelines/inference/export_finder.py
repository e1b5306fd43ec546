"""Command: write the folder of a model that finds events in recordings."""

from collections import Counter
from collections.abc import Iterator, Sequence
from pathlib import Path
from statistics import median

import msgspec
import safetensors.numpy

from pipelines.annotations.timed_events import NOTHING
from pipelines.events.finder import EventFinder
from pipelines.events.learn_events import Tested, read_tested, tallies_of
from pipelines.events.measures import agreement
from pipelines.events.views import PLACES
from pipelines.inference.event_member import EventsConfig
from pipelines.inference.model import ModelConfig
from pipelines.inference.model_folder import write_model
from pipelines.io.command import Arguments, Output, run


class ExportFinder(Arguments):
    finder: Path
    tested: Path
    model: Output


def main(args: ExportFinder) -> None:
    with safetensors.safe_open(args.finder, "numpy") as weights:
        about = weights.metadata()
    classes = msgspec.json.decode(about["classes"], type=tuple[str, ...])
    settings = {name: about[name] for name in ("cutting", "encoder", "num_heads") if name in about}
    member = msgspec.convert(settings, EventsConfig, strict=False)
    tested = read_tested(args.tested)
    arrays = safetensors.numpy.load(args.finder.read_bytes())
    lengths = [event.end - event.start for one in tested for event in one.true]
    config = ModelConfig((*classes, NOTHING), max(1.0, median(lengths)), (member,))
    facts = _facts(EventFinder.restore(arrays, classes), member, about.get("licence", ""))
    card = _card(args.model.name, tested, "".join(f"- {fact}\n" for fact in facts))
    write_model(args.model, config, {f"0.{name}": array for name, array in arrays.items()}, card)


def _facts(finder: EventFinder, member: EventsConfig, licence: str) -> Iterator[str]:
    """What somebody must know who uses the model on other recordings."""
    shares = (f"{one.view.name} {100 * one.finding:.0f} %" for one in finder.scorers)
    yield f"**Finds events by** {', '.join(shares)}."
    has_places = any(one.view is PLACES and one.finding for one in finder.scorers)
    if has_places and member.cutting == "whole":
        yield "**Expects** cameras that stand as in its training: places in the picture count."
    if member.cutting != "whole":
        yield "**Needs** a file of tracks beside each recording, as in its training."
    if member.encoder:
        terms = f"licence {licence}" if licence else "look up its licence before you pass this on"
        yield f"**Contains** the weights of {member.encoder} ({terms})."


def _card(name: str, tested: Sequence[Tested], facts: str) -> str:
    counts = Counter(event.label for one in tested for event in one.true)
    taught = ", ".join(f"{label} {count}" for label, count in sorted(counts.items()))
    minutes = sum(one.seconds for one in tested) / 60
    *_, (recall, low, high), right, named = agreement(tallies_of(tested))
    wrong = ""
    if any(one.marked for one in tested):
        wrong = f"""\
Of those that it reports, {right.value:.0f} % are right;
  {named.value:.1f} % of the time in which nothing happens is given a class."""
    return f"""\
# {name}

Says what happens when in recordings: {", ".join(sorted(counts))}.

- **Tested** on marked recordings that it had not learned from: {recall:.0f} % of the events are
  found (95 % interval: {low:.0f} to {high:.0f} %). {wrong}
- **Taught by:** {minutes:.1f} minutes in {len(tested)} recordings: {taught}
{facts}
## Use it

```sh
motion find {name} recordings/ -o events.csv    # or events.boris, events.eaf
motion predict {name} clips/ -o predictions.csv # a class for each clip, or {NOTHING}
```
"""


if __name__ == "__main__":
    run(main, ExportFinder)

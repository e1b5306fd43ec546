"""The colours of behaviours, which are the same in the editor, reports, figures and videos."""

from collections.abc import Iterable
from itertools import cycle

# Okabe and Ito's palette, then four of Paul Tol's "muted" one. Colour-blind readers can tell the
# colours of each palette apart.
PALETTE = (
    *("#0072b2", "#e69f00", "#009e73", "#cc79a7", "#56b4e9", "#d55e00", "#f0e442", "#000000"),
    *("#882255", "#999933", "#332288", "#999999"),
)


def assign_colours(classes: Iterable[str], model_classes: Iterable[str] = ()) -> dict[str, str]:
    """Give each class a colour, in alphabetical order. The colours repeat, so show names too.

    A model's classes come first, so that they keep their colours when a reviewer adds a class.

    >>> assign_colours(["walking", "grooming", "walking"])
    {'grooming': '#0072b2', 'walking': '#e69f00'}
    >>> assign_colours(["digging", "grooming"], model_classes=["grooming"])
    {'digging': '#e69f00', 'grooming': '#0072b2'}
    """
    names = sorted({*classes})
    order = dict.fromkeys([*sorted(model_classes), *names])
    colours = dict(zip(order, cycle(PALETTE)))
    return {name: colours[name] for name in names}

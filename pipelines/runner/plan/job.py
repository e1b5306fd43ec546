"""Jobs as the plan sees them, independent of whether Snakemake will run them."""

from collections.abc import Callable, Mapping
from functools import cached_property
from typing import Any

from pipelines.runner.plan.stage import Stage

# Snakemake has no types for its wildcards, rules and workflow.
Snakemake = Any
Wildcards = Mapping[str, Any]
# A function of the plan and of wildcard values, which are matched to its parameters by name.
PlanFunction = Callable[..., Any]


class Job:
    """A rule with values for its wildcards."""

    def __init__(
        self,
        rule: Snakemake,
        name: str,
        wildcards: Wildcards,
        stage_of: Callable[[PlanFunction, Wildcards], Stage],
    ) -> None:
        self.rule, self.name, self.wildcards = rule, name, dict(wildcards.items())
        self._stage_of = stage_of
        # `Rules.settings_of` attaches the stage function to the rule's `settings`.
        settings = rule.params.get("settings") or rule.input.get("settings")
        self.function = getattr(getattr(settings, "callable", settings), "function", None)

    @cached_property
    def input(self) -> Snakemake:
        return self.rule.expand_input(self.wildcards)[0]

    @cached_property
    def resources(self) -> Snakemake:
        return self.rule.expand_resources(self.wildcards, self.input, 1, {"tmpdir"})

    @cached_property
    def priority(self) -> Snakemake:
        return self.rule.expand_priority(self.wildcards, self.input, 1)

    @cached_property
    def outputs(self) -> Snakemake:
        return self.rule.expand_output(self.wildcards)[0]

    @property
    def stage(self) -> Stage:
        return self._stage_of(self.function, self.wildcards) if self.function else Stage({})

"""Time budgets and agreement of observations, whether a person or a model made them."""

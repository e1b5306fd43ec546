"""The four papers: training, evaluation, tables and figures."""

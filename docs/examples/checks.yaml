# The target of the cheap checks in tables/ (docs/full_size.md): the papers' settings, without Kinetics.
targets:
  check: {preset: paper, dataset: ucf101, source: [ucf101]}

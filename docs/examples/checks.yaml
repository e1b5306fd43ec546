# The target of the cheap checks in tables/ (docs/motionfit.md#from-a-new-gpu-machine-to-table-5): the papers' settings, without Kinetics.
targets:
  check: {preset: paper, dataset: ucf101, source: [ucf101]}

# Legacy (0.9): replaces the setup of this name under `legacy_recipes`.
evaluation.finetuning:
  from:
    clips_per_video: 3
    batch_size: 8
    optimizer: {name: sgd, learning_rate: 0.001, momentum: 0.9, weight_decay: 0.0005}
    schedule: {unit: epochs, length: 120, decay: step, drops: [40, 60, 80], drop_factor: 0.1, warmup: 0, validate_every: 1}
  to:
    clips_per_video: 1
    batch_size: 64
    checkpoint: last
    optimizer: {name: sgd, learning_rate: 0.5, momentum: 0.9, weight_decay: 0.0}
    schedule: {unit: epochs, length: 60, decay: cosine, drops: [], drop_factor: 0.1, warmup: 8, validate_every: 1}

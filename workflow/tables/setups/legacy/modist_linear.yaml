# Legacy (0.9): replaces the setup of this name under `legacy_recipes`.
evaluation.finetuning.clips_per_video: 1
evaluation.finetuning.batch_size: 64
evaluation.finetuning.checkpoint: last
evaluation.finetuning.optimizer: {name: sgd, learning_rate: 0.5, momentum: 0.9, weight_decay: 0.0}
evaluation.finetuning.schedule: {unit: epochs, length: 60, decay: cosine, drops: [], drop_factor: 0.1, warmup: 8, validate_every: 1}

keys_by_preset: {modist_ssv2: [], demo: []}

# Legacy (0.9): replaces the setup of this name under `legacy_recipes`.
evaluation.finetuning.clips_per_video: 1
evaluation.finetuning.batch_size: 64
evaluation.finetuning.dropout: 0.8
evaluation.finetuning.checkpoint: last
evaluation.finetuning.colour: {brightness: 0.4, contrast: 0.4, saturation: 0.4, hue: 0.1, probability: 1.0, grey_probability: 0.2, grey_first: true}
evaluation.finetuning.optimizer: {name: sgd, learning_rate: 0.01, momentum: 0.9, weight_decay: 0.0}
evaluation.finetuning.schedule: {unit: epochs, length: 200, decay: cosine, drops: [], drop_factor: 0.1, warmup: 0, validate_every: 1}

keys_by_preset: {modist_ssv2: [], demo: []}

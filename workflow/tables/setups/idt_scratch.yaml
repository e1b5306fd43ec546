# The baseline without pretraining, quoted from Hara et al.: their code trains for up to 200 epochs.
evaluation.finetuning.schedule: {unit: epochs, length: 200, decay: plateau, drops: [], drop_factor: 0.1, warmup: 0, validate_every: 1}

keys_by_preset: {modist_ssv2: [], demo: []}

# Table 4: Something-Something v2, batches of 16, 22 epochs. The steps are for 168,913 training
# videos: an epoch has 10,557.
base: modist
protocol: modist_ssv2_full
evaluation:
  clips: {sampling: segments} # 16 frames spread over the whole video, as SlowFast's loader of this dataset
  methods: {random: {zero_init_residual: true}} # [S]
  finetuning:
    clips_per_video: 1
    batch_size: 16
    optimizer: {name: sgd, learning_rate: 0.03, momentum: 0.9, weight_decay: 1.0e-6} # decay [S]
    schedule: # drops after 14 and 18 epochs, warm-up for 0.19 epochs from 0.0001
      {unit: steps, length: 232254, decay: step, drops: [147798, 190026], drop_factor: 0.1, warmup: 2006, warmup_start: 0.00333, validate_every: 10557}
    dropout: 0.5 # [S]
    checkpoint: last

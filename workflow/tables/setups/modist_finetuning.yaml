# [S] MoDist's fine-tuning as in amazon-science/self-supervised-maclr at 8a92ef0, configs/UCF101/SLOW_32x8_R50.yaml.
# One of its epochs is 20 passes over the videos.
evaluation.finetuning:
  from:
    clips_per_video: 3
    batch_size: 8
    optimizer: {name: sgd, learning_rate: 0.001, momentum: 0.9, weight_decay: 0.0005}
    schedule: {unit: epochs, length: 120, decay: step, drops: [40, 60, 80], drop_factor: 0.1, warmup: 0, validate_every: 1}
  to:
    clips_per_video: 1
    batch_size: 64
    dropout: 0.5
    zero_init_residual: true
    precise_bn_batches: 200
    checkpoint: last
    colour: {brightness: 0.4, contrast: 0.4, saturation: 0.4, hue: 0.0, probability: 0.6, grey_probability: 0.5, grey_first: false}
    optimizer: {name: sgd, learning_rate: 0.01, momentum: 0.9, nesterov: true, weight_decay: 0.0001, decay_norm_and_bias: false}
    schedule: {unit: epochs, length: 200, decay: cosine, drops: [], drop_factor: 0.1, warmup: 34, warmup_start: 0.1, validate_every: 1}

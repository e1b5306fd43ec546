# Legacy (0.9): replaces the setup of this name under `legacy_recipes`.
backbones.appearance: r2d3d-18
validation.fraction: 0.0
evaluation.clips.horizontal_flip: true
evaluation.clips.stride: 4
evaluation.clips.sampling: at_30_fps
evaluation.clips.frame_size: 240
evaluation.clips.crop_scales: [1.0, 0.9375, 0.875, 0.8125, 0.75]
evaluation.finetuning.clips_per_video: 1
evaluation.finetuning.batch_size: 128
evaluation.finetuning.grad_accum_steps: 8
evaluation.finetuning.dropout: 0.5
evaluation.finetuning.checkpoint: last
evaluation.finetuning.optimizer: {name: adam, learning_rate: 0.002, momentum: 0.9, weight_decay: 0.001, decay_norm_and_bias: false}
evaluation.finetuning.schedule: {unit: epochs, length: 300, decay: cosine, drops: [], drop_factor: 0.1, warmup: 10, warmup_start: 0.1, validate_every: 1}

keys_by_preset:
  modist: [evaluation.clips.horizontal_flip, evaluation.finetuning]
  modist_ssv2: [evaluation.clips.horizontal_flip]
  demo: [evaluation.clips.horizontal_flip]
  gpu: [evaluation.clips.horizontal_flip, backbones]

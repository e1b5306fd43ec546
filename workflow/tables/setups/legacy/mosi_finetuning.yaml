# Legacy (0.9): replaces the setup of this name under `legacy_recipes`.
backbones.appearance: {from: r2plus1d-18, to: r2d3d-18}
validation.fraction: {from: 0.1, to: 0.0}
evaluation.clips.horizontal_flip: {from: false, to: true}
evaluation.clips:
  from: {num_frames: 16, stride: 1}
  to: {stride: 4, sampling: at_30_fps, frame_size: 240, crop_scales: [1.0, 0.9375, 0.875, 0.8125, 0.75]}
evaluation.finetuning: {from: {clips_per_video: 3, batch_size: 8, grad_accum_steps: 1}, to: {clips_per_video: 1, batch_size: 128, grad_accum_steps: 8, dropout: 0.5, checkpoint: last}}
evaluation.finetuning.optimizer:
  from: {name: sgd, learning_rate: 0.001, momentum: 0.9, weight_decay: 0.0005}
  to: {name: adam, learning_rate: 0.002, momentum: 0.9, weight_decay: 0.001, decay_norm_and_bias: false}
evaluation.finetuning.schedule:
  from: {unit: epochs, length: 120, decay: step, drops: [40, 60, 80], drop_factor: 0.1, warmup: 0, validate_every: 1}
  to: {unit: epochs, length: 300, decay: cosine, drops: [], drop_factor: 0.1, warmup: 10, warmup_start: 0.1, validate_every: 1}

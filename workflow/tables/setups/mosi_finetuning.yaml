# MoSI's network and fine-tuning (section 4 and supplement), on all labels. Dropout and the stride of 4 frames at 30 fps
# follow the code. A step accumulates 8 batches of 128, like the paper's on 8 GPUs. Normalisation and crops are
# those of its first release, alibaba-mmai-research/TAdaConv at fa78f82, datasets/base/ucf101.py [S].
backbones.appearance: {from: r2plus1d-18, to: r2d3d-18}
validation.fraction: {from: 0.1, to: 0.0}
evaluation.clips.horizontal_flip: {from: false, to: true}
clips.rgb_mean: {from: [0.0, 0.0, 0.0], to: [0.45, 0.45, 0.45]}
clips.rgb_std: {from: [1.0, 1.0, 1.0], to: [0.225, 0.225, 0.225]}
evaluation:
  from: {clips: {num_frames: 16, stride: 1}}
  to:
    clips.stride: 4
    clips.sampling: at_30_fps
    clips.frame_size: 240
    clips.resized_crop: {area: [0.3243, 0.5765], ratio: [0.8571, 1.1667]} # squares of 168 to 224 px in 256 x 340
    test.scale: 0.875
evaluation.finetuning: {from: {clips_per_video: 3, batch_size: 8, grad_accum_steps: 1}, to: {clips_per_video: 1, batch_size: 128, grad_accum_steps: 8, dropout: 0.5, checkpoint: last}}
evaluation.finetuning.optimizer:
  from: {name: sgd, learning_rate: 0.001, momentum: 0.9, weight_decay: 0.0005}
  to: {name: adam, learning_rate: 0.002, momentum: 0.9, weight_decay: 0.001, decay_norm_and_bias: false}
evaluation.finetuning.schedule:
  from: {unit: epochs, length: 120, decay: step, drops: [40, 60, 80], drop_factor: 0.1, warmup: 0, validate_every: 1}
  to: {unit: epochs, length: 300, decay: cosine, drops: [], drop_factor: 0.1, warmup: 10, warmup_start: 0.1, validate_every: 1}

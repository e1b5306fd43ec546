# `motion pretrain --preset gpu`: R(2+1)D-18 on 16 frames of 112 px, for hours on one GPU. Schedules count epochs, and
# so grow with the folder. Nothing here is tuned: lengths and rates are common values for such networks with AdamW.
base: cpu_pretraining
frames: {size: [128, 171], target_fps: 12.5, max_frames: null}
clips: {num_frames: 16, crop_px: 112}
backbones: {motion: r2plus1d-18, appearance: r2plus1d-18}
training:
  common: {precision: auto, optimizer: {learning_rate: 0.001}}
  self_training: {schedule: &long {unit: epochs, length: 1000, warmup: 50, validate_every: 50}}
pretraining:
  mosi:
    batch_size: 8
    schedule: {unit: epochs, length: 200, warmup: 20, validate_every: 10}
    options: {motion: {source_px: 152, reference_frames: 16}}
  modist:
    clips: {num_frames: 16}
    schedule: *long
    options: {queue_size: 1024, motion: {backbone: r2plus1d-18, clips: {num_frames: 16, crop_px: 112}}}
  video_ir_warmup: {schedule: {unit: epochs, length: 100, warmup: 10, validate_every: 10}}
  video_la_idt_fixed: {schedule: *long}
  video_la_idt:
    optimizer: {learning_rate: 0.0001}
    schedule: {unit: epochs, length: 50, warmup: 0, validate_every: 10}
clustering: {features: {step: 8}}
evaluation:
  # One recipe for all rows, so that a score compares only the initial weights.
  finetuning: {trainable: all, schedule: {length: 1000, warmup: 100, validate_every: 100}}

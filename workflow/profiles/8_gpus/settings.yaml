# These settings fit one machine with 8 GPUs and 72 cores or more.
# `set` applies to all presets, whose results then differ from those in float32.
compute: {device: cuda, num_processes: 8}
set: training.common.precision=bfloat16
presets:
  # The default effective batch size, with ten videos per GPU and forward pass.
  paper: {pretraining: {mosi: {batch_size: 80, grad_accum_steps: 2}}}

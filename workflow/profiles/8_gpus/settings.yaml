# These settings fit one machine with 8 GPUs and 72 cores or more.
compute: {device: cuda, num_processes: 8}
presets:
  demo: {training: {common: {precision: auto}}} # for all small presets, which derive from it
  # The default effective batch size, with ten videos per GPU and forward pass.
  paper: {pretraining: {mosi: {batch_size: 80, grad_accum_steps: 2}}}

# These settings fit one machine with one GPU and a small disk; see docs/costs.md#storage.
# A project keeps the codec of the frames that it has stored, so they repeat no finished job.
compute: {device: cuda}
# Flow needs no entry: the full-size presets already store new flow and motion maps as JPEG.
storage: {large_datasets: h264}
presets:
  demo: {training: {common: {precision: auto}}} # for all small presets, which derive from it

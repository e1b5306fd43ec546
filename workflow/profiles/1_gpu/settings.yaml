# These settings fit one machine with one GPU and a small disk; see docs/costs.md#storage.
# They apply to all presets, whose results then differ from those with JPEG frames or another precision.
compute: {device: cuda}
# Flow needs no entry: the full-size presets already store new flow and motion maps as JPEG.
storage: {large_datasets: h264}
set: training.common.precision=bfloat16

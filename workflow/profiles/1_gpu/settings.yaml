# These settings fit one machine with one GPU and a small disk; see docs/costs.md#storage.
# They apply to all presets. A project keeps the frames and the trainings that it already has.
compute: {device: cuda}
# Flow needs no entry: the full-size presets already store new flow and motion maps as JPEG.
storage: {large_datasets: h264}
set: training.common.precision=bfloat16

# These settings fit one machine with one GPU and a small disk; see docs/costs.md#storage.
# They apply to all presets, whose results then differ from those with JPEG frames in float32.
compute: {device: cuda}
# With the papers' presets, new flow and motion maps are compact already, and existing maps are kept.
storage: {large_datasets: h264}
set: training.common.precision=bfloat16

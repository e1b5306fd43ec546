# Legacy (0.9): what `legacy_recipes` restores. It also leaves out `full_size` of presets/paper.yaml, and takes the
# setups in tables/setups/legacy/.
presets:
  modist: {backbones: {appearance: slow-r50}}
protocols: # The preset demo and those based on it always have these values, with which they were tuned.
  modist_linear: &updated {evaluation: {finetuning: {frozen_statistics: updated}}}
  modist_linear_8x8: *updated
  modist_ssv2_linear: *updated

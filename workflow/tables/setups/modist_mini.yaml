# K400-mini, on which the paper runs its ablations to save time.
pretraining.modist.options.source_subset: &quarter {fraction: 0.25, seed: 0}
pretraining.rgb_contrast.options.source_subset: *quarter

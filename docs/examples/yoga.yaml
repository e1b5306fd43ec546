# Clips whose classes differ in appearance. Put them into data/yoga/ with an annotations.csv of the
# columns video, label, group (the person) and one per split, with the values train, test or
# unlabelled. Then:
#   motion make results/yoga.csv results/yoga_few.csv --configfile docs/examples/yoga.yaml
datasets:
  yoga: {root: data/yoga, splits: [all1, all2, all3, few1, few2, few3]}
presets:
  cpu: {compare: [motion_and_looks, motion_similarity, motion_histogram]}
targets:
  yoga: {splits: [all1, all2, all3]}
  yoga_few: {dataset: yoga, splits: [few1, few2, few3]}

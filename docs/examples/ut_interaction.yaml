# Real clips: UT-Interaction (6 classes, 3 splits by recording sequence) with unlabelled clips as
# the source. Put the videos into data/, then:
#   snakemake --cores all results/ut_interaction_few_table5.csv --configfile docs/examples/ut_interaction.yaml
#   snakemake --cores all results/ut_interaction_table5.csv --configfile docs/examples/ut_interaction.yaml
datasets:
  ut_interaction: # annotations.csv there: video, label, group and one column per split
    root: data/ut_interaction
    splits: [split1, split2, split3, few1, few2, few3]
    num_shards: 1
  unlabelled:
    root: data/unlabelled
    labels: none
    num_shards: 1

presets:
  cpu: {clips: {horizontal_flip: true}} # the classes are invariant to mirroring

targets:
  ut_interaction: # all training labels
    dataset: ut_interaction
    splits: [split1, split2, split3]
    seeds: [0, 1, 2]
    source: [unlabelled, ut_interaction]
    teacher_labels: {dataset: ut_interaction, split: same}
    methods: [random, appearance, motionfit]
  ut_interaction_few: # labels of three training sequences, the others are unlabelled
    dataset: ut_interaction
    splits: [few1, few2, few3]
    seeds: [0, 1, 2]
    source: [unlabelled, ut_interaction]
    teacher_labels: {dataset: ut_interaction, split: same}
    methods: [random, appearance, motionfit]

  ut_interaction_seed0: # the leaderboard, results/ut_interaction_seed0_leaderboard.csv
    dataset: ut_interaction
    splits: [split1, split2, split3]
    seeds: [0]
    source: [unlabelled, ut_interaction]
    teacher_labels: {dataset: ut_interaction, split: same}

# All eight rows of Table 5 with the paper's networks, clips and batches, on 16 videos for three steps each:
#   snakemake --cores all results/rehearsal_table5.csv --configfile docs/examples/rehearsal.yaml
# It tests a machine and measures its speed. The scores mean nothing.
datasets:
  rehearsal: {adapter: ucf101, root: data/ucf101, classes: 2, videos_per_class: 4, num_shards: 2}
targets:
  rehearsal:
    preset: rehearsal
    source: [rehearsal]
    splits: [split1]
    seeds: [0]
    methods: [random, appearance, mers, mars, stc, distinit, supervised, motionfit]
presets:
  rehearsal:
    base: paper
    training: {common: {schedule: {unit: steps, length: 3, warmup: 0, drops: [], validate_every: 3}}}
    clustering: {kmeans: {num_clusters: 8}} # these videos have fewer clips than the paper has clusters

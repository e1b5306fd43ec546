# Table 5 on the first nine classes of UCF101, without a GPU and without Kinetics:
#   snakemake --cores all results/ucf101_table5.csv --configfile docs/examples/ucf101_laptop.yaml
datasets:
  ucf101: {classes: 9, num_shards: 2} # one shard for each core
targets:
  ucf101:
    preset: laptop
    source: [ucf101] # the training videos, without their labels
    splits: [split1]
    seeds: [0, 1, 2]
    methods: [random, supervised, motionfit, motion_teacher] # without this line, the table also has appearance, mers and mars

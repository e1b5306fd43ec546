# The papers' claims, with the videos and labels of ucf101_few_labels.yaml. Named after that file, it gives Table 5 these seeds.
#   snakemake --cores all results/ucf101_verdicts.html --configfile docs/examples/ucf101_gains.yaml
datasets:
  ucf101: {classes: 9, num_shards: 2}
targets:
  ucf101:
    preset: laptop_tables
    source: [ucf101]
    splits: [split1]
    seeds: [0, 1, 2, 3, 4, 5, 6, 7] # each pretrains again and draws other labelled recordings

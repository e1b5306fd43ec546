# yaml-language-server: $schema=docs/settings.schema.json
#
# Your videos, what to make of them, and your machine. Write here, or into a file of your own:
#   snakemake results/mine.html --configfile mine.yaml
# Such a file is merged key by key; a list in it replaces the list here. All keys, also those of
# training, with their defaults: docs/settings.md.

# Where the videos are. Your own need a folder alone:
#   mine: {root: clips} # clips/<class>/1.mp4, or clips/<class>/<recording>/1.mp4
#   pool: {root: recordings, labels: none} # unlabelled videos, anywhere below
#   ucf101: {classes: 9} # only the first nine classes; or their names: [Archery, Biking]
datasets: {}

# What to make: results/{target}.html, results/{target}_table5.csv. Labelled videos of your own are a
# target without being named here. A target says what is other than usual:
#   mine:
#     source: [mine, pool] # unlabelled videos to learn from
#     preset: gpu # how to train and test, a file of workflow/presets/; cpu is usual
#     seeds: [0, 1, 2] # every run is repeated with each
#     final_labels: all # after testing, the model learns from all clips
targets: {}

# Parts of datasets as sources:
#   mine_without_waving: {dataset: mine, exclude_classes: [wave]}
views: {}

# Hyper-parameters to try on validation videos: results/{sweep}_sweep.csv.
#   rate:
#     target: mine
#     grids: {motionfit: {evaluation.finetuning.optimizer.learning_rate: [0.003, 0.01, 0.03]}}
sweeps: {}

# Changes of presets, for example longer clips and longer fine-tuning:
#   cpu: {clips: {num_frames: 16}, evaluation: {finetuning: {schedule: {length: 4000}}}}
presets: {}

# The machine; nothing here re-runs anything. For a computer with a GPU and 16 cores:
#   num_workers: 8 # processes that load clips while the GPU computes
#   num_processes: 2 # of one training, on as many GPUs
#   temporary_frames: true # removes decoded frames after their last use, for a small disk
compute: {}

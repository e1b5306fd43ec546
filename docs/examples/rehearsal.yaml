# A table of each paper with its networks, clips and batches, on 16 videos for 40 steps per training.
# It tests a machine and measures its speed; the scores mean nothing. docs/full_size.md has the commands.
datasets:
  rehearsal: {adapter: ucf101, root: data/ucf101, classes: 2, videos_per_class: 4, num_shards: 2}
targets:
  rehearsal: &target # rehearsal_table5, rehearsal_mosi_table1 and rehearsal_idt_table1
    preset: rehearsal
    dataset: rehearsal
    source: [rehearsal]
    splits: [split1]
    seeds: [0]
    methods: [random, appearance, mers, mars, stc, distinit, supervised, motionfit]
  rehearsal_r50: {<<: *target, preset: rehearsal_r50} # rehearsal_r50_modist_table2
presets:
  rehearsal:
    base: paper
    tables: &short {num_steps: 40}
    # These videos have fewer clips than the papers have clusters.
    clustering: {kmeans: {num_clusters: 8}, vectors: &few {num_clusters: 4}}
    pretraining: {video_la: &few_clusters {options: {kmeans: *few}}, video_la_idt: *few_clusters}
  rehearsal_r50: {base: modist, tables: *short}
compute: {cache_mb: 0} # Every clip is decoded, as on Kinetics.

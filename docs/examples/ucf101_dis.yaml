# MotionFit and its teacher on DIS instead of TV-L1, with the eight seeds of ucf101_gains.yaml:
#   snakemake --cores all results/ucf101_table5.csv --configfile docs/examples/ucf101_few_labels.yaml docs/examples/ucf101_dis.yaml
presets:
  laptop_tables: {motion: {flow: {source: dis}}}
targets:
  ucf101: {seeds: [0, 1, 2, 3, 4, 5, 6, 7], methods: [motionfit, motion_teacher]}

title: linear probe of the official checkpoint (MoDist, Table 2)
base: modist_table2
setups: [modist_training, modist_linear]
quotes_others: false
rows:
  - name: linear_r50
    method: official
    changes: {weights: {official: {path: data/weights/maclr.pyth, layout: modist}}}
    protocol: modist_linear
    printed: MoDist|K400(28d)|R3D-50|V|linear
    columns: {ucf101: {top1: UCF101 split1 top1 (linear)}, hmdb51: {top1: HMDB51 split1 top1 (linear)}}

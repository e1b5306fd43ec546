title: the flow teacher of Table 5 (MotionFit, Table 1)
paper: MotionFit
printed: Table 1
columns: {ucf101: {top1: R=3(16f)|UCF101 split1 top1}}
quotes_others: false
rows:
  - {name: flow_teacher, method: motion_teacher, printed: Motion}

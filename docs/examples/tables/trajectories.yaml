title: an SVM on the dense trajectories (Video LA + IDT, Table 4)
base: idt_table4
source: [target] # the videos on which the Fisher encoder is fitted
quotes_others: false
rows:
  - {name: idt, method: idt_svm, printed: IDT (Fisher vectors), changes: {evaluation.svm.vectors: fisher, encoding.fisher.keep_unsketched: true}}

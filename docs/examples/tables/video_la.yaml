title: the network and its fine-tuning, without pretraining (Video LA + IDT, Table 1)
base: idt_table1
measures: [top1]
rows:
  - {name: scratch, method: random, printed: Scratch, setups: [idt_scratch]}

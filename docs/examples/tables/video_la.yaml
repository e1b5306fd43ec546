title: the network and its fine-tuning, without pretraining (Video LA + IDT, Table 1)
base: idt_table1
measures: [top1]
setups: [idt_clips, idt_finetuning, idt_scratch]
quotes_others: false
rows:
  - {name: scratch, method: random, printed: Scratch}

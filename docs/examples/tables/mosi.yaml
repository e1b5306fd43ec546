title: pretraining on UCF101 alone (MoSI, Table 1)
base: mosi_table1
quotes_others: false
rows:
  - {name: xy, method: mosi, printed: MoSI x+y|R-2D3D-18}

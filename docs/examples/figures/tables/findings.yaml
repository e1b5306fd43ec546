title: claims about retrieval
claims:
  - {text: MoSI beats an untrained network, table: views, row: mosi_4, gain_over: random_4}
  - {text: Four clips per video beat one, table: views, row: mosi_4, gain_over: mosi_1}

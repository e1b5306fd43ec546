title: retrieval against the number of clips per video
protocol: vcop_retrieval_code
measures: [recall_1, recall_5]
each:
  1: {changes: {evaluation.retrieval.num_clips: 1}}
  2: {changes: {evaluation.retrieval.num_clips: 2}}
  4: {changes: {evaluation.retrieval.num_clips: 4}}
rows:
  - {name: random, method: random}
  - {name: mosi, method: mosi}
figure:
  x: clips per video
  measures: [recall_1, recall_5]
  curves:
    MoSI: {mosi_1: 1, mosi_2: 2, mosi_4: 4}
    untrained: {random_1: 1, random_2: 2, random_4: 4}

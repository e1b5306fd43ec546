# K as a fraction of the preset's, which is the paper's 6000. video_la_idt_fixed has the clusters of
# clustering.vectors; its options.kmeans has no effect, and only keeps the hashes of finished runs.
title: number of clusters K and of clusterings m (Video LA + IDT, Table 6)
base: idt_table5
printed: Table 6
figure:
  x: clusters K of the paper (other presets, as a share of their own)
  scale: log
  measures: [top1]
  curves:
    10, 6, 3, 2, 1 clusterings: {k30000_m10: 30000, k12000_m6: 12000, k6000_m3: 6000, k3000_m2: 3000, k1500_m1: 1500}
rows:
  - {name: k30000_m10, method: video_la_idt, printed: "K=30000,m=10", changes: {clustering.vectors.num_clusters: {times: 5, at_least: 2}, clustering.vectors.num_clusterings: 10, pretraining.video_la_idt_fixed.options.kmeans.num_clusterings: 10, pretraining.video_la_idt.options.kmeans.num_clusters: {times: 5, at_least: 2}, pretraining.video_la_idt.options.kmeans.num_clusterings: 10}}
  - {name: k12000_m6, method: video_la_idt, printed: "K=12000,m=6", changes: {clustering.vectors.num_clusters: {times: 2, at_least: 2}, clustering.vectors.num_clusterings: 6, pretraining.video_la_idt_fixed.options.kmeans.num_clusterings: 6, pretraining.video_la_idt.options.kmeans.num_clusters: {times: 2, at_least: 2}, pretraining.video_la_idt.options.kmeans.num_clusterings: 6}}
  - {name: k6000_m3, method: video_la_idt, printed: "K=6000,m=3", changes: {clustering.vectors.num_clusters: {times: 1, at_least: 2}, clustering.vectors.num_clusterings: 3, pretraining.video_la_idt_fixed.options.kmeans.num_clusterings: 3, pretraining.video_la_idt.options.kmeans.num_clusters: {times: 1, at_least: 2}, pretraining.video_la_idt.options.kmeans.num_clusterings: 3}}
  - {name: k3000_m2, method: video_la_idt, printed: "K=3000,m=2", changes: {clustering.vectors.num_clusters: {times: 0.5, at_least: 2}, clustering.vectors.num_clusterings: 2, pretraining.video_la_idt_fixed.options.kmeans.num_clusterings: 2, pretraining.video_la_idt.options.kmeans.num_clusters: {times: 0.5, at_least: 2}, pretraining.video_la_idt.options.kmeans.num_clusterings: 2}}
  - {name: k1500_m1, method: video_la_idt, printed: "K=1500,m=1", changes: {clustering.vectors.num_clusters: {times: 0.25, at_least: 2}, clustering.vectors.num_clusterings: 1, pretraining.video_la_idt_fixed.options.kmeans.num_clusterings: 1, pretraining.video_la_idt.options.kmeans.num_clusters: {times: 0.25, at_least: 2}, pretraining.video_la_idt.options.kmeans.num_clusterings: 1}}

# A target's `methods` selects the rows to measure. It may also name any other recipe of its preset, which then follows
# these rows.
title: knowledge transfer (MotionFit, Table 5)
paper: MotionFit
printed: Table 5
layout: table5
splits: all
columns: {ucf101: {top1: UCF101 mean(3 splits)}, hmdb51: {top1: HMDB51 mean(3 splits)}}
rows:
  - method: random
    name: Random initialisation
    caption: the labelled videos alone
    printed: Random initialisation|R(2+1)D-18
    note: published value is VCOP's, a 10-layer R(2+1)D
  - method: appearance
    name: Appearance pseudo-labels
    caption: self-training on the clusters of an RGB teacher
  - method: mers
    name: MERS
    caption: regresses the flow teacher's features on unlabelled videos
    printed: MERS(reimpl)|R(2+1)D-18
  - method: mars
    name: MARS
    caption: regresses the flow teacher's features on the labelled videos
    printed: MARS(reimpl)|R(2+1)D-18
  - method: stc
    name: STC
    caption: tells whether a clip and an ImageNet network's frames belong together
    printed: STC|STC-ResNext|+ImageNet labels
    note: published value is of an STC-ResNext
    additional_labels: ImageNet labels
  - method: distinit
    name: DistInit
    caption: predicts an ImageNet network's soft labels on unlabelled videos
    printed: DistInit|R(2+1)D-18|+ImageNet labels
    note: published value is for clips of 32 frames
    additional_labels: ImageNet labels
  - method: supervised
    name: Supervised
    caption: "upper bound: pretrained on all labels of the source"
    printed: Supervised|R(2+1)D-18|+K400 labels
    note: published value is quoted from Patrick et al., whose code fine-tunes on 32 frames
    additional_labels: source labels
  - method: motionfit
    name: MotionFit
    caption: self-training on the clusters of the flow teacher
    printed: MotionFit|R(2+1)D-18
# These are shown only if a target names them.
references:
  - method: random_equal_compute
    name: Random initialisation, equal compute
    caption: as many training clips as all stages of MotionFit
  - method: motion_teacher
    name: Flow teacher
    caption: needs optical flow at test time
  - method: motion_and_looks
    name: Default model
    caption: optical flow and DINOv2, which is pretrained on images
  - method: rgb_student
    name: Student of the default model
    caption: RGB frames only, with a frozen ImageNet network
    additional_labels: ImageNet labels

# The default of `motion pretrain`: laptop_pretraining, whose values the published tables fix, for any folder.
base: laptop_pretraining
# Both were chosen on training videos: docs/video_la_idt.md.
trajectories: {tracks: {camera_model: affine}}
encoding: {sketch: {size: 8000}}
pretraining:
  mosi: {clips: {horizontal_flip: true}} # MoSI ignores it, so an edit of `clips` need not repeat its training

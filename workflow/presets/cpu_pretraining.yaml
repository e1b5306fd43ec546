# The default of `motion pretrain`: laptop_pretraining, whose values the published tables fix, for any folder.
base: laptop_pretraining
pretraining:
  mosi: {clips: {horizontal_flip: true}} # MoSI ignores it, so an edit of `clips` need not repeat its training

# All videos and labels, horizontal flips, and the last checkpoint.
clips.horizontal_flip: {from: false, to: true}
validation.fraction: {from: 0.1, to: 0.0}
evaluation: # [S] the crops of the official code
  from: {clips: {crop_px: 224}}
  to: {clips.crop_scales: [], clips.resized_crop: {area: [0.3, 1.0], ratio: [0.5, 2.0]}}

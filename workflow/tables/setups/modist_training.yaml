# All videos and labels, horizontal flips, and the last checkpoint.
clips.horizontal_flip: true
validation.fraction: 0.0
# [S] The crops of the official code.
evaluation.clips.crop_scales: []
evaluation.clips.resized_crop: {area: [0.3, 1.0], ratio: [0.5, 2.0]}

keys_by_preset: {paper: [clips, validation], modist: all, demo: [clips]}

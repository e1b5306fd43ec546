# All videos and labels, horizontal flips, and the last checkpoint.
clips.horizontal_flip: {from: false, to: true}
validation.fraction: {from: 0.1, to: 0.0}

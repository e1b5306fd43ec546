# Legacy (0.9): replaces the setup of this name under `legacy_recipes`.
clips.horizontal_flip: {from: false, to: true}
validation.fraction: {from: 0.1, to: 0.0}

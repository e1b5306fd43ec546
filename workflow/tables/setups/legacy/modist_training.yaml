# Legacy (0.9): replaces the setup of this name under `legacy_recipes`.
clips.horizontal_flip: true
validation.fraction: 0.0

keys_by_preset: {demo: [clips]}

# The rows of Table 5 that need no download, and the flow teacher, on the built-in clips.
targets:
  demo:
    preset: demo_quick
    methods: [random, appearance, mers, mars, supervised, motionfit, motion_teacher]

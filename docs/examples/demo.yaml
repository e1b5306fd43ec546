# What `make demo` runs: the two main rows of Table 5, on the built-in clips. Without this file the table has all rows.
targets:
  demo: {methods: [random, motionfit]}

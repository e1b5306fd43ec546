"""The cost model: a job's amount of work, divided by a measured throughput.

`planned_work` derives the `work` of jobs from their settings, and `estimates` converts it into
hours and disk space. `forecast` simulates their `schedule`, and `cost_table` sums it up.

- A megapixel (MP) is 10^6 px of a source frame (decoding), a stored frame (frames and flow) or a
  crop (networks).
- All videos of a split count, including validation videos, which are scored during training.
- Data loading is counted separately from network time, since it runs on the CPU even with a GPU.
- Validation between epochs and disk waits are not counted.
- `measured_throughputs.csv` has units per device-hour or bytes per unit, with the machine and
  date of each measurement. Add only measured rows.
"""

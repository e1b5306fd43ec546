# The runtime for `snakemake --sdm conda`. The packages themselves are those of requirements.txt:
# pipeline.post-deploy.sh installs them into this environment, as Snakemake runs it by itself.
# By hand: conda env create -f envs/pipeline.yaml, activate, bash envs/pipeline.post-deploy.sh
channels:
  - conda-forge
dependencies:
  - python 3.14.*
  - uv

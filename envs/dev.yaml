# pipeline.yaml and what `make` needs; requirements.txt already holds the linters and pytest.
# After activating: bash envs/pipeline.post-deploy.sh
channels:
  - conda-forge
dependencies:
  - python 3.14.*
  - uv
  - git
  - make

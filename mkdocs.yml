# `make docs` builds the site in site/. `mkdocs serve` previews it, with search.
site_name: Motion pipelines
strict: true
use_directory_urls: false # so that site/index.html works without a server
hooks: [docs/scripts/site_hooks.py]
validation: {omitted_files: warn, absolute_links: warn, unrecognized_links: warn, anchors: warn}

nav:
  - Home: index.md
  - concepts.md
  - installation.md
  - Tutorials: [tutorial_clips.md, tutorial_recordings.md, tutorial_method.md]
  - pretrain.md
  - extract.md
  - Clips: [training.md, groups.md, labelling.md, inference.md, export.md, encoders.md, leaderboard.md]
  - Recordings: [recordings.md, review.md, marks.md, animals.md, budgets.md, totals.md, many_recordings.md, results_recordings.md]
  - The papers: [results.md, generated/ucf101_tables.md, tables.md, own_code.md, own_code_examples.md, papers.md, datasets.md, figures.md, table5.md, gpu.md, long_runs.md, reruns.md, storage.md, cluster.md, costs.md]
  - Reference: [commands.md, clip_rules.md, study_rules.md, review_rules.md, tracks.md, systems.md, methods.md, api.md, settings.md, artifacts.md, speed.md, data_sources.md, upgrading.md, CHANGELOG.md]
  - Development: [CONTRIBUTING.md, architecture.md, extending.md]

theme:
  name: material
  font: false
  features: [navigation.sections, content.code.copy]

markdown_extensions:
  - pymdownx.highlight
  - pymdownx.superfences:
      custom_fences:
        - {name: mermaid, class: mermaid, format: !!python/name:pymdownx.superfences.fence_code_format ""}
  - toc:
      permalink: true
      slugify: !!python/object/apply:pymdownx.slugs.slugify {kwds: {case: lower}} # the same anchors as on GitHub

plugins:
  - search

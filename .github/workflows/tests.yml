name: tests

on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  linux:
    name: make ${{ matrix.target }}
    strategy:
      fail-fast: false
      matrix:
        include: # About twice the time on two slow cores, with the installation.
          - {target: test, minutes: 20}
          - {target: test-slow, minutes: 100}
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ matrix.minutes }}
    steps:
      - name: Free disk space # A runner guarantees 14 GB, and .venv alone takes 8 GB.
        run: sudo rm -rf /usr/local/lib/android /usr/share/dotnet /usr/local/.ghcup
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version-file: .python-version
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - run: make ${{ matrix.target }}

  # The latest versions that pyproject.toml allows, as users get them, instead of the pins.
  small-installation:
    strategy:
      fail-fast: false
      matrix:
        os: [windows-latest, macos-latest, ubuntu-24.04-arm]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version-file: .python-version
      - run: python -m pip install uv
      - run: uv pip install --system . pytest pytest-timeout hypothesis
      - run: motion --help
      - run: python -m pytest -m portable

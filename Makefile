# Start with `make demo` or `make test`. Both create .venv on first use.
# macOS has BSD tools, bash 3.2 and GNU make 3.81, which ignores .SHELLFLAGS: join commands with &&.
SHELL := bash
.SHELLFLAGS := -eu -o pipefail -c
.DELETE_ON_ERROR:
.DEFAULT_GOAL := help

PYTHON_VERSION := $(shell cat .python-version)
# TORCH=cpu installs PyTorch without CUDA. It is not detected, since a cluster's login node has no GPU.
# Other values from the environment are ignored, since people export PyTorch's version by that name.
TORCH := $(filter cpu,$(TORCH))
BIN := .venv/bin
UV := $(BIN)/uv
PINNED_UV := $(shell grep '^uv==' envs/requirements.txt)
BIOME := npx --yes @biomejs/biome@2.6.13
MKDOCS := NO_MKDOCS_2_WARNING=1 $(BIN)/mkdocs

PYTEST := $(BIN)/python -m pytest -n 2 --dist=loadfile --no-loadscope-reorder --durations=20 --force-short-summary

export PATH := $(CURDIR)/$(BIN):$(PATH)
# One thread per process: two parallel trainings use two cores best, and busy-waiting threads
# slow each other down up to tenfold.
export OMP_NUM_THREADS := 1
export MKL_NUM_THREADS := 1
export OMP_WAIT_POLICY := passive
# Otherwise each job would compile its modules again.
unexport PYTHONDONTWRITEBYTECODE

.PHONY: help setup demo check test test-rest test-fast test-slow test-release lint lint-types lint-rest lint-docs docs bench pins

help: ## list the targets
	@awk -F ':.*## ' '/^[a-z-]+:.*## / { printf "%-14s%s\n", $$1, $$2 }' $(MAKEFILE_LIST)

setup: .venv/.complete ## create .venv with the pinned packages; TORCH=cpu leaves out CUDA

ifneq ($(filter-out cpu,$(TORCH)),)
$(error TORCH: expected cpu or nothing, found $(TORCH). For another CUDA build, see docs/gpu.md)
endif

# A build that the user chose has a local version, such as 2.11.0+cu126 (docs/gpu.md). `uv pip sync`
# would replace it, and delete libraries that the packages for CUDA 12 and 13 both own.
OTHER_TORCH := $(wildcard .venv/lib/*/site-packages/torch-*+*.dist-info)
OTHER_TORCH_NAME := $(basename $(notdir $(OTHER_TORCH)))

IS_CURRENT := [ -x $(BIN)/python ] && [ -d .venv/lib/python$(PYTHON_VERSION) ]
# Any python3 can install uv, which then finds or downloads our version. It runs outside the clone,
# where pyenv would refuse to start a Python that differs from .python-version.
CREATE_VENV := tools=$$(mktemp -d) && trap 'rm -rf "$$tools"' EXIT && \
	(cd "$$tools" && python3 -m venv . && bin/python -m pip install --quiet $(PINNED_UV)) && \
	"$$tools/bin/uv" venv --quiet --clear --seed --python $(PYTHON_VERSION) .venv

# An interrupted setup leaves .installing behind, so the next one starts from scratch, unless that
# would lose such a build.
.venv/.complete: envs/requirements.txt pyproject.toml .python-version
	@if [ -n "$(OTHER_TORCH)" ] && ! { $(IS_CURRENT); }; then \
		echo 'This project needs a new .venv with Python $(PYTHON_VERSION), which would lose your $(OTHER_TORCH_NAME).'; \
		echo 'Delete .venv, and repeat the command. For the CPU build, add TORCH=cpu; for another, see docs/gpu.md.'; \
		exit 1; \
	fi >&2
	@if [[ -e .venv/.installing && -z "$(OTHER_TORCH)" ]] || ! { $(IS_CURRENT); }; then \
		echo 'Creating .venv with Python $(PYTHON_VERSION)' && $(CREATE_VENV); \
	fi
	@rm -f $@ && touch .venv/.installing
	@[ -x $(BIN)/pip ] || $(BIN)/python -m ensurepip --upgrade --default-pip
	$(BIN)/python -m pip install --quiet $(PINNED_UV)
	@echo 'Installing into .venv$(if $(OTHER_TORCH),,: $(if $(TORCH),3,8) GB)'
	@if [ -d "$(OTHER_TORCH)" ]; then \
		echo 'Keeping $(OTHER_TORCH_NAME). For the pinned PyTorch, delete .venv.'; \
	elif [ -n "$(TORCH)" ]; then \
		grep -E '^(torch|torchvision)==' envs/requirements.txt | \
		$(UV) pip install --python $(BIN)/python --torch-backend=cpu --no-deps -r -; \
	fi
	@if [ -n "$(OTHER_TORCH)$(TORCH)" ]; then \
		grep -Ev '^((torch|torchvision|triton)==|nvidia-|cuda-)' envs/requirements.txt | \
		$(UV) pip install --python $(BIN)/python --no-deps -r -; \
	else \
		$(UV) pip sync --python $(BIN)/python envs/requirements.txt; \
	fi
	$(UV) pip install --python $(BIN)/python --no-deps --no-build-isolation --editable .
	$(BIN)/python envs/compile_imports.py || \
		echo 'Warning: the import above failed here, as on a login node with little memory. The setup continues.'
	@mv .venv/.installing $@
	@echo 'Installed. For the commands `motion` and `snakemake`: . .venv/bin/activate'

demo: setup ## Table 5 and its report, from built-in synthetic clips
	@$(BIN)/snakemake --cores all results/demo_table5.csv results/demo_table5.html \
		--configfile docs/examples/demo_small.yaml

# The linters run beside the tests, whose start and end leave a core idle.
test: setup ## the code's lint and the fast tests, before each commit
	@$(MAKE) --no-print-directory -j 3 test-rest lint-types
	@echo 'The deselected slow tests, such as those on Slurm and a simulated GPU, run with: make test-slow'

test-rest: test-fast lint-rest

test-fast:
	$(PYTEST) -m "not slow and not release"

test-slow: setup ## the slow tests and the manual's lint, which CI runs too
	@$(MAKE) --no-print-directory lint-docs
	$(PYTEST) -m "slow and not release"

test-release: setup ## all other tests, before a release: the longest ones, real schedulers and Wine
	$(PYTEST) -m release
	.ci/release

check: test

lint: setup ## ruff, Biome, mypy, import layers, generated docs, snakefmt, snakemake --lint, codespell, the docs site
	@$(MAKE) --no-print-directory -j 2 lint-types lint-rest lint-docs

lint-types:
	$(BIN)/mypy

lint-rest:
	$(BIN)/ruff check .
	$(BIN)/ruff format --check .
	@if $(BIOME) --version 2> /dev/null; then $(BIOME) check --error-on-warnings pipelines tests docs; \
		else echo 'Skipped the lint of the JavaScript: Biome needs Node.js, and a download on first use'; fi
	$(BIN)/lint-imports
	$(BIN)/snakefmt --check workflow/Snakefile rules
	$(BIN)/snakemake --lint
	$(BIN)/codespell

lint-docs:
	$(BIN)/python -m docs.scripts.write_reference --check
	$(BIN)/python -m tests.contract.write_artifacts --check
	$(BIN)/python -m docs.scripts.write_api --check
	$(BIN)/python -m docs.scripts.write_commands --check
	$(BIN)/python -m docs.scripts.write_tables --check
	$(BIN)/python -m docs.scripts.write_verdicts --check
	$(MKDOCS) build

docs: setup ## build the documentation site, site/index.html
	$(MKDOCS) build

bench: setup ## every benchmark, to results/benchmarks.csv
	$(BIN)/python -m tests.benchmarks.run

pins: setup ## regenerate envs/requirements.txt from pyproject.toml
	$(UV) pip compile --upgrade --universal --no-header --no-emit-index-url --no-annotate \
		--override envs/overrides.txt --python-version $(PYTHON_VERSION) \
		--extra train --group dev pyproject.toml -o envs/requirements.txt

# The pinned environment and the workflow in one image, for clusters and for machines without Python.
# Build it in the repository; it then runs in any folder, as the calling user:
#   docker build -f envs/Dockerfile -t motion .
#   alias in-motion='docker run --rm --ipc=host --user "$(id -u):$(id -g)" -v "$PWD:/work"'
#   in-motion motion --cores all results/mine.html --configfile mine.yaml
#   in-motion --entrypoint motion motion predict results/mine_model clips/
# Add --gpus all to use GPUs. Apptainer builds from the same image.
FROM python:3.14-slim
RUN apt-get update \
    && apt-get install -y --no-install-recommends make \
    && rm -rf /var/lib/apt/lists/*
COPY . /opt/motion
# The calling user can't write to the image, so compile every module now.
RUN UV_COMPILE_BYTECODE=1 make -C /opt/motion setup
# The calling user may have no home directory or user name in the container.
ENV PATH="/opt/motion/.venv/bin:$PATH" HOME=/tmp USER=motion
WORKDIR /work
ENTRYPOINT ["snakemake", "--snakefile", "/opt/motion/workflow/Snakefile"]

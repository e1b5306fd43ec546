"""Install the workflow's folders inside the package, which pyproject.toml can't express.

`pipelines.io.provenance.project_folder` locates them in a clone and in an installation.
"""

import tempfile

from setuptools import find_packages, setup

FOLDERS = ("workflow", "rules", "envs")
# With a persistent build/, a deleted preset would come back with the next `pip install .`
BUILD = tempfile.TemporaryDirectory()

setup(
    packages=[*find_packages(include=["pipelines*"]), *(f"pipelines.{name}" for name in FOLDERS)],
    package_dir={f"pipelines.{name}": name for name in FOLDERS},
    # Templates and tables are stored beside the modules that read them.
    package_data={"pipelines": ["*/*"], **{f"pipelines.{name}": ["**/*"] for name in FOLDERS}},
    options={"build": {"build_base": BUILD.name}},
)

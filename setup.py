"""What pyproject.toml can't express: the workflow's folders inside the package, and its commit.

`pipelines.io.provenance.project_folder` locates the folders in a clone and in an installation.
"""

import runpy
import tempfile
from pathlib import Path

from setuptools import find_packages, setup
from setuptools.command.build_py import build_py
from setuptools.command.sdist import sdist

FOLDERS = ("workflow", "rules", "envs")
# With a persistent build/, a deleted preset would come back with the next `pip install .`
BUILD = tempfile.TemporaryDirectory()


def record_commit(folder: str) -> None:
    """Write the source's commit into the copy of the package in `folder`."""
    module = runpy.run_path("pipelines/io/version.py")
    path = Path(folder, module["COMMIT_FILE"])
    path.unlink()  # It may be a hard link to the source's file.
    path.write_text(module["read_commit"](Path.cwd()), "utf-8")


class BuildWithCommit(build_py):
    def run(self) -> None:
        super().run()
        if not self.editable_mode:
            record_commit(self.build_lib)


class SdistWithCommit(sdist):
    def make_release_tree(self, base_dir: str, files: list[str]) -> None:
        super().make_release_tree(base_dir, files)
        record_commit(base_dir)


setup(
    packages=[*find_packages(include=["pipelines*"]), *(f"pipelines.{name}" for name in FOLDERS)],
    package_dir={f"pipelines.{name}": name for name in FOLDERS},
    # Templates and tables are stored beside the modules that read them.
    package_data={
        "pipelines": ["README.md", "*/*", "*/*/*"],
        **{f"pipelines.{name}": ["**/*"] for name in FOLDERS},
    },
    options={"build": {"build_base": BUILD.name}},
    cmdclass={"build_py": BuildWithCommit, "sdist": SdistWithCommit},
)

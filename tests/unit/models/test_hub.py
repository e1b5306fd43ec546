import os
import shutil
import socket
import subprocess
import sys
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import pytest
import yaml
from huggingface_hub import constants

from pipelines.cli.train import write_settings
from pipelines.features.descriptors import fetch_encoder
from pipelines.io.errors import PipelineError
from pipelines.io.provenance import project_folder
from pipelines.io.user_cache import FALLBACK
from pipelines.models.encoder_files import check_name, pretrained_arguments
from pipelines.models.hub import REVISIONS, BusyHubError, fetched, size_to_fetch
from tests.commands import run_command

PINNED, CONTENT = "facebook/dinov2-small", b'{"model_type": "dinov2"}'


@pytest.fixture
def statuses():
    """The local hub's next answers, before it returns to 200; None drops the connection."""
    return []


@pytest.fixture
def pauses(monkeypatch):
    seconds = []
    monkeypatch.setattr("time.sleep", seconds.append)
    return seconds


@pytest.fixture
def requests(tmp_path, monkeypatch, statuses):
    """The paths requested from a local hub, which never sends the content of `stalled`."""
    paths, done = [], threading.Event()

    class Hub(BaseHTTPRequestHandler):
        def do_HEAD(self):
            paths.append(self.path)
            status = statuses.pop(0) if statuses else 200
            if status is None:
                return
            self.send_response(status)
            self.send_header("RateLimit", '"resolvers";r=0;t=30')
            self.send_header("X-Repo-Commit", self.path.split("/")[-2].ljust(40, "0"))
            self.send_header("ETag", "abc")
            self.send_header("Content-Length", str(len(CONTENT)))
            self.end_headers()

        def do_GET(self):
            self.do_HEAD()
            done.wait() if self.path.endswith("stalled") else self.wfile.write(CONTENT)

    with ThreadingHTTPServer(("127.0.0.1", 0), Hub) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        url = f"http://127.0.0.1:{server.server_port}"
        template = constants.HUGGINGFACE_CO_URL_TEMPLATE.replace(constants.ENDPOINT, url)
        monkeypatch.setattr(constants, "HUGGINGFACE_CO_URL_TEMPLATE", template)
        monkeypatch.setattr(constants, "ENDPOINT", url)
        monkeypatch.setattr(constants, "HF_HUB_OFFLINE", False)
        monkeypatch.setattr(constants, "HF_HUB_DISABLE_TELEMETRY", True)
        monkeypatch.setattr(constants, "HF_HUB_CACHE", str(tmp_path / "home/hub"))
        monkeypatch.setattr(constants, "HF_TOKEN_PATH", str(tmp_path / "home/token"))
        monkeypatch.setattr(os, "environ", {**os.environ, "no_proxy": "127.0.0.1"})
        monkeypatch.chdir(tmp_path)
        yield paths
        done.set()
        server.shutdown()


def test_the_presets_name_only_pinned_models():
    presets = (project_folder() / "workflow/presets").glob("*.yaml")
    names = {(yaml.safe_load(path.read_bytes()) or {}).get("looks") for path in presets}

    assert {*filter(None, names)} <= {*REVISIONS}


@pytest.mark.parametrize(
    ("model", "revision"),
    [(PINNED, REVISIONS[PINNED]), (f"{PINNED}@v2", "v2"), ("my/model", "main")],
)
def test_all_requests_name_the_revision_and_none_is_repeated(requests, model, revision, caplog):
    caplog.set_level("INFO")
    check_name("encoder", model)

    assert size_to_fetch(model, "config.json") == len(CONTENT)
    assert fetched(model, "config.json").read_bytes() == CONTENT
    assert {*requests} == {f"/{model.partition('@')[0]}/resolve/{revision}/config.json"}
    assert "HTTP" not in caplog.text
    requests.clear()
    assert pretrained_arguments(model)["revision"] == revision
    assert not requests


@pytest.mark.slow
@pytest.mark.timeout(20)
def test_a_stalled_download_times_out(requests, pauses, monkeypatch):
    monkeypatch.setattr(constants, "HF_HUB_DOWNLOAD_TIMEOUT", 0.1)

    with pytest.raises(BusyHubError, match="timed out"):
        fetched(PINNED, "stalled")


def saved_settings():
    Path("clips/wave").mkdir(parents=True)
    write_settings(Path("clips"), None, None)
    return yaml.safe_load(Path("clips.yaml").read_bytes())


def test_a_read_only_cache_is_read_and_downloads_go_to_the_working_folder(requests, monkeypatch):
    cached = fetched(PINNED, "config.json")
    monkeypatch.setattr("pipelines.models.hub.is_writable", lambda _: False)

    downloaded = fetched(PINNED, "model.safetensors")

    assert downloaded.is_relative_to(FALLBACK.absolute())
    assert pretrained_arguments(PINNED)["cache_dir"] in downloaded.parents
    requests.clear()
    assert (fetched(PINNED, "config.json"), size_to_fetch(PINNED)) == (cached, 0)
    assert not requests


@pytest.mark.slow
@pytest.mark.skipif(sys.platform != "linux", reason="uses Linux's cache folder")
def test_weights_in_the_working_folder_serve_offline_without_a_writable_home(tmp_path):
    (tmp_path / "home").touch()
    (tmp_path / "clips/wave").mkdir(parents=True)
    shutil.copytree(os.environ["HF_HUB_CACHE"], tmp_path / FALLBACK / "huggingface/hub")
    variables = {k: v for k, v in os.environ.items() if not k.startswith(("HF_", "XDG_"))}
    variables |= {"HOME": str(tmp_path / "home"), "HF_HUB_OFFLINE": "1"}
    variables["PYTHONPATH"] = str(project_folder())
    script = "from pipelines.cli.train import *; write_settings(Path('clips'), None, None)"

    subprocess.run([sys.executable, "-c", script], cwd=tmp_path, env=variables, check=True)

    assert "presets" not in yaml.safe_load((tmp_path / "clips.yaml").read_bytes())


@pytest.mark.parametrize("answers", [[429], [503, 502], [None] * 5])
def test_a_passing_failure_is_waited_out(requests, statuses, pauses, answers):
    statuses += answers

    assert size_to_fetch(PINNED) == len(CONTENT)
    assert (sum(pauses) >= 30) == (429 in answers)


@pytest.mark.slow
@pytest.mark.parametrize("answer", [429, 522, None])
def test_a_hub_that_stays_busy_changes_no_setting(requests, statuses, pauses, answer):
    statuses += [answer] * 20

    with pytest.raises(PipelineError, match="again later"):
        saved_settings()
    assert not Path("clips.yaml").exists()


@pytest.mark.slow
def test_a_blocked_hub_stops_the_training_at_once(requests, statuses, pauses):
    statuses += [403] * 20

    with pytest.raises(PipelineError, match='looks: ""'):
        saved_settings()
    assert not pauses
    assert not Path("clips.yaml").exists()


def test_the_job_names_the_setting_too(requests, statuses):
    statuses += [403] * 20

    with pytest.raises(PipelineError, match='looks: ""'):
        run_command(fetch_encoder, encoder=PINNED, out="encoder.safetensors")


@pytest.mark.slow
def test_without_a_connection_the_third_attempt_is_the_last(requests, pauses, monkeypatch):
    with socket.socket() as not_listening:
        not_listening.bind(("127.0.0.1", 0))
        url = f"http://127.0.0.1:{not_listening.getsockname()[1]}"
        monkeypatch.setattr(constants, "HUGGINGFACE_CO_URL_TEMPLATE", url)

        with pytest.raises(PipelineError, match='looks: ""'):
            saved_settings()
    assert pauses == [1, 2]
    assert not Path("clips.yaml").exists()

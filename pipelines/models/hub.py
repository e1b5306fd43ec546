"""Files of pretrained models: in a folder, or on huggingface.co as `OWNER/NAME[@REVISION]`."""

import logging
from pathlib import Path
from typing import Any

from pipelines.io.user_cache import FALLBACK, is_writable

XCLIP = "microsoft/xclip-base-patch32"
# The commits of the models that the presets and docs name. Never change one: content hashes and
# trained models store only the name.
REVISIONS = {
    "facebook/dinov2-small": "ed25f3a31f01632728cabb09d1542f84ab7b0056",
    "facebook/vjepa2-vitl-fpc64-256": "b3c1679b7c34d3255ef3547f27c7b226aefab26f",
    XCLIP: "a2e27a78a2b5d802e894b8a1ef14f3a8ce490963",
    "timm/mobilenetv3_large_100.ra_in1k": "96f46a1c52932f27492dff66c72378eb99b443a7",
    "timm/resnet50.tv_in1k": "78f3ecfdb38e06d9b8397f662e7ab8fee96026fa",
}
NAME_PATTERN = r"\w[\w.-]*/[\w.-]+(@\w[\w./-]*)?"
FALLBACK_CACHE = FALLBACK / "huggingface/hub"
# A machine that gets no connection in three attempts is offline.
MAX_RETRIES = 2
# Exceptions of an interrupted connection. They are matched by name, since the HTTP library varies.
_INTERRUPTIONS = ("ReadError", "ReadTimeout", "RemoteProtocolError", "WriteError", "WriteTimeout")

# Silence the hub client's HTTP library (httpx or httpx2), which logs every request.
for _library in ("httpx", "httpx2"):
    logging.getLogger(_library).setLevel(logging.WARNING)


class BusyHubError(OSError):
    """The hub can be reached, but is overloaded, limits requests, or drops or stalls them."""


def split_revision(model: str) -> tuple[str, str]:
    """Return a model's repository and its revision: the given one, else the pinned one, else main.

    >>> split_revision("my/model@v2"), split_revision("my/model")
    (('my/model', 'v2'), ('my/model', 'main'))
    """
    repository, _, revision = model.partition("@")
    return repository, revision or REVISIONS.get(repository, "main")


def fetched(model: str, name: str, bar: type[Any] | None = None) -> Path:
    """Return the path of a file, downloading it if necessary; `bar` is a tqdm class."""
    if path := _local_file(model, name):
        return path
    from huggingface_hub import hf_hub_download

    repository, revision = split_revision(model)
    cache = writable_cache()
    try:
        return Path(
            hf_hub_download(repository, name, revision=revision, cache_dir=cache, tqdm_class=bar)
        )
    except Exception as error:
        _raise_if_busy(error)
        raise


def size_to_fetch(model: str, name: str = "model.safetensors") -> int:
    """Return the number of bytes to download, or raise an OSError.

    Unlike `hf_hub_download`, this fails fast without a connection, and distinguishes being offline
    from a busy hub.
    """
    if _local_file(model, name):
        return 0
    try:
        return _remote_size(model, name)
    except BusyHubError:  # A busy hub gets one more round of attempts.
        return _remote_size(model, name)


def _remote_size(model: str, name: str) -> int:
    from huggingface_hub import constants, hf_hub_url
    from huggingface_hub.utils import (  # type: ignore[attr-defined]
        build_hf_headers,
        hf_raise_for_status,
        http_stream_backoff,
    )

    repository, revision = split_revision(model)
    url = hf_hub_url(repository, name, revision=revision)
    headers, seconds = build_hf_headers(), constants.HF_HUB_DOWNLOAD_TIMEOUT
    try:
        # Use GET instead of HEAD: some proxies block large files only when their content is
        # requested.
        with http_stream_backoff(
            "GET", url, headers=headers, timeout=seconds, max_retries=MAX_RETRIES
        ) as reply:
            hf_raise_for_status(reply)
            return int(reply.headers.get("Content-Length", 0))
    except Exception as error:
        _raise_if_busy(error)
        raise OSError(f"{name} on huggingface.co: {error}") from error


def _raise_if_busy(error: Exception) -> None:
    status = error.response.status_code if hasattr(error, "response") else 0
    if status in (408, 429) or status >= 500 or type(error).__name__ in _INTERRUPTIONS:
        message = f"huggingface.co is busy ({error}). Run the same command again later"
        raise BusyHubError(message) from error


def writable_cache() -> Path:
    """Return the folder for downloads: the hub's cache, unless that is read-only."""
    from huggingface_hub import constants

    usual = Path(constants.HF_HUB_CACHE)
    return usual if is_writable(usual) else FALLBACK_CACHE.absolute()


def _local_file(model: str, name: str) -> Path | None:
    if Path(model).is_dir():
        return Path(model) / name
    from huggingface_hub import try_to_load_from_cache

    repository, revision = split_revision(model)
    caches = None, FALLBACK_CACHE.absolute()  # None is the hub's own cache.
    paths = (try_to_load_from_cache(repository, name, cache, revision) for cache in caches)
    return next((Path(path) for path in paths if isinstance(path, str)), None)

"""Files of pretrained models: in a folder, or on huggingface.co as `OWNER/NAME[@REVISION]`."""

import logging
import os
import time
from contextlib import suppress
from pathlib import Path
from typing import Any

from pipelines.io.user_cache import FALLBACK, is_writable

# The commits of the models that the presets and docs name. Never change one: content hashes and
# trained models store only the name.
REVISIONS = {
    "facebook/dinov2-small": "ed25f3a31f01632728cabb09d1542f84ab7b0056",
    "facebook/vjepa2-vitl-fpc64-256": "b3c1679b7c34d3255ef3547f27c7b226aefab26f",
    "microsoft/xclip-base-patch32": "a2e27a78a2b5d802e894b8a1ef14f3a8ce490963",
    "timm/mobilenetv3_large_100.ra_in1k": "96f46a1c52932f27492dff66c72378eb99b443a7",
    "timm/resnet50.tv_in1k": "78f3ecfdb38e06d9b8397f662e7ab8fee96026fa",
}
NAME_PATTERN = r"\w[\w.-]*/[\w.-]+(@\w[\w./-]*)?"
# The statuses after which the hub's client waits and tries again.
BUSY_STATUSES = (408, 429, 500, 502, 503, 504)
# That client's pauses between attempts.
RETRY_SECONDS = (1, 2, 4, 8, 8)
# A machine that gets no connection after this many pauses is offline.
MAX_CONNECT_RETRIES = 2
# Errors of an established connection, by name, since the HTTP library depends on the client.
_INTERRUPTIONS = ("ReadError", "ReadTimeout", "RemoteProtocolError", "WriteError", "WriteTimeout")

log = logging.getLogger(__name__)

# The hub's HTTP library, whose name depends on its version, logs every request.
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
    return Path(
        hf_hub_download(repository, name, revision=revision, cache_dir=cache, tqdm_class=bar)
    )


def size_to_fetch(model: str, name: str = "model.safetensors") -> int:
    """Return the number of bytes to download.

    This waits for a busy hub as its client does, but fails fast without a connection.

    Raises:
        BusyHubError: If the hub stays busy.
        OSError: If the file is unavailable for another reason.
    """
    if _local_file(model, name):
        return 0
    from huggingface_hub import hf_hub_url
    from huggingface_hub.errors import HfHubHTTPError, OfflineModeIsEnabled

    repository, revision = split_revision(model)
    url = hf_hub_url(repository, name, revision=revision)
    was_reached, num_retries = False, 0
    while True:
        try:
            return _remote_size(url)
        except HfHubHTTPError as error:
            status = error.response.status_code
            if status in BUSY_STATUSES or status >= 500:
                raise BusyHubError(f"huggingface.co is busy (HTTP {status})") from error
            raise OSError(f"{name} on huggingface.co: {error}") from error
        except OfflineModeIsEnabled as error:
            raise OSError(f"{name} on huggingface.co: {error}") from error
        except Exception as error:
            was_reached |= type(error).__name__ in _INTERRUPTIONS
            if not was_reached and num_retries == MAX_CONNECT_RETRIES:
                raise OSError(f"{name} on huggingface.co: {error}") from error
            if num_retries == len(RETRY_SECONDS):
                raise BusyHubError(f"requests to huggingface.co keep failing ({error})") from error
            log.info("No answer from huggingface.co (%s); trying again", error)
        time.sleep(RETRY_SECONDS[num_retries])
        num_retries += 1


def _remote_size(url: str) -> int:
    from huggingface_hub import constants, get_hf_file_metadata
    from huggingface_hub.utils import (  # type: ignore[attr-defined]
        build_hf_headers,
        hf_raise_for_status,
        http_stream_backoff,
    )

    seconds = constants.HF_HUB_DOWNLOAD_TIMEOUT
    # Some proxies block large files only when their content is requested.
    with http_stream_backoff(
        "GET",
        url,
        headers=build_hf_headers(),
        timeout=seconds,
        retry_on_exceptions=(),
        retry_on_status_codes=BUSY_STATUSES,
    ) as reply:
        hf_raise_for_status(reply)
        next(reply.iter_raw())
    return get_hf_file_metadata(url, timeout=seconds, retry_on_errors=True).size or 0


def writable_cache() -> Path:
    """Return the folder for downloads, or raise OSError."""
    usual, fallback = _caches()
    if is_writable(usual):
        return usual
    if not is_writable(fallback):
        raise OSError(f"cannot write to {usual}; set HF_HOME to a writable folder")
    # The client for large files has a cache of its own.
    os.environ.setdefault("HF_XET_CACHE", str(fallback.with_name("xet")))
    return fallback


def _caches() -> tuple[Path, Path]:
    from huggingface_hub import constants

    # The client fails on every request if it can't look for a token, as in another user's home.
    try:
        with suppress(FileNotFoundError):
            Path(constants.HF_TOKEN_PATH).stat()
    except OSError:
        constants.HF_TOKEN_PATH = os.devnull
    return Path(constants.HF_HUB_CACHE), FALLBACK.absolute() / "huggingface/hub"


def _local_file(model: str, name: str) -> Path | None:
    if Path(model).is_dir():
        return Path(model) / name
    from huggingface_hub import try_to_load_from_cache

    repository, revision = split_revision(model)
    paths = (try_to_load_from_cache(repository, name, cache, revision) for cache in _caches())
    return next((Path(path) for path in paths if isinstance(path, str)), None)

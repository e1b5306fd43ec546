"""Download a file over HTTP, resuming where an earlier attempt stopped."""

import hashlib
import http.client
import logging
import os
import ssl
import time
import urllib.error
import urllib.request
from collections.abc import Callable
from pathlib import Path

from pipelines.io.errors import PipelineError

BLOCK_BYTES = 1 << 20
TIMEOUT_SECONDS = 60
# Delays between consecutive attempts that make no progress.
RETRY_SECONDS = (1, 5, 20)
WEB_PAGE = "expected a file, found a web page; it may have moved"
# OpenSSL's verification errors that trusting another certificate authority would not fix: a
# certificate that is not yet valid, has expired, or is for another host or IP address.
_SERVER_FAULTS = (9, 10, 62, 64)

log = logging.getLogger(__name__)


class DownloadError(PipelineError):
    """A download failed or returned the wrong content."""


class UnreachableError(DownloadError):
    """The connection failed in all attempts."""


class _ConnectionFailedError(Exception):
    """A transient failure, worth retrying."""


def remote_size(url: str, checksum: str = "") -> int | None:
    """Return a file's size if the server states it; raise a DownloadError for a dead URL."""
    has_sha256 = checksum.startswith("sha256:")
    try:
        try:
            response = _open(urllib.request.Request(url, method="HEAD"), has_sha256)
        except DownloadError, _ConnectionFailedError:
            # Some servers refuse HEAD requests only.
            response = _open(urllib.request.Request(url), has_sha256)
    except _ConnectionFailedError as error:
        raise _unreachable(url, error) from error
    with response:
        return _content_length(response)


def _unreachable(url: str, error: Exception) -> UnreachableError:
    return UnreachableError(
        f"cannot download {url}: {error}. Check the connection, and https_proxy if you need a "
        "proxy; the same command resumes the download"
    )


def is_web_page(path: Path) -> bool:
    with path.open("rb") as file:
        return file.read(256).lstrip().lower().startswith((b"<!doctype html", b"<html"))


def partial_path(path: Path) -> Path:
    return path.with_name(f"{path.name}.part")


def fetch(
    url: str, path: Path, checksum: str = "", report: Callable[[int], None] = lambda _: None
) -> None:
    """Download `url` to `path`, which is created only once the download is verified.

    `checksum` is "ALGORITHM:HEX" or "". `report` is called with the number of bytes on disk.
    """
    partial = partial_path(path)
    partial.parent.mkdir(parents=True, exist_ok=True)
    partial.touch()
    most_bytes, pauses = partial.stat().st_size, list(RETRY_SECONDS)
    while True:
        try:
            _continue(url, partial, checksum.startswith("sha256:"), report)
            break
        except _ConnectionFailedError as error:
            if (size := partial.stat().st_size) > most_bytes:
                most_bytes, pauses = size, list(RETRY_SECONDS)
            if not pauses:
                raise _unreachable(url, error) from error
            time.sleep(pauses.pop(0))
    if is_web_page(partial):
        partial.unlink()
        raise DownloadError(f"{url}: {WEB_PAGE}")
    if mismatch := checksum_mismatch(partial, checksum):
        partial.unlink()
        raise DownloadError(f"{url}: {mismatch}; the download was deleted")
    partial.replace(path)


def checksum_mismatch(path: Path, checksum: str) -> str:
    """Verify a file against an optional "ALGORITHM:HEX" checksum; return an error text or ""."""
    if not checksum:
        return ""
    algorithm, expected = checksum.split(":")
    with path.open("rb") as file:
        digest = hashlib.file_digest(file, lambda: hashlib.new(algorithm, usedforsecurity=False))
    actual = digest.hexdigest()
    return "" if actual == expected else f"expected {algorithm} {expected}, found {actual}"


def _continue(url: str, partial: Path, has_sha256: bool, report: Callable[[int], None]) -> None:
    """Append the missing bytes to a partial file."""
    start = partial.stat().st_size
    # Requesting the last byte again keeps the range valid if the file is already complete.
    start = max(0, start - 1)
    request = urllib.request.Request(url, headers={"Range": f"bytes={start}-"} if start else {})
    try:
        response = _open(request, has_sha256)
    except DownloadError as error:
        if getattr(error.__cause__, "code", None) != 416:
            raise
        partial.write_bytes(b"")
        raise _ConnectionFailedError("the file on the server has become shorter") from error
    with response, partial.open("r+b") as file:
        if response.status != 206:
            start = 0
        elif not response.headers.get("Content-Range", "").startswith(f"bytes {start}-"):
            raise DownloadError(f"{url}: the server sent another range than bytes {start}-")
        length = _content_length(response)
        file.truncate(start)
        file.seek(0, os.SEEK_END)
        while block := _read(response):
            file.write(block)
            report(file.tell())
        if length is not None and file.tell() != start + length:
            raise _ConnectionFailedError(f"got {file.tell()} of {start + length} bytes")


def _read(response: http.client.HTTPResponse) -> bytes:
    """Read a block, raising network errors as transient to separate them from disk errors."""
    try:
        return response.read1(BLOCK_BYTES)
    except (OSError, http.client.HTTPException) as error:
        raise _ConnectionFailedError(error) from error


def _content_length(response: http.client.HTTPResponse) -> int | None:
    length = response.headers.get("Content-Length", "")
    return int(length) if length.isdecimal() else None


def _open(
    request: urllib.request.Request, has_sha256: bool = False, context: ssl.SSLContext | None = None
) -> http.client.HTTPResponse:
    url = request.full_url
    try:
        response = urllib.request.urlopen(request, timeout=TIMEOUT_SECONDS, context=context)
    except urllib.error.HTTPError as error:
        error.close()
        if error.code >= 500 or error.code in (408, 429):
            raise _ConnectionFailedError(error) from error
        raise DownloadError(f"{url} is not available ({error}); it may have moved") from error
    except (OSError, http.client.HTTPException) as error:
        reason = getattr(error, "reason", error)
        if not isinstance(reason, ssl.SSLCertVerificationError):
            raise _ConnectionFailedError(reason) from error
        if not has_sha256:
            remedy = (
                "Check this computer's clock; otherwise only the server's owner can fix this"
                if reason.verify_code in _SERVER_FAULTS
                else "If a proxy of your institution signs the connections, set the environment "
                "variable SSL_CERT_FILE to the PEM file of its certificate authority"
            )
            raise DownloadError(
                f"cannot download {url}: its certificate is not trusted ({reason.verify_message}). "
                f"{remedy}"
            ) from error
        # UCF101's server is known to use certificates that Python cannot verify.
        log.warning("%s: the certificate can't be verified; the file's SHA-256 is checked", url)
        unverified = ssl.create_default_context()
        unverified.check_hostname, unverified.verify_mode = False, ssl.CERT_NONE
        return _open(request, context=unverified)
    if response.headers.get_content_type() == "text/html":
        response.close()
        raise DownloadError(f"{url}: {WEB_PAGE}")
    return response

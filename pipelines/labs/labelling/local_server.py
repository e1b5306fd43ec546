"""An HTTP server that only this computer's browser can use.

It listens on localhost, and every URL contains a secret token that other websites can't know.
"""

import hmac
import logging
import os
import secrets
import sys
import threading
import webbrowser
from collections.abc import Callable, Mapping
from contextlib import suppress
from typing import Any, NoReturn

import cv2
import msgspec
from werkzeug.exceptions import BadRequest, Conflict, NotFound, PreconditionFailed
from werkzeug.routing import Map, Rule
from werkzeug.serving import BaseWSGIServer, make_server
from werkzeug.wrappers import Request, Response

from pipelines.io.errors import OutdatedEditError, PipelineError
from pipelines.io.system import has_display

HOST = "127.0.0.1"
OPENING = "Open this URL. Labels are saved immediately; Ctrl-C quits."
HEADERS = {
    "Cache-Control": "no-store",
    "Content-Security-Policy": "default-src 'none'; img-src 'self'; connect-src 'self'; "
    "style-src 'unsafe-inline'; script-src 'self' 'unsafe-inline'",
    "Referrer-Policy": "no-referrer",
}
# A route handler: it receives the URL's parameters and, for POST, the request body.
Handler = Callable[..., Response]


class LocalRequest(Request):
    """A request whose Host header must be local, to prevent DNS rebinding."""

    trusted_hosts = [HOST, "localhost"]  # noqa: RUF012 - a list in werkzeug
    max_content_length = 2_000_000  # One edit may merge thousands of events.


def local_server(handlers: Mapping[str, Handler], token: str) -> BaseWSGIServer:
    """Create a server on a free port; call its `serve_forever` to run it.

    `handlers` maps routes such as "GET film/<int:number>" to handlers. POST handlers receive the
    body as `sent`, and return only once the change is stored. What they raise decides what the
    page offers (see ask.js): after an `OutdatedEditError` to reload, after `BadRequest` nothing,
    and after any other error to try again.
    """
    logging.getLogger("werkzeug").setLevel(logging.WARNING)
    rules = [(name, *name.split(" ")) for name in handlers]
    routes = Map([Rule(f"/<token>/{path}", endpoint=n, methods=[how]) for n, how, path in rules])

    @LocalRequest.application
    def answer(request: Request) -> Response:
        # Reading `request.host` makes werkzeug reject an untrusted Host header.
        name, given = routes.bind(request.host).match(request.path, request.method)
        numbers = {key: value for key, value in given.items() if key != "token"}
        if not hmac.compare_digest(given["token"].encode(), token.encode()):
            raise NotFound
        sent = {"sent": request.get_data()} if request.method == "POST" else {}
        try:
            response = handlers[name](**numbers, **sent)
        except OutdatedEditError as error:
            raise PreconditionFailed(str(error)) from error
        except PipelineError as error:
            raise Conflict(str(error)) from error
        except OSError as error:
            message = f"{error.filename}: {error.strerror}" if error.filename else str(error)
            raise Conflict(message) from error
        response.headers.update(HEADERS)
        return response

    return make_server(HOST, 0, answer, threaded=True)


def serve(
    handlers: Mapping[str, Handler],
    opening: str,
    closing: str,
    *workers: Callable[[], None],
    on_exit: Callable[[], None] = lambda: None,
) -> NoReturn:
    """Start `workers` in threads, open the browser and serve until Ctrl-C; then exit.

    `opening` is printed below the URL, and `closing` at the end.
    """
    cv2.setNumThreads(1)  # Parallelism is across videos, not within OpenCV.
    for worker in workers:
        threading.Thread(target=worker, daemon=True).start()
    token = secrets.token_urlsafe(16)
    server = local_server(handlers, token)
    url = f"http://{HOST}:{server.port}/{token}/"
    sys.stdout.write(f"{url}\n{opening}\n")
    sys.stdout.flush()
    # Without a display, a text browser would take over the terminal.
    if has_display():
        webbrowser.open(url)
    with suppress(KeyboardInterrupt):
        server.serve_forever()
    sys.stdout.write(f"\n{closing}\n")
    sys.stdout.flush()
    on_exit()
    # Exit without waiting for the worker threads; all labels are already saved.
    os._exit(0)


def decoded[Sent: msgspec.Struct](sent: bytes, kind: type[Sent]) -> Sent:
    try:
        return msgspec.json.decode(sent, type=kind)
    except msgspec.DecodeError as error:
        raise BadRequest(str(error)) from error


def as_json(content: Any) -> Response:  # noqa: ANN401 - any JSON value
    return Response(msgspec.json.encode(content), mimetype="application/json")

"""Answers the browser of this computer, and nobody else.

Only under an address with a random word, which no other page knows.
"""

import hmac
import logging
from collections.abc import Callable, Mapping
from typing import Any, TypeVar

import msgspec
from werkzeug.exceptions import BadRequest, Conflict, NotFound
from werkzeug.routing import Map, Rule
from werkzeug.serving import BaseWSGIServer, make_server
from werkzeug.wrappers import Request, Response

from pipelines.io.errors import PipelineError

HOST = "127.0.0.1"
HEADERS = {
    "Cache-Control": "no-store",
    "Content-Security-Policy": "default-src 'none'; img-src 'self'; connect-src 'self'; "
    "style-src 'unsafe-inline'; script-src 'unsafe-inline'",
    "Referrer-Policy": "no-referrer",
}
Sent = TypeVar("Sent", bound=msgspec.Struct)
# Gets the numbers in the address, and what was sent.
Handler = Callable[..., Response]


class LocalRequest(Request):
    """A request to a name of this computer. A site may point its own name here; that fails."""

    trusted_hosts = [HOST, "localhost"]  # noqa: RUF012 - a list in werkzeug
    max_content_length = 10_000


def local_server(answers: Mapping[str, Handler], word: str) -> BaseWSGIServer:
    """A server on a free port; its `serve_forever` answers.

    `answers` are called by addresses such as "GET film/<int:number>"; those for POST get a
    `sent` body.
    """
    logging.getLogger("werkzeug").setLevel(logging.WARNING)
    rules = [(name, *name.split(" ")) for name in answers]
    addresses = Map([Rule(f"/<word>/{path}", endpoint=n, methods=[how]) for n, how, path in rules])

    @LocalRequest.application
    def answer(request: Request) -> Response:
        # Reading the host checks it.
        name, given = addresses.bind(request.host).match(request.path, request.method)
        numbers = {key: value for key, value in given.items() if key != "word"}
        if not hmac.compare_digest(given["word"].encode(), word.encode()):
            raise NotFound
        sent = {"sent": request.get_data()} if request.method == "POST" else {}
        try:
            response = answers[name](**numbers, **sent)
        except PipelineError as error:
            raise Conflict(str(error)) from error
        response.headers.update(HEADERS)
        return response

    return make_server(HOST, 0, answer, threaded=True)


def decoded(sent: bytes, kind: type[Sent]) -> Sent:
    try:
        return msgspec.json.decode(sent, type=kind)
    except msgspec.DecodeError as error:
        raise BadRequest(str(error)) from error


def as_json(content: Any) -> Response:  # noqa: ANN401 - whatever JSON can have
    return Response(msgspec.json.encode(content), mimetype="application/json")

"""Serves Lambda's Invoke request, with one process per connection."""

import hmac
import http.server
import json
import logging
import re
import signal
import socket
import socketserver
import time
import urllib.parse
from collections.abc import Mapping
from http import HTTPStatus

from .environment import Context, function_arn
from .functions import Function
from .invocation import invoke

# Lambda API, Invoke. The function is a name or an ARN.
INVOKE = re.compile(r"/2015-03-31/functions/((?:arn:[^/]*:function:)?([\w-]+))/invocations", re.ASCII)
EVENT_BYTES_MAX = 64 * 1024
# For the whole request, so that slow clients without the token cannot occupy every process.
REQUEST_SECONDS_MAX = 3
# Lambda's longest timeout.
TIMEOUT_SECONDS_MAX = 900
# Further connections wait in the listen queue.
INVOCATIONS_MAX = 64

log = logging.getLogger(__name__)


class Runner(socketserver.ForkingTCPServer):
    allow_reuse_address = True
    block_on_close = False
    max_children = INVOCATIONS_MAX
    request_queue_size = socket.SOMAXCONN

    def __init__(self, address: tuple[str, int], functions: Mapping[str, Function], token: bytes) -> None:
        self.address_family = socket.AF_INET6 if ":" in address[0] else socket.AF_INET
        self.functions = functions
        self.authorization = b"Bearer " + token
        super().__init__(address, Request)


class Request(http.server.BaseHTTPRequestHandler):
    server: Runner
    timeout = REQUEST_SECONDS_MAX

    def setup(self) -> None:
        # A restarted runner must be able to bind the port while this process still runs.
        self.server.socket.close()
        signal.alarm(REQUEST_SECONDS_MAX)
        super().setup()

    def do_POST(self) -> None:
        length = self.headers.get("Content-Length", "")
        if not re.fullmatch("[0-9]{1,9}", length) or int(length) > EVENT_BYTES_MAX:
            return self.refuse(HTTPStatus.BAD_REQUEST, f"send a Content-Length of at most {EVENT_BYTES_MAX}")
        body = self.rfile.read(int(length))
        if not hmac.compare_digest(self.headers.get("Authorization", "").encode(), self.server.authorization):
            return self.refuse(HTTPStatus.FORBIDDEN, "wrong or missing token; set token_file in [[rotation]]")
        seconds = self.headers.get("X-Strongroom-Timeout-Seconds", str(TIMEOUT_SECONDS_MAX))
        if not re.fullmatch("[0-9]{1,3}", seconds) or not 0 < int(seconds) <= TIMEOUT_SECONDS_MAX:
            return self.refuse(HTTPStatus.BAD_REQUEST, f"the timeout must be 1 to {TIMEOUT_SECONDS_MAX} seconds")
        if self.headers.get("X-Amz-Invocation-Type", "RequestResponse") != "RequestResponse":
            return self.refuse(HTTPStatus.BAD_REQUEST, "the only supported invocation type is RequestResponse")
        match = INVOKE.fullmatch(urllib.parse.unquote(self.path))
        if not match or match[2] not in self.server.functions:
            return self.refuse(HTTPStatus.NOT_FOUND, "no such function; add it with --function")
        try:
            event = json.loads(body)
        except (ValueError, RecursionError):
            return self.refuse(HTTPStatus.BAD_REQUEST, "the event is not JSON")
        signal.alarm(0)
        return self.run(Context(match[2], function_arn(match[1], event), time.monotonic() + int(seconds)), event)

    def run(self, context: Context, event: object) -> None:
        name = context.function_name
        result = invoke(self.server.functions[name], event, context, self.connection)
        step = [event.get("Step"), event.get("SecretId")] if isinstance(event, dict) else []
        if result.error is None:
            log.info("%s %s succeeded", name, json.dumps(step))
            self.respond(HTTPStatus.OK, result.payload, {})
        else:
            log.error("%s %s failed: %s", name, json.dumps(step), json.dumps(result.error))
            self.respond(HTTPStatus.OK, result.payload, {"X-Amz-Function-Error": "Unhandled"})

    def refuse(self, status: HTTPStatus, message: str) -> None:
        log.error("refused %s: %s", json.dumps(self.path[:200]), message)
        self.respond(status, json.dumps({"Type": "User", "Message": message}), {})

    def respond(self, status: HTTPStatus, payload: str, headers: dict[str, str]) -> None:
        body = payload.encode()
        try:
            self.send_response_only(status)
            for name, value in {"Content-Type": "application/json", "Content-Length": len(body), **headers}.items():
                self.send_header(name, str(value))
            self.end_headers()
            self.wfile.write(body)
        except ConnectionError:
            log.warning("the caller disconnected before the response")

"""An HTTP proxy on loopback that makes an S3 store fail, stall or accept data slowly."""

import collections
import contextlib
import http.client
import random
import socket
import threading
import time
from collections.abc import Callable

from relay import Relay

# The store has executed a request whose answer is lost, cut or withheld.
FAILURES = ["503", "500", "closed", "lost answer", "cut answer"]
STALLS = ["withheld request", "withheld answer"]
_CODES = {"503": "SlowDown", "500": "InternalError", "403": "InvalidObjectState"}


class FaultyProxy(Relay):
    """`choose` gets each request line, and returns one of the faults, "403" for an archived object, or None."""

    def __init__(self, target: int) -> None:
        self.choose: Callable[[str], str | None] = lambda _: None
        self.upload_bytes_per_second = float("inf")
        self.counts: collections.Counter[str | None] = collections.Counter()
        super().__init__(target)

    def fail_at_random(self, seed: int) -> None:
        """Of every 100 requests, five fail and one stalls."""
        choices = random.Random(seed)
        plan: list[str | None] = []

        def choose(_: str) -> str | None:
            with lock:
                if not plan:
                    plan.extend(choices.sample([*FAILURES, choices.choice(STALLS), *[None] * 94], 100))
                return plan.pop()

        lock = threading.Lock()
        self.choose = choose

    def _serve(self, client: socket.socket) -> None:
        store = http.client.HTTPConnection(*self.destination())
        errors = contextlib.suppress(OSError, http.client.HTTPException)
        with errors, client, contextlib.closing(store), client.makefile("rb") as source:
            while line := source.readline().decode():
                headers = dict(http.client.parse_headers(source))
                length = int(headers.get("content-length", 0))
                body = source.read(length)
                if len(body) < length:
                    return
                time.sleep(length / self.upload_bytes_per_second)
                fault = self.choose(line)
                self.counts[fault] += 1
                if fault in _CODES:
                    client.sendall(_encode(int(fault), [], f"<Error><Code>{_CODES[fault]}</Code></Error>".encode()))
                    continue
                if fault not in ("closed", "withheld request"):
                    method, path, _ = line.split()
                    store.request(method, path, body or None, headers)
                    response = store.getresponse()
                    answer = _encode(response.status, response.getheaders(), response.read())
                    client.sendall({None: answer, "cut answer": answer[:-10]}.get(fault, b""))
                if fault in STALLS:
                    source.read()
                if fault:
                    return


def _encode(status: int, headers: list[tuple[str, str]], body: bytes) -> bytes:
    framing = ("content-length", "transfer-encoding")
    lines = [f"{name}: {value}" for name, value in headers if name.lower() not in framing]
    return "\r\n".join([f"HTTP/1.1 {status} ", *lines, f"Content-Length: {len(body)}", "", ""]).encode() + body

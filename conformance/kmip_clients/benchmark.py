"""Measures Get beside PyKMIP's server, and Locate by name on a large and a small server.

Usage: benchmark.py FOLDER OBJECTS ROUNDS SECONDS. It prints a line of JSON for each round. Requests are encoded
beforehand, so that the client is not the limit, and every response is checked.
"""

import contextlib
import json
import os
import random
import signal
import ssl
import statistics
import subprocess
import sys
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from kmip_gateway import Gateway, Identity, development, self_signed
from kmip_objects import create, creation, material
from kmip_wire import attributes, connect, request, step
from pages import free_ports

READERS, WRITERS = 4, 48
LOOKUPS = 2000
PLACEHOLDER = "key-#######"
# A response ends with this many bytes of an identifier and its padding.
IDENTIFIER_BYTES = 40
SUCCESS = bytes.fromhex("42007f050000000400000000")


def receive(stream: ssl.SSLSocket) -> bytes:
    response = b""
    while len(response) < 8 + int.from_bytes(response[4:8]):
        part = stream.recv(4096)
        assert part, "the server closed the connection"
        response += part
    assert SUCCESS in response, response
    return response


def exchange(stream: ssl.SSLSocket, template: bytes, number: int) -> bytes:
    """Sends a request about the key with this number, and returns the identifier in the response."""
    stream.sendall(template.replace(PLACEHOLDER.encode(), b"key-%07d" % number))
    return receive(stream)[-IDENTIFIER_BYTES:]


class Space:
    """A server with one client that has `count` keys."""

    def __init__(self, stack: contextlib.ExitStack, folder: Path, count: int) -> None:
        folder.mkdir()
        dev = stack.enter_context(development(folder))
        self.server, self.identity, self.keys = dev.gateway, dev.enroll("load"), [b""] * count
        with ThreadPoolExecutor(WRITERS) as pool:
            list(pool.map(self._fill, range(WRITERS)))

    def _fill(self, first: int) -> None:
        template = request(4, creation(PLACEHOLDER))
        with connect(self.server, self.identity) as client:
            for number in range(first, len(self.keys), WRITERS):
                self.keys[number] = exchange(client.stream, template, number)

    def lookups(self) -> Iterator[float]:
        """Yields the microseconds of each Locate."""
        template = request(4, step("locate", attribute=attributes({"Name": PLACEHOLDER})))
        with connect(self.server, self.identity) as client:
            for number in random.choices(range(len(self.keys)), k=LOOKUPS):
                start = time.perf_counter()
                assert exchange(client.stream, template, number) == self.keys[number]
                yield (time.perf_counter() - start) * 1e6


def start_pykmip(stack: contextlib.ExitStack, folder: Path) -> tuple[Gateway, Identity]:
    identity, [port], log = self_signed(folder), free_ports(1), folder / "log"
    settings = {
        "hostname": "127.0.0.1",
        "port": port,
        "certificate_path": identity.certificate,
        "key_path": identity.key,
        "ca_path": identity.certificate,
        "auth_suite": "TLS1.2",
        "enable_tls_client_auth": False,
        "policy_path": folder,
        "database_path": folder / "objects.db",
        "logging_level": "WARNING",
    }
    (folder / "conf").write_text("[server]\n" + "".join(f"{key}={value}\n" for key, value in settings.items()))
    line = [sys.executable, "-Wignore", "-m", "kmip.services.server.server", "-f", str(folder / "conf"), "-l", str(log)]
    process = stack.enter_context(subprocess.Popen(line, stdout=sys.stderr, text=True, start_new_session=True))
    stack.callback(os.killpg, process.pid, signal.SIGKILL)
    server = Gateway(port, identity.certificate, log, process)
    while process.poll() is None:
        with contextlib.suppress(ConnectionRefusedError), connect(server, identity):
            return server, identity
        time.sleep(0.1)
    raise RuntimeError(f"PyKMIP's server ended; see {log}")


def get_rate(server: Gateway, identity: Identity, name: str, seconds: int) -> float:
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(connect(server, identity)) for _ in range(READERS)]
        key = create(clients[0], name)
        expected, message = material(clients[0], key), request(4, step("get", unique_identifier=key))
        count, start = 0, time.perf_counter()
        while time.perf_counter() - start < seconds:
            for client in clients:
                client.stream.sendall(message)
            assert all(expected in receive(client.stream) for client in clients)
            count += READERS
        return count / (time.perf_counter() - start)


def main() -> None:
    folder, (objects, rounds, seconds) = Path(sys.argv[1]), map(int, sys.argv[2:])
    with contextlib.ExitStack() as stack:
        large, small = Space(stack, folder / "large", objects), Space(stack, folder / "small", max(objects // 10, 1))
        peers = [("get_pykmip", start_pykmip(stack, folder / "pykmip")), ("get_ours", (small.server, small.identity))]
        for number in range(rounds):
            figures = {name: get_rate(*peer, f"round-{number}", seconds) for name, peer in peers}
            peers.reverse()
            pairs = list(zip(large.lookups(), small.lookups(), strict=True))
            figures["locate_large"], figures["locate_small"] = map(statistics.median, zip(*pairs, strict=True))
            print(json.dumps(figures, separators=(",", ":")))


if __name__ == "__main__":
    main()

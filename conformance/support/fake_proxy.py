"""An XKS proxy written from the specification, independent of Strongroom's. Tests can make it misbehave."""

import base64
import contextlib
import hashlib
import hmac
import http.server
import json
import os
import pathlib
import re
import socket
import ssl
import subprocess
import threading
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from typing import Any, Self

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

Json = dict[str, Any]

CREDENTIAL = {"AccessKeyId": "ABCDEFGHIJKLMNOPQRST", "RawSecretAccessKey": "a" * 43}
ROUTE = re.compile(r"(?P<prefix>.*)/kms/xks/v1/(health|keys/(?P<key>[^/]+)/(metadata|encrypt|decrypt))")
AUTHORIZATION = re.compile(
    r"AWS4-HMAC-SHA256 Credential=(\w+)/(\d{8}/[\w-]+/kms-xks-proxy/aws4_request), "
    r"SignedHeaders=host;x-amz-date, Signature=(\w+)"
)


@dataclass
class Response:
    status: int
    body: Json | bytes
    headers: dict[str, str] = field(default_factory=dict)


# Receives the correct response, and returns the one to send, or None to send nothing.
Fault = Callable[[Response], Response | None]


@dataclass
class ExternalKey:
    material: bytes = field(default_factory=lambda: os.urandom(32))
    spec: str = "AES_256"
    usage: tuple[str, ...] = ("ENCRYPT", "DECRYPT")
    status: str = "ENABLED"
    iv_bytes: int = 12
    metadata: bytes = b""


def encode(data: bytes) -> str:
    return base64.b64encode(data).decode()


def error(status: int, name: str) -> Response:
    return Response(status, {"errorName": f"{name}Exception", "errorMessage": "private to the proxy"})


def self_signed(folder: pathlib.Path, name: str, *hosts: str) -> tuple[pathlib.Path, pathlib.Path]:
    """Writes a certificate for `hosts` and its key, and returns both paths."""
    certificate, key = folder / f"{name}.pem", folder / f"{name}.key"
    command = "openssl req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256 -addext basicConstraints=CA:FALSE"
    names = ",".join(f"DNS:{host}" for host in hosts)
    files = ["-out", str(certificate), "-keyout", str(key)]
    options = ["-subj", f"/CN={name}", "-addext", f"subjectAltName={names}"]
    subprocess.run([*command.split(), *options, *files], check=True, capture_output=True)
    return certificate, key


class FakeProxy:
    """Serves every path prefix but `/missing`, and creates keys on first use unless they are called `missing`."""

    def __init__(self, certificate: pathlib.Path, key: pathlib.Path, port: int) -> None:
        self.context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self.context.load_cert_chain(certificate, key)
        self.port = port
        self.secrets = {CREDENTIAL["AccessKeyId"]: CREDENTIAL["RawSecretAccessKey"]}
        self.keys: dict[str, ExternalKey] = {}
        self.requests: list[tuple[str, Json]] = []
        self.connections: list[socket.socket] = []
        self.fault: Fault | None = None
        self.faulty_key: str | None = None
        self.handshake_seconds = 0.0

    def __enter__(self) -> Self:
        self.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    def start(self) -> None:
        self.server = Listener(self)
        threading.Thread(target=self.server.serve_forever, args=(0.05,), daemon=True).start()

    def stop(self) -> None:
        self.server.shutdown()
        self.server.server_close()
        for connection in self.connections:
            with contextlib.suppress(OSError):
                socket.socket.shutdown(connection, socket.SHUT_RDWR)

    @contextlib.contextmanager
    def failing(self, fault: Fault, key: str | None = None) -> Iterator[None]:
        """Applies `fault` to the responses for `key`, or to all."""
        self.fault, self.faulty_key = fault, key
        try:
            yield
        finally:
            self.fault = None

    def respond(self, path: str, request: Json) -> Response | None:
        # Periodic checks can arrive during any test.
        if request.get("requestMetadata", {}).get("kmsOperation") != "KmsHealthCheck":
            self.requests.append((path, request))
        route = ROUTE.fullmatch(path)
        if not route or route["prefix"] == "/missing":
            return error(404, "InvalidUriPath")
        response = self.use_key(route["key"], route[4], request) if route["key"] else health("ACTIVE")
        fault = self.fault
        return fault(response) if fault and self.faulty_key in (None, route["key"]) else response

    def use_key(self, name: str, operation: str, request: Json) -> Response:
        if name == "missing":
            return error(404, "KeyNotFound")
        key = self.keys.setdefault(name, ExternalKey())
        if operation == "metadata":
            return Response(200, {"keySpec": key.spec, "keyUsage": key.usage, "keyStatus": key.status})
        if key.status != "ENABLED":
            return error(400, "InvalidState")
        aad = base64.b64decode(request.get("additionalAuthenticatedData", ""))
        data = base64.b64decode(request.get("plaintext") or request["ciphertext"])
        if len(aad) > 8192 or len(data) > 4300 or request["encryptionAlgorithm"] != "AES_GCM":
            return error(400, "Validation")
        return encrypt(key, data, aad) if operation == "encrypt" else decrypt(key, data, aad, request)


def health(status: str) -> Response:
    vendors = {"xksProxyVendor": "test", "xksProxyModel": "test 1", "ekmVendor": "test"}
    fleet = [{"id": "1", "model": "test 1", "healthStatus": status}]
    return Response(200, {"xksProxyFleetSize": 1, "ekmFleetDetails": fleet, **vendors})


def full_aad(aad: bytes, metadata: bytes) -> bytes:
    return len(aad).to_bytes(2) + aad + len(metadata).to_bytes(1) + metadata


def encrypt(key: ExternalKey, data: bytes, aad: bytes) -> Response:
    iv = os.urandom(key.iv_bytes)
    sealed = AESGCM(key.material).encrypt(iv, data, full_aad(aad, key.metadata))
    members = {
        "ciphertext": sealed[:-16],
        "authenticationTag": sealed[-16:],
        "initializationVector": iv,
        "ciphertextMetadata": key.metadata,
        "ciphertextDataIntegrityValue": hashlib.sha256(aad + key.metadata + iv + sealed).digest(),
    }
    return Response(200, {name: encode(value) for name, value in members.items() if value})


def decrypt(key: ExternalKey, data: bytes, aad: bytes, request: Json) -> Response:
    names = ("initializationVector", "authenticationTag", "ciphertextMetadata")
    iv, tag, metadata = (base64.b64decode(request.get(name, "")) for name in names)
    try:
        plaintext = AESGCM(key.material).decrypt(iv, data + tag, full_aad(aad, metadata))
    except InvalidTag:
        return error(400, "InvalidCiphertext")
    return Response(200, {"plaintext": encode(plaintext)})


class Listener(http.server.ThreadingHTTPServer):
    request_queue_size = 256

    def __init__(self, proxy: FakeProxy) -> None:
        super().__init__(("127.0.0.1", proxy.port), Handler)
        self.proxy = proxy

    def get_request(self) -> tuple[socket.socket, Any]:
        plain, address = self.socket.accept()
        plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        connection = self.proxy.context.wrap_socket(plain, server_side=True, do_handshake_on_connect=False)
        self.proxy.connections.append(connection)
        return connection, address


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    server: Listener

    def handle(self) -> None:
        time.sleep(self.server.proxy.handshake_seconds)
        with contextlib.suppress(OSError):
            super().handle()

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers["Content-Length"]))
        if self.is_authentic(body) and self.headers["Content-Type"] == "application/json":
            response = self.server.proxy.respond(self.path, json.loads(body))
        else:
            response = error(401, "AuthenticationFailed")
        if response is None:
            # The next read returns when KMS closes the connection.
            return
        content = response.body if isinstance(response.body, bytes) else json.dumps(response.body).encode()
        self.send_response(response.status)
        for name, value in ({"Content-Length": str(len(content))} | response.headers).items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(content)

    def is_authentic(self, body: bytes) -> bool:
        claim = AUTHORIZATION.fullmatch(self.headers["Authorization"])
        if not claim or claim[1] not in self.server.proxy.secrets:
            return False
        date = self.headers["X-Amz-Date"]
        headers = f"host:{self.headers['Host']}\nx-amz-date:{date}\n"
        canonical = "\n".join(["POST", self.path, "", headers, "host;x-amz-date", hashlib.sha256(body).hexdigest()])
        text = "\n".join(["AWS4-HMAC-SHA256", date, claim[2], hashlib.sha256(canonical.encode()).hexdigest()])
        key = f"AWS4{self.server.proxy.secrets[claim[1]]}".encode()
        for part in [*claim[2].split("/"), text]:
            key = hmac.digest(key, part.encode(), "sha256")
        return key.hex() == claim[3]

    def log_message(self, *_: object) -> None:
        pass

"""A client of the Tang protocol, and Debian's Tang server to compare with."""

import base64
import contextlib
import hashlib
import http.client
import json
import subprocess
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

from cryptography.hazmat.primitives.asymmetric import ec

Jwk = dict[str, Any]


def encode(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


def decode(text: str) -> bytes:
    return base64.urlsafe_b64decode(text + "==")


def new_point() -> Jwk:
    numbers = ec.generate_private_key(ec.SECP521R1()).public_key().public_numbers()
    x, y = (encode(number.to_bytes(66)) for number in (numbers.x, numbers.y))
    return {"alg": "ECMR", "kty": "EC", "crv": "P-521", "x": x, "y": y}


def thumbprint(key: Jwk, algorithm: str = "sha256") -> str:
    members = {name: key[name] for name in ("crv", "kty", "x", "y")}
    return encode(hashlib.new(algorithm, json.dumps(members, separators=(",", ":")).encode()).digest())


def send(url: str, body: Jwk | bytes | None = None, source: str = "127.0.0.1") -> tuple[int, bytes]:
    """Returns the status and body of the response to a GET, or to a POST of `body`."""
    target = urlsplit(url)
    content = json.dumps(body).encode() if isinstance(body, dict) else body
    with contextlib.closing(http.client.HTTPConnection(target.netloc, source_address=(source, 0))) as connection:
        connection.request("GET" if body is None else "POST", target.path, content)
        response = connection.getresponse()
        return response.status, response.read()


def recovery_url(address: str) -> str:
    """Returns the URL that unlocks a disk which is bound to `address` now."""
    status, advertisement = send(f"{address}/adv")
    assert status == 200
    keys = json.loads(decode(json.loads(advertisement)["payload"]))["keys"]
    [exchange] = [key for key in keys if key["alg"] == "ECMR"]
    return f"{address}/rec/{thumbprint(exchange)}"


class DebianTang:
    """`tangd` with new keys in `folder`."""

    def __init__(self, folder: Path) -> None:
        subprocess.run(["/usr/libexec/tangd-keygen", folder, "signing", "exchange"], capture_output=True, check=True)
        self.folder = folder
        self.key: Jwk = json.loads((folder / "exchange.jwk").read_text())

    def private_key(self) -> ec.EllipticCurvePrivateKey:
        return ec.derive_private_key(int.from_bytes(decode(self.key["d"])), ec.SECP521R1())

    def recover(self, key_id: str, point: Jwk) -> Jwk:
        body = json.dumps(point)
        head = f"POST /rec/{key_id} HTTP/1.1\r\nContent-Type: application/jwk+json\r\nContent-Length: {len(body)}"
        command: list[str | Path] = ["/usr/libexec/tangd", self.folder]
        done = subprocess.run(command, input=f"{head}\r\n\r\n{body}".encode(), capture_output=True, check=True)
        return dict(json.loads(done.stdout.partition(b"\r\n\r\n")[2]))

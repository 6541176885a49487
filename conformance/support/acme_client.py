"""A minimal ACME client (RFC 8555) that can also send the requests that stock clients never do."""

import base64
import hmac
import http.client
import json
import urllib.parse
from dataclasses import dataclass
from typing import Any

from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, padding, rsa
from cryptography.hazmat.primitives.asymmetric.utils import decode_dss_signature

Key = ec.EllipticCurvePrivateKey | rsa.RSAPrivateKey | ed25519.Ed25519PrivateKey
Json = dict[str, Any]
ECDSA: dict[int, hashes.HashAlgorithm] = {256: hashes.SHA256(), 384: hashes.SHA384(), 521: hashes.SHA512()}


def encode(data: bytes | Json) -> str:
    raw = data if isinstance(data, bytes) else json.dumps(data).encode()
    return base64.urlsafe_b64encode(raw).rstrip(b"=").decode()


def number(value: int, bits: int) -> bytes:
    return value.to_bytes((bits + 7) // 8)


def jwk(key: Key) -> Json:
    if isinstance(key, ed25519.Ed25519PrivateKey):
        return {"kty": "OKP", "crv": "Ed25519", "x": encode(key.public_key().public_bytes_raw())}
    if isinstance(key, rsa.RSAPrivateKey):
        public = key.public_key().public_numbers()
        return {"kty": "RSA", "n": encode(number(public.n, key.key_size)), "e": encode(number(public.e, 17))}
    point, bits = key.public_key().public_numbers(), key.key_size
    return {"kty": "EC", "crv": f"P-{bits}", "x": encode(number(point.x, bits)), "y": encode(number(point.y, bits))}


def algorithm(key: Key | bytes) -> str:
    if isinstance(key, ec.EllipticCurvePrivateKey):
        return f"ES{ECDSA[key.key_size].digest_size * 8}"
    return "HS256" if isinstance(key, bytes) else "RS256" if isinstance(key, rsa.RSAPrivateKey) else "EdDSA"


def signature(key: Key | bytes, message: bytes) -> bytes:
    if isinstance(key, bytes):
        return hmac.digest(key, message, "sha256")
    if isinstance(key, ed25519.Ed25519PrivateKey):
        return key.sign(message)
    if isinstance(key, rsa.RSAPrivateKey):
        return key.sign(message, padding.PKCS1v15(), hashes.SHA256())
    pair = decode_dss_signature(key.sign(message, ec.ECDSA(ECDSA[key.key_size])))
    return b"".join(number(half, key.key_size) for half in pair)


def sign(key: Key | bytes, header: Json, payload: Json | None) -> Json:
    """Returns a JWS. A key of bytes is a MAC key, and a payload of None is a POST-as-GET."""
    protected, content = encode({"alg": algorithm(key)} | header), "" if payload is None else encode(payload)
    signed = encode(signature(key, f"{protected}.{content}".encode()))
    return {"protected": protected, "payload": content, "signature": signed}


@dataclass
class Response:
    status: int
    headers: http.client.HTTPMessage
    body: bytes

    @property
    def json(self) -> Json:
        return dict(json.loads(self.body))

    @property
    def problem(self) -> str:
        assert self.headers["Content-Type"] == "application/problem+json", self.body
        assert self.json["status"] == self.status
        return str(self.json["type"]).removeprefix("urn:ietf:params:acme:error:")


def fetch(url: str, method: str = "GET", body: Json | None = None, media: str = "application/jose+json") -> Response:
    """Sends one request in plain HTTP."""
    parts = urllib.parse.urlsplit(url)
    connection = http.client.HTTPConnection(parts.netloc, timeout=60)
    try:
        target = f"{parts.path}?{parts.query}" if parts.query else parts.path
        connection.request(method, target, None if body is None else json.dumps(body), {"Content-Type": media})
        response = connection.getresponse()
        return Response(response.status, response.headers, response.read())
    finally:
        connection.close()


class Account:
    def __init__(self, directory_url: str, key: Key | None = None) -> None:
        self.directory = fetch(directory_url).json
        self.key = key or ec.generate_private_key(ec.SECP256R1())
        self.url: str | None = None

    def nonce(self) -> str:
        return str(fetch(self.directory["newNonce"], "HEAD").headers["Replay-Nonce"])

    def signed(self, url: str, payload: Json | None, header: Json | None = None) -> Json:
        signer = {"kid": self.url} if self.url else {"jwk": jwk(self.key)}
        return sign(self.key, {"url": url, "nonce": self.nonce()} | signer | (header or {}), payload)

    def post(self, url: str, payload: Json | None = None, header: Json | None = None) -> Response:
        return fetch(url, "POST", self.signed(url, payload, header))

    def binding(self, key_id: str, mac_key: str) -> Json:
        header = {"kid": key_id, "url": self.directory["newAccount"]}
        return sign(base64.urlsafe_b64decode(mac_key + "=="), header, jwk(self.key))

    def register(self, key_id: str, mac_key: str, **members: object) -> Response:
        payload = {"externalAccountBinding": self.binding(key_id, mac_key), **members}
        response = self.post(self.directory["newAccount"], payload)
        self.url = response.headers["Location"]
        return response

    def order(self, *names: str) -> Response:
        return self.post(self.directory["newOrder"], {"identifiers": [{"type": "dns", "value": it} for it in names]})

    def finalize(self, order: Response, csr_der: bytes) -> Response:
        return self.post(order.json["finalize"], {"csr": encode(csr_der)})

"""An imitated OpenID Connect issuer, for the faults that a real one cannot be made to have."""

import base64
import contextlib
import http.client
import json
import re
import threading
import time
import urllib.parse
from collections.abc import Callable, Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from console_server import policy
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from dev_server import Client

METADATA = "/.well-known/openid-configuration"


def _encode(part: object) -> str:
    return base64.urlsafe_b64encode(part if isinstance(part, bytes) else json.dumps(part).encode()).decode().rstrip("=")


def _key(name: str) -> Ed25519PrivateKey:
    return Ed25519PrivateKey.from_private_bytes(name.encode().ljust(32))


class Issuer(ThreadingHTTPServer):
    """Publishes the keys named in `keys`. `faults` replaces the status and body of a path; the status 0 hangs."""

    request_queue_size = 64

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        self.host = f"127.0.0.1:{self.server_port}"
        self.metadata = {"issuer": f"https://{self.host}", "jwks_uri": f"http://{self.host}/keys"}
        self.keys = ["first"]
        self.faults: dict[str, tuple[int, object]] = {}
        # The statuses of the next responses, each used once.
        self.next_statuses: list[int] = []
        self.connections = 0
        self.before_post: Callable[[], object] = lambda: None

    def verify_request(self, *_: object, **__: object) -> bool:
        self.connections += 1
        return True

    def table(self, seconds: int = 3600) -> str:
        return f"""
            [[oidc]]
            issuer = "https://{self.host}"
            audiences = ["app"]
            discovery_url = "http://{self.host}{METADATA}"
            refresh_seconds = {seconds}
        """

    def enable_sign_in(self) -> str:
        """Publishes a token endpoint that refuses all codes, and returns the table that follows `table`."""
        self.metadata["authorization_endpoint"] = f"http://{self.host}/authorize"
        self.metadata["token_endpoint"] = f"http://{self.host}/token"
        self.faults["/token"] = (400, {"error": "invalid_grant"})
        return '[oidc.sign_in]\nclient_id = "app"\nroles = [{ arn = "arn:aws:iam::000000000000:role/a" }]'

    def token(self, key: str, more_claims: dict[str, object] | None = None, /, **header: str) -> str:
        now = int(time.time())
        claims = {"iss": f"https://{self.host}", "sub": "job", "aud": "app", "iat": now, "exp": now + 3600}
        claims |= more_claims or {}
        signed = f"{_encode({'alg': 'EdDSA', 'kid': key} | header)}.{_encode(claims)}"
        return f"{signed}.{_encode(_key(key).sign(signed.encode()))}"

    def document(self, path: str) -> object:
        public = {name: _encode(_key(name).public_key().public_bytes_raw()) for name in self.keys}
        keys = [{"kty": "OKP", "crv": "Ed25519", "kid": name, "x": x} for name, x in public.items()]
        return self.metadata if path == METADATA else {"keys": keys}


class _Handler(BaseHTTPRequestHandler):
    server: Issuer

    def do_GET(self) -> None:
        status, document = self.server.faults.get(self.path, (200, self.server.document(self.path)))
        status = self.server.next_statuses.pop() if self.server.next_statuses else status
        with contextlib.suppress(OSError):
            if status == 0:
                self.rfile.read()
                return
            self.send_response(status)
            if status == 302:
                self.send_header("Location", str(document))
            body = json.dumps(document).encode()
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

    def do_POST(self) -> None:
        self.rfile.read(int(self.headers["Content-Length"]))
        self.server.before_post()
        self.do_GET()

    def log_message(self, *_: object, **__: object) -> None:
        pass


@contextlib.contextmanager
def running() -> Iterator[Issuer]:
    with Issuer() as issuer:
        threading.Thread(target=issuer.serve_forever, args=[0.05], daemon=True).start()
        try:
            yield issuer
        finally:
            issuer.shutdown()


def create_role(iam: Client, account: str, *hosts: str, subject: str = "job") -> str:
    """Creates a role that trusts one subject of these issuers, and returns its ARN."""
    statements = [
        {
            "Effect": "Allow",
            "Action": "sts:AssumeRoleWithWebIdentity",
            "Principal": {"Federated": f"arn:aws:iam::{account}:oidc-provider/{host}"},
            "Condition": {"StringEquals": {f"{host}:sub": subject}},
        }
        for host in hosts
    ]
    return str(iam.create_role(RoleName="job", AssumeRolePolicyDocument=policy(*statements))["Role"]["Arn"])


def post(endpoint: str, path: str, /, **form: str) -> tuple[int, str]:
    with contextlib.closing(http.client.HTTPConnection(endpoint.removeprefix("http://"), timeout=120)) as connection:
        connection.request(
            "POST",
            path,
            urllib.parse.urlencode(form),
            {"Content-Type": "application/x-www-form-urlencoded"},
        )
        response = connection.getresponse()
        return response.status, response.read().decode()


def assume(endpoint: str, role: str, token: str, name: str = "job") -> str:
    """Calls AssumeRoleWithWebIdentity, and returns "OK" or the error code."""
    call = {"Action": "AssumeRoleWithWebIdentity", "Version": "2011-06-15"}
    status, body = post(endpoint, "/", **call, RoleArn=role, RoleSessionName=name, WebIdentityToken=token)
    return "OK" if status == 200 else str(re.findall(r"<Code>(.*)</Code>", body)[0])


class SignIn:
    """A sign-in that has begun at `endpoint`. Each step also contains `fields`."""

    def __init__(self, endpoint: str, **fields: object) -> None:
        self.fields = {"redirectUri": "http://127.0.0.1/callback"} | fields
        self.visit = self._step(endpoint)
        self.claims: dict[str, object] = {"nonce": urllib.parse.parse_qs(self.visit["url"])["nonce"][0]}

    def finish(self, endpoint: str, code: str = "1") -> str:
        """Presents a code, and returns "OK" or the error message."""
        redirect = {"query": f"state={self.visit['state']}&code={code}", "verifier": self.visit["verifier"]}
        reply = self._step(endpoint, redirect=redirect)
        return "OK" if reply["type"] == "assume" else reply["message"]

    def _step(self, endpoint: str, **more: object) -> dict[str, str]:
        _, body = post(endpoint, "/.well-known/strongroom/sign-in", step=json.dumps(self.fields | more))
        return dict(json.loads(body))

"""Presents production nodes to the client suites as one server, and sends each request to the next node.

The suites sign with a development server's credentials: the key ID `test` or an account ID, and the secret `test`.
This proxy creates that account on first use, and signs such requests again as its root. Others pass unchanged.
"""

import collections
import contextlib
import hashlib
import hmac
import http.client
import http.server
import itertools
import re
import threading
from collections.abc import Iterator
from email.message import Message

from nodes import Credentials, Node, Nodes, credentials_in

AUTHORIZATION = re.compile(
    r"AWS4-HMAC-SHA256 Credential=(test|\d{12})/([^,]+), ?SignedHeaders=([^,]+), ?Signature=(\w+)"
)


class RoundRobin(http.server.ThreadingHTTPServer):
    request_queue_size = 128

    def __init__(self, nodes: Nodes) -> None:
        super().__init__(("127.0.0.1", 0), Forwarder)
        self.endpoint = f"http://127.0.0.1:{self.server_port}"
        self.requests: collections.Counter[str] = collections.Counter()
        self._nodes = itertools.cycle(nodes)
        self._roots: dict[str, Credentials] = {}
        self._lock = threading.Lock()

    def next_node(self) -> Node:
        with self._lock:
            node = next(self._nodes)
            self.requests[node.name] += 1
            return node

    def root(self, key_id: str) -> Credentials:
        account = "0" * 12 if key_id == "test" else key_id
        with self._lock:
            if account not in self._roots:
                self._roots[account] = credentials_in(next(self._nodes).command("account", "create", "--id", account))
            return self._roots[account]


class Forwarder(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: RoundRobin

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        # On a development server, every account that a request names exists.
        for account in set(re.findall(rb"arn:aws:iam::(\d{12}):root", body)):
            self.server.root(account.decode())
        self._sign_again(body)
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.server.next_node().port)) as node:
            node.putrequest(self.command, self.path, skip_host=True, skip_accept_encoding=True)
            for name, value in self.headers.items():
                node.putheader(name, value)
            node.endheaders(body)
            response = node.getresponse()
            self.send_response_only(response.status)
            for name, value in response.getheaders():
                self.send_header(name, value)
            self.end_headers()
            self.wfile.write(response.read())

    do_GET = do_POST

    def _sign_again(self, body: bytes) -> None:
        claim = AUTHORIZATION.fullmatch(self.headers.get("Authorization", ""))
        if not claim:
            return
        key_id, scope, names, signature = claim.groups()
        root = self.server.root(key_id)
        text = string_to_sign(self.command, self.path, self.headers, body, scope, names)
        # A wrong signature stays wrong.
        if signature == sign("test", scope, text):
            signature = sign(root["SecretAccessKey"], scope, text)
        fields = f"Credential={root['AccessKeyId']}/{scope}, SignedHeaders={names}, Signature={signature}"
        self.headers.replace_header("Authorization", f"AWS4-HMAC-SHA256 {fields}")


@contextlib.contextmanager
def serving(nodes: Nodes) -> Iterator[RoundRobin]:
    with RoundRobin(nodes) as proxy:
        threading.Thread(target=proxy.serve_forever, daemon=True).start()
        try:
            yield proxy
        finally:
            proxy.shutdown()


def string_to_sign(method: str, target: str, headers: Message, body: bytes, scope: str, names: str) -> str:
    path, _, query = target.partition("?")
    lines = "".join(f"{name}:{' '.join(headers.get(name, '').split())}\n" for name in names.split(";"))
    request = [method, path, "&".join(sorted(query.split("&"))), lines, names, hashlib.sha256(body).hexdigest()]
    digest = hashlib.sha256("\n".join(request).encode()).hexdigest()
    return "\n".join(["AWS4-HMAC-SHA256", headers.get("X-Amz-Date", ""), scope, digest])


def sign(secret: str, scope: str, text: str) -> str:
    key = f"AWS4{secret}".encode()
    for part in [*scope.split("/"), text]:
        key = hmac.digest(key, part.encode(), "sha256")
    return key.hex()

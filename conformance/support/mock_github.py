"""An imitation of GitHub Actions, from its documentation: the issuer, a job's token endpoint and its masked log."""

import contextlib
import re
import threading
import urllib.parse
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import mock_issuer

ISSUER = "https://token.actions.githubusercontent.com"
CREDENTIAL = "credential-of-the-job"


class GitHub(ThreadingHTTPServer):
    def __init__(self, issuer: mock_issuer.Issuer) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        self.issuer, self.subject, self.requests = issuer, "repo:acme@123/shop@456:ref:refs/heads/main", 0
        issuer.metadata["issuer"] = ISSUER
        self.discovery_url = f"http://{issuer.host}{mock_issuer.METADATA}"
        # Those of a step with `id-token: write`.
        self.variables = {
            "GITHUB_ACTIONS": "true",
            "GITHUB_ENV": "set_env",
            "ACTIONS_ID_TOKEN_REQUEST_URL": f"http://127.0.0.1:{self.server_port}/idtoken?api-version=2.0",
            "ACTIONS_ID_TOKEN_REQUEST_TOKEN": CREDENTIAL,
        }


class _Handler(BaseHTTPRequestHandler):
    server: GitHub

    def do_GET(self) -> None:
        self.server.requests += 1
        query = dict(urllib.parse.parse_qsl(urllib.parse.urlsplit(self.path).query))
        if self.headers["Authorization"] != f"Bearer {CREDENTIAL}" or query.get("api-version") != "2.0":
            self.send_error(401)
            return
        claims: dict[str, object] = {"iss": ISSUER, "sub": self.server.subject}
        claims["aud"] = query.get("audience", "https://github.com/acme")
        body = f'{{"count": 1, "value": "{self.server.issuer.token("first", claims)}"}}'.encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_: object, **__: object) -> None:
        pass


@contextlib.contextmanager
def running() -> Iterator[GitHub]:
    with mock_issuer.running() as issuer, GitHub(issuer) as github:
        threading.Thread(target=github.serve_forever, args=[0.05], daemon=True).start()
        try:
            yield github
        finally:
            github.shutdown()


def log(printed: str) -> str:
    """Returns what a job's log shows of this output. A mask applies to the later lines."""
    masks: list[str] = []
    shown = []
    for line in re.split(r"\r\n|[\r\n]", printed):
        if line.startswith("::add-mask::"):
            value = line.removeprefix("::add-mask::")
            masks.append(value.replace("%0D", "\r").replace("%0A", "\n").replace("%25", "%"))
            continue
        hidden = line
        for mask in sorted(masks, key=len, reverse=True):
            hidden = hidden.replace(mask, "***")
        shown.append(hidden)
    return "\n".join(shown).strip()

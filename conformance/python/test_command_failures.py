"""Commands that call the KMS API must not hide a failed call behind a result."""

import http.client
import http.server
import json
import os
import pathlib
import subprocess
import threading

import dev_server
import pytest


def run(endpoint: str, *words: str) -> subprocess.CompletedProcess[str]:
    command = [os.environ["STRONGROOM"], *words, "--endpoint-url", endpoint]
    return subprocess.run(command, capture_output=True, text=True, check=False, timeout=60)


class OnlyKms(http.server.BaseHTTPRequestHandler):
    """Forwards only the KMS API, so that `key list` describes each key, as it does with AWS."""

    endpoint = ""

    def do_POST(self) -> None:
        request = self.rfile.read(int(self.headers["content-length"]))
        status, body = 400, b'{"__type":"UnknownOperationException"}'
        if self.headers["x-amz-target"].startswith("TrentService."):
            server = http.client.HTTPConnection(self.endpoint.removeprefix("http://"))
            server.request("POST", "/", request, dict(self.headers))
            response = server.getresponse()
            status, body = response.status, response.read()
            server.close()
        self.send_response(status)
        self.send_header("content-length", str(len(body)))
        self.send_header("connection", "close")
        self.end_headers()
        self.wfile.write(body)


@pytest.mark.long
@pytest.mark.parametrize("error", ["KMSInternalException", "AccessDeniedException"])
@pytest.mark.parametrize(
    ("operation", "action"),
    [
        ("DescribeKey", "list"),
        pytest.param("ListAliases", "describe", marks=pytest.mark.long),
        pytest.param("ListAliases", "create", marks=pytest.mark.long),
    ],
)
def test_only_a_denial_may_shorten_a_result(tmp_path: pathlib.Path, operation: str, action: str, error: str) -> None:
    faults = tmp_path / "faults.toml"
    faults.write_text(f'[[fault]]\noperations = ["{operation}"]\nerror = "{error}"\n')
    with dev_server.running(tmp_path, "--faults", faults) as endpoint:
        key = json.loads(run(endpoint, "key", "create", "--json").stdout)["KeyId"]
        arguments = {"list": [], "describe": [key], "create": ["--alias", "new"]}[action]
        with http.server.HTTPServer(("127.0.0.1", 0), type("Proxy", (OnlyKms,), {"endpoint": endpoint})) as proxy:
            threading.Thread(target=proxy.serve_forever, args=[0.01], daemon=True).start()
            result = run(f"http://127.0.0.1:{proxy.server_port}", "key", action, *arguments)
            proxy.shutdown()
    is_failure = error != "AccessDeniedException"
    assert (result.returncode != 0, error in result.stderr) == (is_failure, is_failure), result.stderr
    assert action != "list" or key in result.stdout


class WebPage(http.server.BaseHTTPRequestHandler):
    """Answers every request with a page, as the wrong site behind a proxy does."""

    body = b"<html>"

    def do_POST(self) -> None:
        self.rfile.read(int(self.headers["content-length"]))
        self.send_response(200)
        self.send_header("content-length", str(len(self.body)))
        self.send_header("connection", "close")
        self.end_headers()
        self.wfile.write(self.body)


@pytest.mark.long
@pytest.mark.parametrize(
    ("command", "body"),
    [("alias delete files", b"<html>")]
    + [(command, body) for command in ["alias list", "key create", "key list"] for body in [b"<html>", b"", b"{}"]],
)
def test_a_web_page_is_not_a_result(command: str, body: bytes) -> None:
    with http.server.HTTPServer(("127.0.0.1", 0), type("Page", (WebPage,), {"body": body})) as site:
        threading.Thread(target=site.serve_forever, daemon=True).start()
        result = run(f"http://127.0.0.1:{site.server_port}", *command.split())
        site.shutdown()
    assert result.returncode != 0
    assert "did not return a JSON response" in result.stderr

"""Sends requests with headless Chromium, from a page that is served from this machine."""

import http.server
import json
import os
import queue
import signal
import subprocess
import tempfile
import threading
from typing import Any, Self

import pytest

SECONDS_MAX = 120
# Chromium resolves only the tests' own names, so it cannot reach the network.
RESOLVER_RULES = "MAP *.test 127.0.0.1, MAP *localhost 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"
FLAGS = [
    "--no-sandbox",  # The sandbox refuses to run as root, as CI does.
    "--no-first-run",
    "--no-proxy-server",
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-dev-shm-usage",
    "--disable-gpu",
    f"--host-resolver-rules={RESOLVER_RULES}",
]
# Sends each request in turn and reports the responses. A response that CORS hides becomes null.
PAGE = """<!doctype html><script type="module">
const results = [];
for (const { url, form, ...options } of await (await fetch("/requests")).json()) {
  if (form) {
    options.body = new FormData();
    for (const [name, value] of Object.entries(form)) {
      options.body.append(name, name === "file" ? new File([value], "upload.txt") : value);
    }
  }
  const response = await fetch(url, options).catch(() => null);
  results.push(response && {
    status: response.status, headers: Object.fromEntries(response.headers), body: await response.text(),
  });
}
await fetch("/results", { method: "POST", body: JSON.stringify(results) });
</script>"""


class Page(http.server.ThreadingHTTPServer):
    """A web page. `host` is localhost or a name that ends in .test."""

    def __init__(self, host: str) -> None:
        if subprocess.run("chromium-headless-shell --version", shell=True, capture_output=True, check=False).returncode:
            pytest.skip("chromium-headless-shell is not installed")
        super().__init__(("127.0.0.1", 0), Handler)
        self.origin = f"http://{host}:{self.server_port}"
        self.requests = ""
        self.results: queue.Queue[list[Any]] = queue.Queue()

    def __enter__(self) -> Self:
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()
        return self

    def __exit__(self, *_: object) -> None:
        self.shutdown()
        self.server_close()

    def fetch(self, *requests: dict[str, Any]) -> list[Any]:
        """Sends requests from the page. Each has a `url`, options of fetch(), and possibly a `form`."""
        self.requests = json.dumps(requests)
        with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as profile:
            command = ["chromium-headless-shell", *FLAGS, f"--user-data-dir={profile}", self.origin]
            with subprocess.Popen(command, process_group=0) as chromium:
                try:
                    return self.results.get(timeout=SECONDS_MAX)
                finally:
                    os.killpg(chromium.pid, signal.SIGKILL)


class Handler(http.server.BaseHTTPRequestHandler):
    server: Page

    def do_GET(self) -> None:
        self.send_response(200)
        self.send_header("Content-Type", "text/html; charset=utf-8")
        self.end_headers()
        self.wfile.write((self.server.requests if self.path == "/requests" else PAGE).encode())

    def do_POST(self) -> None:
        results = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        self.send_response(204)
        self.end_headers()
        self.server.results.put(results)

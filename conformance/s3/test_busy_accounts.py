"""One account's bucket operations and large documents leave room for other accounts."""

import base64
import contextlib
import hashlib
import http.client
import json
import pathlib
import selectors
import signal
import urllib.parse

import pytest
from botocore.auth import S3SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from deployment import Deployment, client

BUSY, QUIET = ("1" * 12, "test"), ("2" * 12, "test")


def send(
    stack: contextlib.ExitStack, keys: tuple[str, str], method: str, url: str, body: bytes
) -> http.client.HTTPConnection:
    """Sends a signed request, and leaves its response unread."""
    parts = urllib.parse.urlsplit(url)
    connection = stack.enter_context(contextlib.closing(http.client.HTTPConnection(parts.netloc, timeout=60)))
    request = AWSRequest(method, url, {"content-md5": base64.b64encode(hashlib.md5(body).digest()).decode()}, body)
    S3SigV4Auth(Credentials(*keys), "s3", "us-east-1").add_auth(request)
    connection.request(method, f"{parts.path}?{parts.query}", body, dict(request.headers.items()))
    return connection


def wait_for_slow_down(connections: list[http.client.HTTPConnection]) -> None:
    with selectors.DefaultSelector() as selector:
        for connection in connections:
            selector.register(connection.sock, selectors.EVENT_READ, connection)
        answered, _ = selector.select(60)[0]
    assert b"SlowDown" in answered.data.getresponse().read()


def deletion(length: int) -> bytes:
    return b"<Delete><Object><Key>k</Key></Object></Delete>".ljust(length)


@pytest.mark.long
@pytest.mark.parametrize(("method", "query", "requests"), [("DELETE", "", 700), ("POST", "?delete", 90)])
def test_requests_that_wait_for_the_store(tmp_path: pathlib.Path, method: str, query: str, requests: int) -> None:
    with Deployment(tmp_path) as site:
        site.dev()
        store, line = site.strongroom("dev", "--data", "store", "--listen", "127.0.0.1:0", "--json")
        _, endpoint = site.gateway(*site.store_options(json.loads(line)["endpoint"], ("test", "test")))
        busy, quiet = client(endpoint, BUSY), client(endpoint, QUIET)
        busy.create_bucket(Bucket="busy")
        store.send_signal(signal.SIGSTOP)

        body = deletion(1 << 20) if query else b""
        wait_for_slow_down([send(site, BUSY, method, f"{endpoint}/busy{query}", body) for _ in range(requests)])

        # Neither request needs the store.
        assert quiet.list_buckets()["Buckets"] == []
        large = send(site, QUIET, "POST", f"{endpoint}/missing?delete", deletion(4 << 20))
        assert b"NoSuchBucket" in large.getresponse().read()

"""The gateway of S3 before a store of somebody else: what the suite `s3` holds of a folder, holds there, too."""

import os
import pathlib
import socket
import ssl
import subprocess
import sys
from collections.abc import Iterator

import pytest
from botocore.auth import S3SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from deployment import STORE_KEYS, Deployment, client, eventually

pytestmark = pytest.mark.timeout(900)
SUITE = pathlib.Path(__file__).parents[1]
TEXT = b"a line that nobody may find in the store"


@pytest.fixture
def site(tmp_path: pathlib.Path) -> Iterator[Deployment]:
    with Deployment(tmp_path) as deployment:
        yield deployment


def test_seaweedfs_behind_the_gateway(tmp_path: pathlib.Path, site: Deployment) -> None:
    weed, store = site.seaweedfs()
    endpoint = site.dev()
    _, address = site.gateway(*site.store_options(store), *site.tls_options())
    environment = os.environ | {
        "AWS_ENDPOINT_URL": endpoint,
        "AWS_CA_BUNDLE": str(tmp_path / "s3.pem"),
        "SSL_CERT_FILE": str(tmp_path / "s3.pem"),
        "STRONGROOM_S3_ENDPOINT": address,
        "STRONGROOM_S3_STORE": "remote",
        "STRONGROOM_S3_SEAWEEDFS": store,
    }
    files = ["test_objects.py", "test_multipart.py", "test_encryption.py", "test_access.py", "test_buckets.py"]
    files += ["test_bad_input.py", "test_data.py", "test_versions.py", "test_customer_uploads.py"]
    suite = [sys.executable, "-m", "pytest", *(f"s3/{name}" for name in files)]
    done = subprocess.run(suite, cwd=SUITE, env=environment, capture_output=True, text=True, check=False)
    print(done.stdout)
    assert done.returncode == 0, done.stdout[-8000:]

    def s3(*arguments: str, standard_input: bytes = b"") -> bytes:
        aws = pathlib.Path(sys.executable).with_name("aws")
        command = [str(aws), "--endpoint-url", address, *arguments]
        return subprocess.run(command, input=standard_input, env=environment, capture_output=True, check=True).stdout

    s3("s3api", "create-bucket", "--bucket", "plain-text")
    s3("s3", "cp", "-", "s3://plain-text/k", standard_input=TEXT)
    assert s3("s3", "cp", "s3://plain-text/k", "-") == TEXT
    stored = [path.read_bytes() for path in (tmp_path / "storage").rglob("*") if path.is_file()]
    assert stored
    assert not any(TEXT in content for content in stored)
    break_off(address, tmp_path / "s3.pem")
    assert s3("s3", "cp", "s3://plain-text/k", "-") == TEXT
    names = s3("s3api", "list-objects-v2", "--bucket", "plain-text", "--query", "Contents[].Key", "--output", "text")
    assert names.split() == [b"k"]
    direct = client(store, STORE_KEYS)
    eventually(lambda: "Contents" not in direct.list_objects_v2(Bucket="plain-text", Prefix=".strongroom/staged/"))

    # The store goes away.
    weed.kill()
    weed.wait(timeout=60)
    for arguments in (["cp", "s3://plain-text/k", "-"], ["cp", "-", "s3://plain-text/new"], ["ls", "s3://plain-text"]):
        with pytest.raises(subprocess.CalledProcessError) as caught:
            s3("s3", *arguments, standard_input=TEXT)
        assert b"503" in caught.value.stderr or b"ServiceUnavailable" in caught.value.stderr, caught.value.stderr


def break_off(address: str, certificate: pathlib.Path) -> None:
    """Begins to replace an object with one that is too long to be held, and goes away in the middle."""
    credentials = Credentials(os.environ["AWS_ACCESS_KEY_ID"], os.environ["AWS_SECRET_ACCESS_KEY"])
    request = AWSRequest("PUT", f"{address}/plain-text/k", headers={"x-amz-content-sha256": "UNSIGNED-PAYLOAD"})
    S3SigV4Auth(credentials, "s3", "us-east-1").add_auth(request)
    host = address.removeprefix("https://")
    name, _, port = host.partition(":")
    lines = ["PUT /plain-text/k HTTP/1.1", f"host: {host}", f"content-length: {4 << 20}"]
    lines += [f"{header}: {text}" for header, text in request.headers.items()]
    trust = ssl.create_default_context(cafile=certificate)
    connection = socket.create_connection((name, int(port)), timeout=30)
    with trust.wrap_socket(connection, server_hostname=name) as stream:
        stream.sendall("\r\n".join(lines).encode() + b"\r\n\r\n" + b"x" * (3 << 20))
        stream.shutdown(socket.SHUT_WR)
        # The gateway ends the connection when it is done with what it put into the store meanwhile.
        while stream.recv(65536):
            pass

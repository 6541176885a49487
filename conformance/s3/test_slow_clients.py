"""Requests that stall before they are authorized leave room for other accounts."""

import contextlib
import urllib.parse

import pytest
import urllib3
from buckets import ENDPOINT, Client, read
from test_bad_input import connected

# More than the gateway has places.
CLIENTS = 700


@pytest.mark.long
@pytest.mark.parametrize(
    ("target", "content_type"), [("?delete", "application/xml"), ("", "multipart/form-data; boundary=b")]
)
def test_stalled_documents_and_forms_block_nobody(s3: Client, bucket: str, target: str, content_type: str) -> None:
    url = urllib.parse.urlsplit(ENDPOINT)
    assert url.hostname and url.port
    lines = [
        f"POST /{bucket}{target} HTTP/1.1",
        f"host: {url.netloc}",
        f"content-type: {content_type}",
        "content-length: 100",
        "x-amz-checksum-crc32: AAAAAA==",
    ]
    with contextlib.ExitStack() as stack:
        for _ in range(CLIENTS):
            connection = stack.enter_context(connected(url.hostname, url.port, url.scheme))
            connection.sendall("\r\n".join(lines).encode() + b"\r\n\r\n-")
        for number in range(10):
            s3.put_object(Bucket=bucket, Key="k", Body=bytes([number]))
            assert read(s3, bucket, "k") == bytes([number])


@pytest.mark.long
def test_stalled_forms_leave_room_for_those_of_another_bucket(s3: Client, bucket: str) -> None:
    url = urllib.parse.urlsplit(ENDPOINT)
    assert url.hostname and url.port
    headers = f"host: {url.netloc}\r\ncontent-type: multipart/form-data; boundary=b\r\ncontent-length: 100"
    with contextlib.ExitStack() as stack:
        for _ in range(CLIENTS):
            connection = stack.enter_context(connected(url.hostname, url.port, url.scheme))
            connection.sendall(f"POST /other HTTP/1.1\r\n{headers}\r\n\r\n-".encode())
        form = s3.generate_presigned_post(bucket, "k")
        for _ in range(10):
            fields = {**form["fields"], "file": ("k", b"1")}
            assert urllib3.request("POST", form["url"], fields=fields, retries=False).status == 204
